//! The live view: the cluster's data ([`Answer`]), the view's state ([`Screen`]), and its rendering
//! ([`frame`]).
//!
//! Everything but [`poller`] is pure: keys and answers change the screen, and a frame is a function of it.

pub mod answer;
pub mod frame;
pub mod poller;
pub mod screen;
#[cfg(test)]
mod tests;

pub use answer::{Answer, Page, Tab};
pub use screen::{KeyAction, Screen};
