//! Distribution over TLS with real BEAMs.

mod clusters;
mod commands;
mod doctor;
mod ground;
mod limits;
mod rabbitmq;
