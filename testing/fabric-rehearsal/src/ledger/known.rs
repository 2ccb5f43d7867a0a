//! Caches successful signature checks. A client sends the same certificates with each request, and a failure injection test sends the
//! same messages in each run.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use sha2::{Digest as _, Sha256};

/// The hashed inputs of every check that passed.
static PASSED: Mutex<BTreeSet<[u8; 32]>> = Mutex::new(BTreeSet::new());

fn passed() -> MutexGuard<'static, BTreeSet<[u8; 32]>> {
    PASSED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a check (`make`), unless the same check has already passed. `name` identifies the kind of check and must be unique. `parts` holds
/// the inputs, and the result must depend on nothing else.
pub fn check<E>(
    name: &str,
    parts: &[&[u8]],
    make: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    let mut hash = Sha256::new();
    for part in std::iter::once(&name.as_bytes()).chain(parts) {
        hash.update(part.len().to_be_bytes());
        hash.update(part);
    }
    let hash: [u8; 32] = hash.finalize().into();
    if !passed().contains(&hash) {
        make()?;
        passed().insert(hash);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_was_passed_is_known() {
        let no = || Err("no");
        for _ in 0..2 {
            assert_eq!(check("a test", &[b"ab", b"c"], no), Err("no"));
        }
        assert_eq!(
            check("a test", &[b"ab", b"c"], || Ok::<(), &str>(())),
            Ok(())
        );
        assert_eq!(check("a test", &[b"ab", b"c"], no), Ok(()));
        assert_eq!(check("a test", &[b"a", b"bc"], no), Err("no"));
        assert_eq!(check("another", &[b"ab", b"c"], no), Err("no"));
    }
}
