//! Lets `?` turn the errors of the doctor into the error of the library.

use beamlink_node::Error;

use crate::heartbeats::{ListenError, Reason};

impl From<ListenError> for Error {
    fn from(error: ListenError) -> Error {
        Error::Other(Box::new(error))
    }
}

impl From<Reason> for Error {
    fn from(error: Reason) -> Error {
        Error::Other(Box::new(error))
    }
}
