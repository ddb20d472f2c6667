//! One OVSDB transaction (RFC 7047 §4.1.3), and what its answer means.
//!
//! Pure. A transaction is atomic. The purpose of each operation is recorded, so that a failure can be named,
//! and the fence condition can be distinguished from other conditions by its position.

use serde_json::{Value, json};

use crate::schema::{DATABASE, Table};

/// Operations in order, each with its purpose in words.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Transaction {
    operations: Vec<Value>,
    purposes: Vec<Purpose>,
}

/// What an operation is for.
#[derive(Debug, Clone, PartialEq)]
enum Purpose {
    /// The condition that refuses the transaction unless the fence is the expected one.
    Fence,
    /// A subject for "… failed", or for "… does not hold" if the operation is a `wait`.
    Other(String),
}

/// The outcome of a transaction, as the server reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// All of it happened.
    Committed,
    /// The fence condition did not hold. Nothing happened.
    FenceMismatch,
    /// Something else failed, named here. Nothing happened.
    Failed(String),
    /// The answer is malformed, so the outcome is unknown.
    Unintelligible(String),
}

impl Transaction {
    /// Begins with the fence condition, a `wait`.
    pub fn fenced_by(fence_condition: Value) -> Self {
        let mut transaction = Self::default();
        transaction.push_fence_condition(fence_condition);
        transaction
    }

    /// Appends the `wait` that requires the expected fence.
    pub fn push_fence_condition(&mut self, fence_condition: Value) {
        self.operations.push(fence_condition);
        self.purposes.push(Purpose::Fence);
    }

    /// Appends an operation. `purpose` is completed by "… failed" or, for a `wait`, by "… does not hold".
    pub fn push(&mut self, purpose: impl Into<String>, operation: Value) {
        self.operations.push(operation);
        self.purposes.push(Purpose::Other(purpose.into()));
    }

    /// The `params` of the `transact` request. It is answered once the host has it on its disk (RFC 7047
    /// §5.2.7): changes on other hosts rely on it.
    pub fn params(&self) -> Value {
        self.clone().take_params()
    }

    /// The same without a copy. Afterwards it can only give the [`Self::verdict`].
    pub(crate) fn take_params(&mut self) -> Value {
        let mut params = vec![json!(DATABASE)];
        params.append(&mut self.operations);
        params.push(json!({ "op": "commit", "durable": true }));
        Value::Array(params)
    }

    /// Reads the `result` of the reply: one element for each operation and the commit, then one more if that
    /// failed.
    pub fn verdict(&self, result: &Value) -> Verdict {
        let Some(results) = result.as_array() else {
            return Verdict::Unintelligible("the result is not an array".to_owned());
        };
        let failed = results
            .iter()
            .enumerate()
            .find_map(|(place, result)| Some((place, result.get("error")?, result)));
        if let Some((place, error, result)) = failed {
            return self.failure(place, error, result.get("details"));
        }
        if results.len() != self.purposes.len() + 1 || results.iter().any(|result| !result.is_object()) {
            return Verdict::Unintelligible(format!(
                "{} results for {} operations and their commit, and no error",
                results.len(),
                self.purposes.len()
            ));
        }
        Verdict::Committed
    }

    fn failure(&self, place: usize, error: &Value, details: Option<&Value>) -> Verdict {
        // `wait` has but this one error (RFC 7047 §5.2.6), and no other operation has it.
        let condition = error == "timed out";
        match (self.purposes.get(place), condition) {
            (Some(Purpose::Fence), true) => Verdict::FenceMismatch,
            (Some(Purpose::Fence), false) => {
                Verdict::Failed(format!("the fence condition failed: {}", words(error, details)))
            }
            (Some(Purpose::Other(purpose)), true) => {
                Verdict::Failed(format!("the condition {purpose} does not hold"))
            }
            (Some(Purpose::Other(purpose)), false) => {
                Verdict::Failed(format!("{purpose} failed: {}", words(error, details)))
            }
            (None, _) => Verdict::Failed(words(error, details)),
        }
    }
}

fn words(error: &Value, details: Option<&Value>) -> String {
    let text = |json: &Value| json.as_str().map_or_else(|| json.to_string(), str::to_owned);
    match details {
        Some(details) => format!("{}: {}", text(error), text(details)),
        None => text(error),
    }
}

/// A `wait` that fails at once unless exactly one row of `table` meets `conditions` and `row` holds in it.
///
/// `timeout` 0 is what makes it refuse instead of standing in the server's queue.
pub fn wait(table: Table, conditions: Value, row: Value) -> Value {
    let columns = row.as_object().into_iter().flat_map(|row| row.keys().cloned()).collect();
    operation(
        "wait",
        table,
        [
            ("timeout", 0.into()),
            ("where", conditions),
            ("columns", columns),
            ("until", "==".into()),
            ("rows", vec![row].into()),
        ],
    )
}

/// A `mutate` of the rows of `table` that meet `conditions`.
pub fn mutate(table: Table, conditions: Value, mutations: Value) -> Value {
    operation("mutate", table, [("where", conditions), ("mutations", mutations)])
}

/// An `update` of the rows of `table` that meet `conditions`.
pub fn update(table: Table, conditions: Value, row: Value) -> Value {
    operation("update", table, [("where", conditions), ("row", row)])
}

/// An `insert` into `table`, to which later operations refer by `name`.
pub fn insert(table: Table, name: &str, row: Value) -> Value {
    operation("insert", table, [("uuid-name", name.into()), ("row", row)])
}

/// Unlike `json!`, it moves the members.
fn operation<const N: usize>(name: &str, table: Table, members: [(&str, Value); N]) -> Value {
    Value::from_iter([("op", name.into()), ("table", table.name().into())].into_iter().chain(members))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(result: Value) -> Verdict {
        let mut transaction = Transaction::fenced_by(json!({}));
        transaction.push("that bridge b is there", json!({}));
        transaction.push("adding port p", json!({}));
        transaction.verdict(&result)
    }

    #[test]
    fn the_fence_condition_is_identified_by_its_position() {
        let timed_out = json!({"error": "timed out", "details": "\"where\" clause test failed"});
        assert_eq!(verdict(json!([timed_out, null, null, null])), Verdict::FenceMismatch);
        assert_eq!(
            verdict(json!([{}, timed_out, null, null])),
            Verdict::Failed("the condition that bridge b is there does not hold".to_owned())
        );
    }

    #[test]
    fn an_error_at_commit_follows_the_last_operation() {
        let error = json!({"error": "constraint violation", "details": "twice"});
        assert_eq!(
            verdict(json!([{}, {}, {"count": 1}, {}, error])),
            Verdict::Failed("constraint violation: twice".to_owned())
        );
        assert_eq!(
            verdict(json!([{}, {}, error, null])),
            Verdict::Failed("adding port p failed: constraint violation: twice".to_owned())
        );
    }

    #[test]
    fn only_a_whole_answer_means_committed() {
        assert_eq!(verdict(json!([{}, {}, {"count": 1}, {}])), Verdict::Committed);
        for odd in [json!([{}, {}, {}]), json!([{}, {}, {}, null]), json!({}), json!([])] {
            assert!(matches!(verdict(odd.clone()), Verdict::Unintelligible(_)), "{odd}");
        }
    }
}
