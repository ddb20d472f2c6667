//! The state of the live view: tab, filter, sorting, scrolling and the latest data.

use std::cmp::Ordering;

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use tokio::time::Instant;

use super::{Answer, Tab};

#[derive(Debug, Default)]
pub struct Screen {
    pub tab: Tab,
    /// The latest data; `None` before the first response.
    pub answer: Option<Answer>,
    pub answered_at: Option<Instant>,
    /// Why the last poll failed.
    pub problem: Option<String>,
    /// Only rows that contain this text are shown, ignoring case.
    pub filter: String,
    /// Whether keys edit the filter.
    pub is_typing: bool,
    arrangements: [Arrangement; Tab::ALL.len()],
}

/// The sorting and scrolling of a tab.
#[derive(Debug, Clone, Copy, Default)]
pub struct Arrangement {
    /// The sort column; `None` keeps the order of the response.
    pub sorted_by: Option<usize>,
    pub is_reversed: bool,
    /// Rows above the first that is shown.
    pub above: usize,
    /// How many columns after the first are scrolled out.
    pub left_out: usize,
}

/// What the caller must do after a key press.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyAction {
    Nothing,
    Quit,
}

impl Screen {
    pub fn of(tab: Tab, filter: String) -> Self {
        Self { tab, filter, ..Self::default() }
    }

    pub fn arrangement(&self) -> Arrangement {
        self.arrangements[self.tab.index()]
    }

    /// Stores the result of a poll. Data for a tab that is no longer open is ignored.
    pub fn update(&mut self, answer: anyhow::Result<Answer>, now: Instant) {
        match answer {
            Ok(answer) if answer.tab == self.tab => {
                self.answer = Some(answer);
                self.answered_at = Some(now);
                self.problem = None;
            }
            Ok(_) => {}
            Err(error) => self.problem = Some(format!("{error:#}")),
        }
    }

    /// Handles a key. `room` is the number of visible table rows.
    #[allow(clippy::wildcard_enum_match_arm)] // most keys mean nothing
    pub fn press(&mut self, key: KeyEvent, room: usize) -> KeyAction {
        if key.kind == KeyEventKind::Release {
            return KeyAction::Nothing;
        }
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return if key.code == KeyCode::Char('c') { KeyAction::Quit } else { KeyAction::Nothing };
        }
        if self.is_typing {
            self.type_filter(key.code);
            return KeyAction::Nothing;
        }
        let last = self.rows().len().saturating_sub(room);
        let columns = self.answer.as_ref().map_or(0, |answer| answer.page.columns.len());
        let at = &mut self.arrangements[self.tab.index()];
        match key.code {
            KeyCode::Char('q') => return KeyAction::Quit,
            KeyCode::Tab => self.select_tab((self.tab.index() + 1) % Tab::ALL.len()),
            KeyCode::BackTab => self.select_tab((self.tab.index() + Tab::ALL.len() - 1) % Tab::ALL.len()),
            KeyCode::Char(digit @ '1'..='5') => self.select_tab(digit as usize - '1' as usize),
            KeyCode::Up | KeyCode::Char('k') => at.above = at.above.min(last).saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => at.above = last.min(at.above + 1),
            KeyCode::PageUp => at.above = at.above.min(last).saturating_sub(room),
            KeyCode::PageDown => at.above = last.min(at.above + room),
            KeyCode::Home => at.above = 0,
            KeyCode::End => at.above = last,
            KeyCode::Left => at.left_out = at.left_out.saturating_sub(1),
            KeyCode::Right => at.left_out = columns.saturating_sub(2).min(at.left_out + 1),
            KeyCode::Char('s') => {
                at.sorted_by = match at.sorted_by {
                    None => Some(0),
                    Some(column) => Some(column + 1).filter(|next| *next < columns),
                }
            }
            KeyCode::Char('r') => at.is_reversed = !at.is_reversed,
            KeyCode::Char('/') => self.is_typing = true,
            KeyCode::Esc => self.filter.clear(),
            _ => {}
        }
        KeyAction::Nothing
    }

    fn select_tab(&mut self, index: usize) {
        if Tab::ALL[index] != self.tab {
            self.tab = Tab::ALL[index];
            // Keep the cluster summary until the new data arrives.
            if let Some(answer) = &mut self.answer {
                answer.page = super::Page::default();
            }
        }
    }

    #[allow(clippy::wildcard_enum_match_arm)]
    fn type_filter(&mut self, key: KeyCode) {
        match key {
            KeyCode::Char(char) => self.filter.push(char),
            KeyCode::Backspace => drop(self.filter.pop()),
            KeyCode::Enter => self.is_typing = false,
            KeyCode::Esc => {
                self.filter.clear();
                self.is_typing = false;
            }
            _ => {}
        }
    }

    /// The rows that pass the filter, in the selected order.
    pub fn rows(&self) -> Vec<&[String]> {
        let Some(answer) = &self.answer else { return Vec::new() };
        let wanted = self.filter.to_lowercase();
        let passes = |row: &&Vec<String>| row.iter().any(|cell| cell.to_lowercase().contains(&wanted));
        let mut rows: Vec<&[String]> = answer.page.rows.iter().filter(passes).map(Vec::as_slice).collect();
        let Arrangement { sorted_by, is_reversed, .. } = self.arrangement();
        if let Some(column) = sorted_by {
            let cell = |row: &[String]| row.get(column).cloned().unwrap_or_default();
            rows.sort_by(|a, b| natural(&cell(a), &cell(b)));
        }
        if is_reversed {
            rows.reverse();
        }
        rows
    }
}

/// Compares in natural order: `p2/a` comes before `p10/a`.
fn natural(mut a: &str, mut b: &str) -> Ordering {
    loop {
        let number = |text: &str| {
            let end = text.find(|char: char| !char.is_ascii_digit()).unwrap_or(text.len());
            Some((text[..end].parse::<u64>().ok()?, end))
        };
        let (Some(first), Some(second)) = (a.chars().next(), b.chars().next()) else {
            return a.len().cmp(&b.len());
        };
        let (order, ends) = match (number(a), number(b)) {
            (Some((x, x_end)), Some((y, y_end))) => (x.cmp(&y), (x_end, y_end)),
            _ => (first.cmp(&second), (first.len_utf8(), second.len_utf8())),
        };
        if order != Ordering::Equal {
            return order;
        }
        (a, b) = (&a[ends.0..], &b[ends.1..]);
    }
}
