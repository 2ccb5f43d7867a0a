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

/// The interval in request timeouts if empty blocks are not delayed. Rebuilding is of no use then, because each block starts a new
/// candidate. Rounds double in length, so this lets the first eight rounds expire.
const ROUNDS: u64 = 256;

/// How much longer than the request timeout the interval is if empty blocks are delayed. The client notices a transaction on an
/// idle chain only when it rebuilds, so the interval must be as short as possible.
const MARGIN_MS: u64 = 2000;

/// The flag for a chain that uses QBFT now or from a later block on. `None` if the user has set the flag.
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
