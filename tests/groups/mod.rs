//! Process groups and Phoenix.PubSub, between nodes of this library and real BEAMs.
//!
//! `TEST_OTP=otp27` takes another OTP release than that of this host.
//! With `PHOENIX_PUBSUB_PATH`, a folder with the sources of
//! phoenix_pubsub, the BEAMs run the real PubSub. Otherwise they run `Fixture.PubSub`, which sends the same messages.

mod churn;
mod ground;
mod joining;
mod pg;
mod pubsub;
