//! Tracks which objects must exist, given the answers to clients. Names are never reused.

use std::collections::BTreeSet;

/// Names that must exist and names that must not. The state of all others is unknown.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Names {
    present: BTreeSet<String>,
    absent: BTreeSet<String>,
}

impl Names {
    /// Records an acknowledged creation.
    pub fn acknowledged(&mut self, name: String) {
        self.present.insert(name);
    }

    /// Records a refused creation or an acknowledged removal.
    pub fn refused(&mut self, name: String) {
        self.present.remove(&name);
        self.absent.insert(name);
    }

    /// Records the start of a removal, after which the object may or may not exist.
    pub fn doubted(&mut self, name: &str) {
        self.present.remove(name);
    }

    /// The facts that hold both in `self` and `now`. Any state read in between must agree with them.
    #[must_use]
    pub fn until(&self, now: &Self) -> Self {
        let both = |one: &BTreeSet<String>, other| one.intersection(other).cloned().collect();
        Self { present: both(&self.present, &now.present), absent: self.absent.clone() }
    }

    /// Number of objects that must exist.
    pub fn count(&self) -> usize {
        self.present.len()
    }

    /// # Errors
    /// The given objects contradict an answer.
    pub fn settle(&self, there: &BTreeSet<String>) -> Result<(), String> {
        let lost: Vec<&String> = self.present.difference(there).collect();
        if !lost.is_empty() {
            return Err(format!("acknowledged and lost: {lost:?}"));
        }
        let applied: Vec<&String> = self.absent.intersection(there).collect();
        if applied.is_empty() { Ok(()) } else { Err(format!("refused but applied: {applied:?}")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn there(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn a_read_must_show_acknowledged_changes_that_were_not_undone() {
        let mut names = Names::default();
        names.acknowledged("a".into());
        names.acknowledged("b".into());
        names.refused("c".into());
        let before = names.clone();
        names.doubted("b");
        names.acknowledged("d".into());
        let seen = before.until(&names);
        assert_eq!(seen.settle(&there(&["a"])), Ok(()), "b is being removed, and d came later");
        assert!(seen.settle(&there(&["b"])).unwrap_err().contains("lost: [\"a\"]"));
        assert!(seen.settle(&there(&["a", "c"])).unwrap_err().contains("applied: [\"c\"]"));
    }
}
