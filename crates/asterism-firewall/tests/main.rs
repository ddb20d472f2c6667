//! Tests of the compiler and the evaluator. Most send frames through a real `ovs-vswitchd`.

#![allow(clippy::unwrap_used)]

mod advice;
mod changes;
mod fixture;
mod forgeries;
mod frame;
mod hardened;
mod laws;
mod limits;
mod switch;
mod traffic;
mod workloads;
