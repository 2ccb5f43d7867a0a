//! A WebAssembly module that derives keys for the tests of `chain-plugin-toolchain`. It passes data one byte at a time, so it needs no
//! component interface.

#![allow(unsafe_code, reason = "exports are found by their plain names")]

use std::sync::{Mutex, PoisonError};

use plugin_scrypt::{Params, scrypt};

static GIVEN: Mutex<Vec<u8>> = Mutex::new(Vec::new());
static DERIVED: Mutex<Vec<u8>> = Mutex::new(Vec::new());

/// Appends one byte to the input, which is the password followed by the salt.
#[unsafe(no_mangle)]
pub extern "C" fn put(byte: u32) {
    let mut given = GIVEN.lock().unwrap_or_else(PoisonError::into_inner);
    given.extend(u8::try_from(byte));
}

/// Derives a key of `length` bytes from the input. The parameter `password` is the length of the password at the start of the input. The
/// rest of the input is the salt. Returns 1 on success.
#[unsafe(no_mangle)]
pub extern "C" fn derive(n: u64, r: u32, p: u32, password: u32, length: u32) -> u32 {
    let given = std::mem::take(&mut *GIVEN.lock().unwrap_or_else(PoisonError::into_inner));
    let mut out = vec![0; usize::try_from(length).unwrap_or_default()];
    let password = usize::try_from(password).unwrap_or_default();
    let Some((password, salt)) = given.split_at_checked(password) else {
        return 0;
    };
    let derived = Params::new(n, r, p).and_then(|params| scrypt(password, salt, params, &mut out));
    *DERIVED.lock().unwrap_or_else(PoisonError::into_inner) = out;
    u32::from(derived.is_ok())
}

/// Returns one byte of the derived key, or `u32::MAX` if `place` is out of range.
#[unsafe(no_mangle)]
pub extern "C" fn get(place: u32) -> u32 {
    let derived = DERIVED.lock().unwrap_or_else(PoisonError::into_inner);
    let place = usize::try_from(place).unwrap_or(usize::MAX);
    derived.get(place).map_or(u32::MAX, |byte| u32::from(*byte))
}
