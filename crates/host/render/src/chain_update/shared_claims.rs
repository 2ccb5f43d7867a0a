//! Decides which pods check the folders on a shared PVC before they first write to it. The check runs in the init container.
//!
//! Adding the check changes the pod template. So a node gets the check only when the node is new or moves to a shared PVC. The node
//! then keeps the check permanently.

use chain_model::state::{Head, Revision};

use crate::manifest::input::ChainLayout;
use crate::manifest::seed;

/// The name of a per-node flag in the chain's state. The flag records that the node's init container checks the shared PVC.
const MARK: &str = "chain.dev/checks-claim";

pub(super) fn add_checks(
    layout: &mut ChainLayout,
    head: &mut Head,
    before: Option<&Head>,
    last: Option<&Revision>,
) {
    for (id, settings) in &layout.settings {
        let is_shared = !crate::manifest::volumes::is_used(layout, &settings.storage);
        let Some(claim) = settings.storage.claim.as_ref().filter(|_| is_shared) else {
            continue;
        };
        let is_new = before.is_none_or(|before| !before.subjects.contains_key(id))
            || last.is_none_or(|last| !mentions(&last.spec, claim));
        if is_new && head.subjects.get(id).is_some_and(|record| record.pod) {
            head.set_mark(id, MARK, Some(true.into()));
        }
        if head.parsed_mark(id, MARK) == Some(true) {
            let script = seed::CHECKING_SCRIPT.as_bytes().to_vec();
            layout.configured.insert(seed::script_address(id), script);
        }
    }
}

fn mentions(spec: &serde_json::Value, claim: &str) -> bool {
    let holders = chain_model::object::objects_with(spec, "claim");
    holders
        .iter()
        .any(|holder| holder.get("claim").is_some_and(|name| name == claim))
}
