//! The flag `--miner.recommit`, which keeps QBFT producing blocks while a validator is down.
//!
//! While transactions arrive, the client rebuilds its candidate block at this interval, and QBFT restarts the round timer each
//! time. With the client's default of 3 s the timer never expires, so a proposer that is down is never replaced. Istanbul does not
//! restart its timer.

use quorum_service::block_timing::BlockTiming;
use quorum_service::facts::ConsensusFacts;
use quorum_service::transitions::Transition;

use crate::options::Options;

const FLAG: &str = "miner.recommit";

/// The recommit interval as a multiple of the request timeout, if empty blocks are not delayed. In that case, the client need not rebuild
/// its candidate block, because it starts a new candidate after each block. Rounds double in length, so this long interval lets the timers
/// of the first eight rounds expire.
const ROUNDS: u64 = 256;

/// The time by which the recommit interval exceeds the request timeout, if empty blocks are delayed. On an idle chain, the client
/// notices a transaction only when it rebuilds the block, so the interval must be as short as possible.
const MARGIN_MS: u64 = 2000;

/// Returns the flag for a chain that uses QBFT, now or after a transition. Returns `None` if the user has set the flag.
pub fn argument(
    options: &Options,
    consensus: &ConsensusFacts,
    transitions: &[Transition],
    timing: BlockTiming,
) -> Option<String> {
    let changes_to_qbft = consensus.qbft_from_block.is_some()
        || transitions.iter().any(|rules| rules.consensus.is_some())
        || options
            .genesis
            .as_ref()
            .is_some_and(|text| text.to_ascii_lowercase().contains("qbft"));
    let uses_qbft = consensus.kind == "qbft" || (consensus.kind == "istanbul" && changes_to_qbft);
    let mut names = options
        .extra_args
        .iter()
        .filter_map(|arg| arg.split('=').next());
    if !uses_qbft || names.any(|name| name.trim_start_matches('-') == FLAG) {
        return None;
    }
    let interval_ms = if timing.is_regular() {
        let rounds = timing.round_ms.saturating_mul(ROUNDS);
        rounds.saturating_add(timing.period_ms)
    } else {
        timing.round_ms.saturating_add(MARGIN_MS)
    };
    Some(format!("--{FLAG}={}s", interval_ms / 1000))
}
