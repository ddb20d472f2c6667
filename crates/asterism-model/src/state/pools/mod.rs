//! Pools and their hosts, as operators have added them or as XAPI reports them.

pub mod inventory;
pub mod pool;
pub mod pool_link;
pub mod pool_report;
pub mod xapi;
