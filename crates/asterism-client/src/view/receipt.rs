//! The result of a change.

use asterism_api::{convert::effect_of, v1};
use asterism_model::Effect;
use schemars::JsonSchema;
use serde::Serialize;

use super::View;

#[derive(Debug, Serialize, JsonSchema)]
pub struct ReceiptView {
    pub revision: u64,
    /// The stage reached: `committed`, `programmed` or `verified`.
    pub stage: &'static str,
    /// The id of the pool, host or network that was created.
    pub id: Option<u32>,
    /// A description of the change.
    pub text: String,
}

impl ReceiptView {
    pub fn new(receipt: &v1::Receipt, stage: &'static str, text: String) -> Self {
        let id = match effect_of(receipt) {
            Effect::Pool(id) => Some(id.0),
            Effect::Host(id) => Some(id.0),
            Effect::Network(id) => Some(id.0),
            Effect::Done | Effect::Session(_) | Effect::Epoch(_) => None,
        };
        Self { revision: receipt.revision, stage, id, text }
    }
}

impl View for ReceiptView {
    const KIND: &'static str = "Receipt";

    fn text(&self) -> String {
        format!("{} ({}, revision {})\n", self.text, self.stage, self.revision)
    }
}
