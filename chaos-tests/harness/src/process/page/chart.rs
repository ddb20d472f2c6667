//! Draws lanes as SVG.

use super::{
    super::plan::seconds,
    lanes::{Bar, Group, Lane, Lanes},
    put,
};

const WIDTH: f64 = 1200.0;
/// Width of the lane names.
const LEFT: f64 = 170.0;
const RIGHT: f64 = 10.0;
const LANE: f64 = 20.0;
const HEADING: f64 = 34.0;
const AXIS: f64 = 26.0;
/// Width of a character, to decide whether a label fits.
const LETTER: f64 = 6.4;
/// Minimum width that keeps a bar visible.
const NARROWEST: f64 = 2.0;
/// Steps of the axis in seconds: the first that gives no more than a dozen marks.
const STEPS: [u64; 9] = [1, 2, 5, 10, 20, 60, 120, 300, 600];

pub(super) fn draw(lanes: &Lanes) -> String {
    let height = AXIS + lanes.groups.iter().map(height).sum::<f64>();
    let mut svg =
        format!("<svg viewBox=\"0 0 {WIDTH} {height:.0}\" role=\"img\" aria-label=\"time line\">\n");
    let place = Axis { from_ms: lanes.from_ms, until_ms: lanes.until_ms };
    place.draw(&mut svg, height);
    let healed = place.x(lanes.healed_ms);
    put(
        &mut svg,
        format_args!(
            "<line x1=\"{healed:.1}\" x2=\"{healed:.1}\" y1=\"{AXIS}\" y2=\"{height:.0}\" class=\"end\"/>"
        ),
    );
    put(
        &mut svg,
        format_args!(
            "<text x=\"{:.1}\" y=\"{:.1}\" class=\"note\">all healed</text>",
            healed + 4.0,
            AXIS + 12.0
        ),
    );
    let mut y = AXIS;
    for group in &lanes.groups {
        put(
            &mut svg,
            format_args!("<text x=\"0\" y=\"{:.1}\" class=\"group\">{}</text>", y + 22.0, group.title),
        );
        y += HEADING;
        if group.lanes.is_empty() {
            put(
                &mut svg,
                format_args!("<text x=\"{LEFT}\" y=\"{:.1}\" class=\"note\">none</text>", y + 12.0),
            );
            y += LANE;
        }
        for lane in &group.lanes {
            draw_lane(&mut svg, &place, lane, y);
            y += LANE;
        }
    }
    svg.push_str("</svg>\n");
    svg
}

fn height(group: &Group) -> f64 {
    let lanes = u32::try_from(group.lanes.len().max(1)).unwrap_or(u32::MAX);
    HEADING + f64::from(lanes) * LANE
}

fn draw_lane(svg: &mut String, axis: &Axis, lane: &Lane, y: f64) {
    let name = super::escape(&lane.name);
    put(
        svg,
        format_args!(
            "<rect x=\"{LEFT}\" y=\"{y:.1}\" width=\"{:.1}\" height=\"{:.1}\" class=\"band\"/>",
            WIDTH - LEFT - RIGHT,
            LANE - 4.0
        ),
    );
    put(
        svg,
        format_args!("<text x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"end\">{name}</text>", LEFT - 8.0, y + 12.0),
    );
    for Bar { from_ms, until_ms, class, label, hint } in &lane.bars {
        let x = axis.x(*from_ms);
        let width = (axis.x(*until_ms) - x).max(NARROWEST);
        let hint = super::escape(hint);
        put(
            svg,
            format_args!(
                "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{:.1}\" rx=\"2\" class=\"{class}\"><title>{hint}</title></rect>",
                LANE - 4.0
            ),
        );
        let letters = u32::try_from(label.len()).unwrap_or(u32::MAX);
        if !label.is_empty() && width > f64::from(letters) * LETTER + 6.0 {
            let (x, y) = (x + 4.0, y + 12.0);
            put(
                svg,
                format_args!(
                    "<text x=\"{x:.1}\" y=\"{y:.1}\" class=\"inside\">{}</text>",
                    super::escape(label)
                ),
            );
        }
    }
}

struct Axis {
    from_ms: u64,
    until_ms: u64,
}

impl Axis {
    fn x(&self, at_ms: u64) -> f64 {
        let share = seconds(at_ms.saturating_sub(self.from_ms)) / seconds(self.until_ms - self.from_ms);
        LEFT + share.min(1.0) * (WIDTH - LEFT - RIGHT)
    }

    fn draw(&self, svg: &mut String, height: f64) {
        let length = (self.until_ms - self.from_ms) / 1000;
        let step = STEPS.into_iter().find(|step| length / step <= 12).unwrap_or(3600);
        for second in (0..=length).step_by(usize::try_from(step).unwrap_or(usize::MAX)) {
            let x = self.x(self.from_ms + second * 1000);
            put(
                svg,
                format_args!(
                    "<line x1=\"{x:.1}\" x2=\"{x:.1}\" y1=\"{AXIS}\" y2=\"{height:.0}\" class=\"grid\"/>"
                ),
            );
            put(
                svg,
                format_args!(
                    "<text x=\"{x:.1}\" y=\"16\" text-anchor=\"middle\" class=\"note\">{second} s</text>"
                ),
            );
        }
    }
}
