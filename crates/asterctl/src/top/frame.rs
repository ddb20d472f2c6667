//! Renders a screen: cluster summary, tabs, table and key help.

use ratatui::{
    buffer::Buffer,
    layout::{Constraint, Layout, Rect},
    style::{Color, Style, Stylize as _},
    text::{Line, Span},
    widgets::{Row, Table, Widget as _},
};
use tokio::time::Instant;

use super::{Page, Screen, Tab};
use crate::{
    output::table::{counted, one_line, or_none},
    view::cluster::{CONTROLLER_SUMMARY, ClusterView},
};

const KEYS: &str = "q quit  Tab 1-5 tabs  ↑↓ PgUp PgDn rows  ←→ columns  s sort  r reverse  / filter";
/// Spaces between columns.
const GAP: u16 = 2;
/// From this age on, the age of the data is shown: the client may still be retrying an unreachable cluster.
const OLD_SECONDS: u64 = 5;
/// Lines besides tables: cluster, tabs, keys.
const FRAME_LINES: u16 = 3;

/// Draws the whole screen.
pub fn draw(screen: &Screen, now: Instant, area: Rect, buffer: &mut Buffer) {
    let [head, tabs, controllers, table, foot] = areas(screen, area);
    head_line(screen, now).render(head, buffer);
    tabs_line(screen).render(tabs, buffer);
    if let Some(answer) = screen.answer.as_ref().filter(|_| screen.tab == Tab::Cluster) {
        let rows = controller_rows(&answer.cluster);
        let rows: Vec<&[String]> = rows.iter().map(Vec::as_slice).collect();
        draw_table(&CONTROLLER_SUMMARY, &rows, 0, controllers, buffer);
    }
    draw_page(screen, table, buffer);
    footer(screen).render(foot, buffer);
}

/// How many table rows fit on the screen.
pub fn room(screen: &Screen, area: Rect) -> usize {
    usize::from(areas(screen, area)[3].height.saturating_sub(1))
}

/// Renders the screen as text, with all rows and columns.
pub fn text(screen: &Screen, now: Instant) -> String {
    let rows = screen.rows();
    let columns = screen.answer.as_ref().map_or(&[][..], |answer| answer.page.columns);
    let width = widths(columns, &rows).iter().map(|width| width + GAP).sum::<u16>().max(120);
    let height = u16::try_from(rows.len()).unwrap_or(u16::MAX);
    let height = height.saturating_add(FRAME_LINES + 1 + controllers_height(screen));
    let mut buffer = Buffer::empty(Rect::new(0, 0, width, height));
    draw(screen, now, buffer.area, &mut buffer);
    let line = |y| {
        let mut line = String::new();
        let mut x = 0;
        while x < width {
            let symbol = buffer[(x, y)].symbol();
            line += symbol;
            // A wide character covers the next cell.
            x += text_width(symbol).max(1);
        }
        format!("{}\n", line.trim_end())
    };
    // Omit the last line, which is the key help.
    (0..height - 1).map(line).collect()
}

fn areas(screen: &Screen, area: Rect) -> [Rect; 5] {
    let line = Constraint::Length(1);
    let controllers = Constraint::Length(controllers_height(screen));
    Layout::vertical([line, line, controllers, Constraint::Fill(1), line]).areas(area)
}

/// The height of the controller table and the blank line after it; zero on other tabs.
fn controllers_height(screen: &Screen) -> u16 {
    let controllers = screen.answer.as_ref().map_or(0, |answer| answer.cluster.replicas.len());
    if screen.tab == Tab::Cluster && controllers > 0 {
        u16::try_from(controllers + 2).unwrap_or(u16::MAX)
    } else {
        0
    }
}

fn controller_rows(cluster: &ClusterView) -> Vec<Vec<String>> {
    cluster.replicas.iter().map(|controller| controller.summary().into()).collect()
}

fn head_line(screen: &Screen, now: Instant) -> Line<'static> {
    let Some(answer) = &screen.answer else { return "connecting to the cluster".into() };
    let mut line = Line::from(vec![answer.cluster.headline().bold()]);
    let mut append = |text: String, color| line.push_span(Span::styled(format!("; {text}"), color));
    if let Some(why) = &answer.stale {
        append(format!("stale data: {}", one_line(why)), Color::Yellow);
    }
    let seconds = screen.answered_at.map_or(0, |at| now.duration_since(at).as_secs());
    if screen.problem.is_some() || seconds >= OLD_SECONDS {
        append(format!("seen {} ago", counted(seconds, "second")), Color::Red);
    }
    line
}

