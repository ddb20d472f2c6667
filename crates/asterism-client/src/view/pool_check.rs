//! The output of `pool check`.

use asterism_api::v1;

use super::View;
use crate::output::table::{counted, names, pairs, table};

generated!("pool_check");

impl PoolCheckView {
    fn severity(check: &v1::PoolCheck) -> String {
        check.items.first().map_or_else(|| "ok".into(), |item| CheckItemView::from(item.clone()).severity)
    }

    /// `1 blocking, 2 warnings, 3 notes`
    pub fn summary(&self) -> String {
        let count = |severity: &str| {
            let count = self.items.iter().filter(|item| item.severity == severity).count();
            u32::try_from(count).unwrap_or(u32::MAX)
        };
        let (warnings, notes) = (counted(count("warning"), "warning"), counted(count("note"), "note"));
        format!("{} blocking, {warnings}, {notes}", count("blocking"))
    }
}

impl View for PoolCheckView {
    const KIND: &'static str = "PoolCheck";

    fn text(&self) -> String {
        let hosts: Vec<&str> = self.survey.hosts.iter().map(|host| host.name.as_str()).collect();
        let seen = pairs(&[
            ("pool", self.survey.label.clone()),
            ("uuid", self.survey.uuid.clone()),
            ("master", self.survey.address.clone()),
            ("hosts", names(&hosts)),
        ]);
        let rows: Vec<Vec<String>> = self
            .items
            .iter()
            .map(|item| {
                vec![
                    item.severity.clone(),
                    item.about.replace('_', " "),
                    item.text.clone(),
                    item.remedy.clone(),
                ]
            })
            .collect();
        let verdict = match self.severity.as_str() {
            "blocking" => "no private network can be created here yet",
            "warning" => "private networks can be created here, but may not work everywhere",
            _ => "private networks can be created here",
        };
        format!("{seen}{}{verdict}: {}\n", table(&["SEVERITY", "ABOUT", "WHAT", "DO"], &rows), self.summary())
    }
}
