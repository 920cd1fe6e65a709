//! Values that several users of one runtime share, such as the scope of `pg` that all handles of one name use.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard};

use super::Runtime;
use crate::lock::Lock;
use crate::term::Atom;

/// A value that is closed when its last user has gone.
pub(crate) trait Shareable: Any + Send + Sync {
    /// Ends what the value has started, and gives its registered names back. Nobody can get the value any more, and a new one may
    /// be made directly afterwards. This must not ask for shared values.
    fn close(&self);
}

/// The values by type and name, each with the number of its users.
type Values = HashMap<(TypeId, Atom), (usize, Arc<dyn Any + Send + Sync>)>;

#[derive(Default)]
pub(super) struct Shared(Mutex<Values>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Values> {
        self.0.lock().unpoisoned()
    }
}

/// A value, as one of its users has it.
pub(crate) struct Held<T: Shareable> {
    value: Arc<T>,
    name: Atom,
    runtime: Runtime,
}

impl Runtime {
    /// Returns the value of this type and name, if it has a user.
    pub(crate) fn shared<T: Shareable>(&self, name: &Atom) -> Option<Held<T>> {
        let key = (TypeId::of::<T>(), name.clone());
        let mut values = self.0.shared.lock();
        let (users, value) = values.get_mut(&key)?;
        let value = value.clone().downcast().ok()?;
        *users += 1;
        Some(Held {
            value,
            name: name.clone(),
            runtime: self.clone(),
        })
    }

    /// Returns the names of all values of this type.
    pub(crate) fn shared_names<T: Shareable>(&self) -> Vec<Atom> {
        let values = self.0.shared.lock();
        let keys = values.keys().filter(|(of, _)| *of == TypeId::of::<T>());
        keys.map(|(_, name)| name.clone()).collect()
    }

    /// Returns the value of this type and name. If it has no user, `make` makes it. `make` must neither ask for shared
    /// values nor drop one of their [`Held`].
    ///
    /// # Errors
    /// Those of `make`.
    pub(crate) fn share<T: Shareable, E>(
        &self,
        name: &Atom,
        make: impl FnOnce() -> Result<T, E>,
    ) -> Result<Held<T>, E> {
        let key = (TypeId::of::<T>(), name.clone());
        let mut values = self.0.shared.lock();
        let known = values.get(&key).map(|(_, value)| value.clone().downcast());
        let value = match known {
            Some(Ok(value)) => value,
            _ => Arc::new(make()?),
        };
        let entry = values.entry(key).or_insert_with(|| (0, value.clone()));
        entry.0 += 1;
        Ok(Held {
            value,
            name: name.clone(),
            runtime: self.clone(),
        })
    }
}

impl<T: Shareable> Deref for Held<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: Shareable> Drop for Held<T> {
    fn drop(&mut self) {
        let key = (TypeId::of::<T>(), self.name.clone());
        let mut values = self.runtime.0.shared.lock();
        if let Some((users, _)) = values.get_mut(&key) {
            *users -= 1;
            if *users == 0 {
                self.value.close();
                // This does not drop the value, because `self.value` still refers to it. It must be
                // dropped after the lock is released, because it may hold other shared values.
                values.remove(&key);
            }
        }
    }
}

impl<T: Shareable> fmt::Debug for Held<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Held").field(&self.name).finish()
    }
}
