//! scrypt (RFC 7914) for plugins, which run as WebAssembly.
//!
//! The `scrypt` crate is slow in WebAssembly: it either loads words byte by byte or uses byte shuffles, which the baseline CPU lacks.
//! This crate mixes two lanes (the RFC's p blocks) in parallel with shuffle-free vector code, which is about four times as fast in the
//! sandbox. A single lane, or a lane with a large table, uses scalar code. PBKDF2 and SHA-256 come from external crates. The tests
//! compare all results with the `scrypt` crate.
//!
//! Memory is allocated before the work begins, and wiped at the end.

mod quad;
mod two_lanes;
mod words;

use pbkdf2::pbkdf2_hmac;
use sha2::Sha256;
use thiserror::Error;
use zeroize::Zeroizing;

use crate::two_lanes::TwoLanes;

/// The maximum output length in bytes.
const MAX_OUTPUT: u64 = 32 * 0xffff_ffff;
/// The largest lookup table, in bytes, for which two scrypt lanes are mixed in parallel. Each lane needs its own table, so parallel mixing
/// doubles the memory use.
const MAX_PAIRED_TABLE: u64 = 16 << 20;

/// Why no key could be derived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum ScryptError {
    /// The parameters violate RFC 7914, or need more memory than this machine can address.
    #[error("invalid scrypt parameters: n = {n}, r = {r}, p = {p}")]
    Params {
        /// The cost parameter.
        n: u64,
        /// The block size.
        r: u32,
        /// The parallelization parameter.
        p: u32,
    },
    /// The requested output is empty or too long.
    #[error("invalid scrypt output length {0}: expected 1 to 32 * (2^32 - 1) bytes")]
    Output(usize),
    /// The memory could not be allocated.
    #[error("cannot allocate {0} bytes of memory for scrypt")]
    Memory(u64),
}

/// Validated scrypt parameters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Params {
    n: usize,
    /// The number of blocks per lane: 2r.
    blocks: usize,
    /// The total size of all lanes in bytes: 128rp.
    lanes: usize,
    /// Whether two lanes are mixed in parallel.
    paired: bool,
    memory: u64,
}

impl Params {
    /// Validates the cost `n`, the block size `r` and the parallelization `p` of RFC 7914.
    ///
    /// Fails if `n` is not a power of two above 1, or if `r * p` is 0 or at least 2^30.
    pub fn new(n: u64, r: u32, p: u32) -> Result<Self, ScryptError> {
        Self::check(n, r, p).ok_or(ScryptError::Params { n, r, p })
    }

    fn check(n: u64, r: u32, p: u32) -> Option<Self> {
        let lane = u64::from(r) * 128;
        let product = u64::from(r) * u64::from(p);
        if n < 2 || !n.is_power_of_two() || product == 0 || product >= 1 << 30 {
            return None;
        }
        let table = n.checked_mul(lane)?;
        let paired = p > 1 && table <= MAX_PAIRED_TABLE;
        // Add up the memory for the table, for one lane and its working copy, and for the byte buffer of all lanes.
        let memory = table.checked_add(2 * lane)?;
        let memory = memory.checked_mul(if paired { 2 } else { 1 })?;
        let memory = memory.checked_add(product * 128)?;
        isize::try_from(memory).ok()?;
        Some(Self {
            n: usize::try_from(n).ok()?,
            blocks: usize::try_from(r).ok()? * 2,
            lanes: usize::try_from(product * 128).ok()?,
            paired,
            memory,
        })
    }

    /// Returns the memory that a derivation needs, in bytes.
    #[must_use]
    pub const fn memory(&self) -> u64 {
        self.memory
    }
}

/// Derives a key from a password and a salt, and writes it to `out`.
///
/// Fails if the memory cannot be allocated, or if `out` is empty or too long.
pub fn scrypt(
    password: &[u8],
    salt: &[u8],
    params: Params,
    out: &mut [u8],
) -> Result<(), ScryptError> {
    if out.is_empty() || u64::try_from(out.len()).is_ok_and(|length| length > MAX_OUTPUT) {
        return Err(ScryptError::Output(out.len()));
    }
    let mut lanes = Zeroizing::new(zeros(params.lanes, &params)?);
    pbkdf2_hmac::<Sha256>(password, salt, 1, &mut lanes);
    let (blocks, _) = lanes.as_chunks_mut::<64>();
    let mut rest = blocks.chunks_exact_mut(params.blocks);
    if params.paired {
        let mut pairs = TwoLanes(zeros(params.blocks, &params)?);
        let mut other = TwoLanes(zeros(params.blocks, &params)?);
        let mut table = TwoLanes(zeros(params.blocks * params.n, &params)?);
        while rest.len() > 1
            && let (Some(one), Some(another)) = (rest.next(), rest.next())
        {
            for ((pair, one), another) in pairs.0.iter_mut().zip(&*one).zip(&*another) {
                *pair = two_lanes::read(one, another);
            }
            two_lanes::ro_mix(&mut pairs.0, &mut other.0, &mut table.0, params.n);
            for ((pair, one), another) in pairs.0.iter().zip(one).zip(another) {
                two_lanes::write(pair, one, another);
            }
        }
    }
    if rest.len() > 0 {
        let mut lane = Zeroizing::new(zeros(params.blocks, &params)?);
        let mut other = Zeroizing::new(zeros(params.blocks, &params)?);
        let mut table = Zeroizing::new(empty(params.blocks * params.n, &params)?);
        for bytes in rest {
            for (block, bytes) in lane.iter_mut().zip(&*bytes) {
                *block = words::read(bytes);
            }
            words::ro_mix(&mut lane, &mut other, &mut table, params.n);
            for (block, bytes) in lane.iter().zip(bytes) {
                words::write(block, bytes);
            }
        }
    }
    pbkdf2_hmac::<Sha256>(password, &lanes, 1, out);
    Ok(())
}

/// Returns an empty vector with this capacity. If memory runs out, it returns an error instead of aborting the process.
fn empty<T>(length: usize, params: &Params) -> Result<Vec<T>, ScryptError> {
    let mut room = Vec::new();
    room.try_reserve_exact(length)
        .map_err(|_| ScryptError::Memory(params.memory))?;
    Ok(room)
}

fn zeros<T: Clone + Default>(length: usize, params: &Params) -> Result<Vec<T>, ScryptError> {
    let mut room = empty(length, params)?;
    room.resize(length, T::default());
    Ok(room)
}

#[cfg(test)]
mod tests;
