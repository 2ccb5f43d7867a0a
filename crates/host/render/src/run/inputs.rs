//! The inputs of a run that do not come from the spec: the time, the random seed, the user's approvals to share secrets, and the order of
//! plugin calls.

use std::collections::{BTreeMap, BTreeSet};

use chain_operate::secrets::Consents;

/// The inputs of a run that do not come from the spec.
pub struct RunInputs {
    /// The current time in milliseconds since 1970.
    pub now_ms: u64,
    /// The run's random seed, from the operating system.
    pub seed: [u8; 32],
    /// The secrets that the user allows one plugin to read from another. Each entry is (role that creates the secret, role that reads it,
    /// name of the secret).
    pub consents: Consents,
    /// The number of threads that call plugins.
    pub threads: usize,
    /// The stored keys and certificates that this run must regenerate.
    pub renew: Renewal,
    /// The order of the plugin calls, and whether several calls reuse one plugin session.
    pub call_order: CallOrder,
}

/// The order of the plugin calls, and whether several calls reuse one plugin session. A plugin's output must be the same for every variant.
/// `plugin check` verifies this.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CallOrder {
    /// Calls follow the order of the subjects, and sessions are reused where possible.
    #[default]
    BySubject,
    /// Each call gets a new session.
    OneSessionPerCall,
    /// Calls are shuffled with this seed, and sessions are reused where possible.
    Shuffled(u64),
}

impl CallOrder {
    /// Shuffles `list` if the order is [`Self::Shuffled`].
    pub(super) fn shuffle<T>(self, list: &mut [T]) {
        let Self::Shuffled(seed) = self else { return };
        // Fisher-Yates with a simple linear congruential generator. The order only needs to vary, not to be truly random.
        let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
        for last in (1..list.len()).rev() {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            let room = u64::try_from(last).unwrap_or(u64::MAX).saturating_add(1);
            let other = usize::try_from((state >> 33) % room).unwrap_or(0);
            list.swap(last, other);
        }
    }
}

/// The names of the stored items, such as certificates, that a run must regenerate. The map key is the subject ID.
pub type Renewal = BTreeMap<String, BTreeSet<String>>;
