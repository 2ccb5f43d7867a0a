//! What a change is for: `apply`, `diff`, `restart` and `doctor` compute a chain in the same way, and then do different things.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use chain_cluster::preflight::Finding;

/// What becomes of the chain once it is computed and compared with its cluster.
#[derive(Debug, Clone, Default)]
pub enum Goal {
    /// It is applied, or shown as `--dry-run` and `-o` say.
    #[default]
    Apply,
    /// What applying it would change is printed field by field.
    Diff,
    /// Pods of these subjects are restarted, and nothing else changes.
    Restart(BTreeSet<String>),
    /// What keeps it from being applied, and what differs, is collected.
    Examine(Examined),
    /// The next of several nodes that are stopped one after the other is chosen.
    NextTurn(Turns),
}

/// What was found out about a chain, for `doctor`.
pub type Examined = Arc<Mutex<Vec<Finding>>>;

/// Nodes that are stopped one after the other, each for a moment, for `backup`.
#[derive(Debug, Clone, Default)]
pub struct Turns {
    /// Ids of those that were not stopped yet.
    pub waiting: BTreeSet<String>,
    /// The id of the one that was started last: before another is stopped, its plugin says that it is back.
    pub returned: Option<String>,
    /// The id of the next one, once it is chosen.
    pub next: Arc<Mutex<Option<String>>>,
}
