//! What a node shows of itself over HTTP, and what operates it, asserted with real nodes and a real browser.

mod alone;
mod browser;
pub(crate) mod client;
mod cluster_metrics;
mod findings;
mod health;
mod page;
mod past;
mod picture;
mod procedures;
mod reload;
mod scrape;
mod service;
mod survey;
mod top;
mod verdict;
