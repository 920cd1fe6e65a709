//! Distribution over TLS with real BEAMs.

mod authorities;
mod case;
mod clusters;
mod commands;
mod differential;
mod doctor;
mod ground;
mod limits;
mod rabbitmq;
