//! What all other parts need: the time, how long each wait lasts, and which networks a step concerns.

pub mod scope;
pub mod tick;
pub mod timing;
