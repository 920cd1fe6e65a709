//! Distribution over TLS with real BEAMs.

mod authorities;
mod case;
mod closing;
mod clusters;
mod commands;
mod differential;
mod doctor;
mod ground;
mod limits;
mod rabbitmq;
mod revocation;
