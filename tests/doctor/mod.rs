//! The doctor before clusters of real nodes: nothing to find in a sound one, and in each that has one fault, this fault first.

mod addresses;
mod advice;
mod authenticated_gossip;
pub(crate) mod catalogue;
mod causes;
mod changes;
mod first_remedies;
pub(crate) mod ground;
mod guests;
mod healthy;
mod members;
mod mnesia;
mod network;
mod newcomers;
mod relay;
mod releases;
mod secrets;
mod settings;
mod unanswered;
mod wishes;
mod words;
