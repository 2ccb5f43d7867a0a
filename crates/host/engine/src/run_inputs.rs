//! The values that a run reads once from its environment: the time, random bytes, a new UID, and the user and host names.

use anyhow::{Context as _, Result};
use chain_model::state::lock::LockRequest;
use chain_operate::secrets::Consents;
use chain_render::RunInputs;
use chain_render::run::{CallOrder, Renewal};

/// The time and random values of one run.
#[derive(Debug, Clone)]
pub struct RunEntropy {
    /// The current time in milliseconds since 1970.
    pub now_ms: u64,
    /// The random seed of this command. All random bytes that plugins receive are derived from it.
    pub seed: [u8; 32],
    /// The UID for a new chain.
    pub uid: String,
    /// The user, as `user@host`.
    pub by: String,
    random: String,
}

/// Reads the clock and the operating system's random number generator. A test build takes both from environment variables, so that
/// tests can compare interrupted and uninterrupted runs.
pub fn draw() -> Result<RunEntropy> {
    let (mut seed, mut uid) = (random()?, random()?);
    let fixed = std::env::var("CHAIN_TEST_SEED").ok();
    if chain_process::crash::IS_TEST_BUILD
        && let Some(fixed) = fixed.and_then(|text| text.bytes().next())
    {
        seed = [fixed; 32];
        uid = [fixed; 16];
    }
    Ok(RunEntropy {
        now_ms: now_ms()?,
        seed,
        uid: version_4(uid),
        by: user_at_host(),
        random: hex::encode(random::<8>()?),
    })
}

fn random<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).context("cannot get random bytes from the operating system")?;
    Ok(bytes)
}

/// Returns the current time in milliseconds since 1970. A test build takes the time from the environment.
pub fn now_ms() -> Result<u64> {
    Ok(chain_process::clock::now_ms())
}

/// Formats random bytes as a version 4 UUID.
fn version_4(mut bytes: [u8; 16]) -> String {
    if let Some(byte) = bytes.get_mut(6) {
        *byte = (*byte & 0x0f) | 0x40;
    }
    if let Some(byte) = bytes.get_mut(8) {
        *byte = (*byte & 0x3f) | 0x80;
    }
    let text = hex::encode(bytes);
    let part = |from: usize, to: usize| text.get(from..to).unwrap_or_default().to_owned();
    format!(
        "{}-{}-{}-{}-{}",
        part(0, 8),
        part(8, 12),
        part(12, 16),
        part(16, 20),
        part(20, 32)
    )
}

fn user_at_host() -> String {
    let user = std::env::var("USER")
        .or_else(|_| std::env::var("USERNAME"))
        .unwrap_or_else(|_| "unknown".to_owned());
    let host = std::env::var("HOSTNAME")
        .or_else(|_| std::env::var("COMPUTERNAME"))
        .ok()
        .or_else(|| std::fs::read_to_string("/proc/sys/kernel/hostname").ok())
        .unwrap_or_else(|| "unknown".to_owned());
    format!("{user}@{}", host.trim())
}

impl RunEntropy {
    /// Returns the run's random ID.
    pub fn id(&self) -> String {
        self.random.clone()
    }

    /// Builds the request with which this command takes a chain's lock. `operation` is the command name to record in the lock.
    pub fn lock_request(&self, operation: &str) -> LockRequest {
        LockRequest {
            holder: chain_transaction::holder::current_process(&self.random),
            by: self.by.clone(),
            operation: operation.to_owned(),
        }
    }

    /// Converts these values into the inputs of the render pipeline.
    pub fn run_inputs(&self, consents: Consents) -> RunInputs {
        RunInputs {
            now_ms: self.now_ms,
            seed: self.seed,
            consents,
            threads: chain_process::parallel::threads(),
            renew: Renewal::new(),
            call_order: CallOrder::default(),
        }
    }
}
