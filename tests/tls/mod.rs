//! Distribution over TLS with real BEAMs.

mod case;
mod clusters;
mod commands;
mod differential;
mod doctor;
mod ground;
mod limits;
mod rabbitmq;
