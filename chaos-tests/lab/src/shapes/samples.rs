//! Collects one value per round for each cell of a table, and formats medians and ratios. Pure.

use asterism_lab::table::{median, sorted};

/// The values of all rounds. Rows keep the order of their first value.
#[derive(Default)]
pub(super) struct Samples(Vec<Sample>);

struct Sample {
    row: String,
    column: &'static str,
    value: f64,
}

impl Samples {
    pub fn add(&mut self, row: impl Into<String>, column: &'static str, value: f64) {
        self.0.push(Sample { row: row.into(), column, value });
    }

    /// The median of the first column. For each other column, the median of its ratios to the first column
    /// in the same round, with a confidence interval.
    pub fn ratios(&self, title: &str, columns: &[&str]) -> String {
        self.table(title, columns, |row, column| {
            let base = self.values(row, columns[0]);
            if column == columns[0] {
                return format!("{:.1}", median(&sorted(base)));
            }
            let ratios = sorted(self.values(row, column).zip(base).map(|(value, base)| value / base));
            let (low, high) = confidence_interval(&ratios);
            format!("{:.2}x ({low:.2}-{high:.2})", median(&ratios))
        })
    }

    /// The median and the range of each cell.
    pub fn ranges(&self, title: &str, columns: &[&str]) -> String {
        self.table(title, columns, |row, column| {
            let values = sorted(self.values(row, column));
            format!("{:.0} ({:.0}-{:.0})", median(&values), values[0], values[values.len() - 1])
        })
    }

    fn values(&self, row: &str, column: &str) -> impl Iterator<Item = f64> {
        self.0.iter().filter(move |it| it.row == row && it.column == column).map(|it| it.value)
    }

    fn table(&self, title: &str, columns: &[&str], cell: impl Fn(&str, &str) -> String) -> String {
        let line = |label: &str, cell: &dyn Fn(&str) -> String| {
            let cells: String = columns.iter().map(|column| format!(" {:>18}", cell(column))).collect();
            format!("{label:<42}{cells}\n")
        };
        let mut text = line(title, &str::to_owned);
        let mut seen = std::collections::BTreeSet::new();
        for row in self.0.iter().map(|it| &it.row).filter(|row| seen.insert(*row)) {
            text += &line(&format!("  {row}"), &|column| cell(row, column));
        }
        text
    }
}

/// The 95 % confidence interval of the median, by the sign test. For few values it is their whole range.
fn confidence_interval(sorted: &[f64]) -> (f64, f64) {
    let count = sorted.len() as f64;
    let outside = ((count - 1.0 - 1.96 * count.sqrt()) / 2.0).max(0.0) as usize;
    (sorted[outside], sorted[sorted.len() - 1 - outside])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_confidence_interval_has_the_ranks_of_the_sign_test() {
        let ranks = |count: u8| confidence_interval(&sorted((1..=count).map(f64::from)));
        assert_eq!([1, 5, 20, 100].map(ranks), [(1.0, 1.0), (1.0, 5.0), (6.0, 15.0), (40.0, 61.0)]);
    }

    #[test]
    fn ratios_compare_values_of_the_same_round() {
        let mut samples = Samples::default();
        for (stars, mesh) in [(10.0, 30.0), (100.0, 200.0), (40.0, 40.0)] {
            samples.add("rate", "stars", stars);
            samples.add("rate", "mesh", mesh);
        }
        let table = samples.ratios("title", &["stars", "mesh"]);
        let words = Vec::from_iter(table.split_whitespace()).join(" ");
        assert_eq!(words, "title stars mesh rate 40.0 2.00x (1.00-3.00)");
    }
}