fn tabs_line(screen: &Screen) -> Line<'static> {
    let mut line = Line::default();
    for (index, tab) in (1..).zip(Tab::ALL) {
        let title = format!(" {index} {} ", tab.title());
        line.push_span(if tab == screen.tab { title.reversed() } else { title.into() });
    }
    if screen.is_typing || !screen.filter.is_empty() {
        let cursor = if screen.is_typing { "_" } else { "" };
        line.push_span(format!("  filter `{}{cursor}`", screen.filter));
    }
    line
}

fn footer(screen: &Screen) -> Line<'static> {
    match &screen.problem {
        Some(problem) => Span::styled(one_line(problem), Color::Red).into(),
        None => KEYS.dim().into(),
    }
}

fn draw_page(screen: &Screen, area: Rect, buffer: &mut Buffer) {
    let Some(answer) = &screen.answer else { return };
    let Page { columns, rows } = &answer.page;
    if rows.is_empty() {
        // After a tab switch, the page is empty until the new tab's data arrives.
        let is_there = answer.tab == screen.tab;
        let nothing = if screen.tab == Tab::Cluster { "no alarms" } else { "nothing yet" };
        return if is_there { nothing } else { "connecting to the cluster" }.render(area, buffer);
    }
    let at = screen.arrangement();
    let rows = screen.rows();
    let above = at.above.min(rows.len().saturating_sub(room(screen, buffer.area)));
    // The first column identifies the row, and is never scrolled out.
    let left_out = 1..=at.left_out;
    let keep = |cells: &[String]| -> Vec<String> {
        let kept = cells.iter().enumerate().filter(|(column, _)| !left_out.contains(column));
        kept.map(|(_, cell)| cell.clone()).collect()
    };
    let mut headers: Vec<String> = columns.iter().map(|column| (*column).to_owned()).collect();
    if let Some(header) = at.sorted_by.and_then(|column| headers.get_mut(column)) {
        header.push_str(if at.is_reversed { " ▼" } else { " ▲" });
    }
    let headers = keep(&headers);
    let headers: Vec<&str> = headers.iter().map(String::as_str).collect();
    let rows: Vec<Vec<String>> = rows.into_iter().map(keep).collect();
    let rows: Vec<&[String]> = rows.iter().map(Vec::as_slice).collect();
    draw_table(&headers, &rows, above, area, buffer);
}

fn draw_table(headers: &[&str], rows: &[&[String]], above: usize, area: Rect, buffer: &mut Buffer) {
    let mut left = area.width;
    let widths = widths(headers, rows).into_iter().map(|width| {
        let width = width.min(left);
        left = left.saturating_sub(width + GAP);
        Constraint::Length(width)
    });
    let shown = rows.iter().skip(above).take(usize::from(area.height));
    let shown = shown.map(|row| {
        Row::new(row.iter().map(|cell| Span::styled(or_none(cell), cell_style(cell))).collect::<Vec<_>>())
    });
    Table::new(shown, widths.collect::<Vec<_>>())
        .header(Row::new(headers.to_vec()).bold())
        .column_spacing(GAP)
        .render(area, buffer);
}

fn widths(headers: &[&str], rows: &[&[String]]) -> Vec<u16> {
    let widest = |(column, header): (usize, &&str)| {
        let cells = rows.iter().filter_map(|row| row.get(column)).map(|cell| text_width(cell));
        // Leave space for the sort arrow.
        cells.max().unwrap_or(0).max(text_width(header) + if header.ends_with(['▲', '▼']) { 0 } else { 2 })
    };
    headers.iter().enumerate().map(widest).collect()
}

fn text_width(text: &str) -> u16 {
    u16::try_from(Span::raw(text).width()).unwrap_or(u16::MAX)
}

/// Highlights cells that show a problem.
fn cell_style(cell: &str) -> Style {
    let is_short =
        cell.split_once('/').is_some_and(|(is, of)| match (is.parse::<u32>(), of.parse::<u32>()) {
            (Ok(is), Ok(of)) => is < of,
            _ => false,
        });
    match cell {
        "critical" | "lost" | "unreachable" => Color::Red.into(),
        "warning" | "unknown" | "connecting" | "leaving" => Color::Yellow.into(),
        _ if is_short => Color::Yellow.into(),
        _ => Style::default(),
    }
}
