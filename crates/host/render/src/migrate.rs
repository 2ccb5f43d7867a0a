//! Converts what earlier releases stored. The conversions need the chain's plugins, and change only the copy in memory, because a digest
//! covers the stored bytes.

pub mod extras;
pub mod image_keys;
pub(crate) mod init_limits;
pub mod node_files;

use chain_model::state::{PublicData, Revision};

use crate::resolve::Resolved;

/// Converts the last revision and its public data before a change. `last` is `None` for a new chain.
pub(crate) fn before_change(
    last: Option<Revision>,
    public: &mut PublicData,
    resolved: &Resolved,
) -> Option<Revision> {
    let last = last.map(|last| image_keys::migrated(last, resolved));
    // These two settings restart the pods, so an existing chain does not simply get them.
    public.init_limits |= init_limits::can_enable(&resolved.spec, last.as_ref());
    public.architecture_affinity |= last.is_none();
    last
}
