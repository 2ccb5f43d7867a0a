//! Restricts the operations of an add-on to the add-on's own pods, keys and certificates.

use chain_runtime::addon::SIDECAR;
use chain_runtime::contract::operate::{Act, Exec, Logs};

/// Returns whether `addon` may run a step on a subject. `owner` is the add-on that owns the subject, or `None` if the stack owns the
/// subject.
pub(super) fn is_allowed(
    addon: &str,
    owner: Option<&str>,
    act: &Act,
    is_granted: impl Fn(&str) -> bool,
) -> bool {
    match (act, owner) {
        // An add-on may never change the spec. It also may not renew the keys or certificates of the stack's subjects, because such a
        // renewal affects all plugins.
        (Act::Amend(_), _) | (Act::Renew(_) | Act::Other(_), None) => false,
        // Check the owner of each item too, because an item in the form `SUBJECT:ITEM` can belong to any subject.
        (Act::Renew(items), Some(owner)) => {
            let mut subjects = items.iter().filter_map(|item| item.rsplit_once(':'));
            owner == addon
                && subjects.all(|(id, _)| chain_model::addon::owner_of_id(id) == Some(addon))
        }
        (_, Some(owner)) => owner == addon,
        // To access a container in one of the stack's pods, the add-on needs the user's permission. A matching container name is not
        // enough, because an add-on could name its own container after a node's container.
        (Act::Exec(Exec { container, .. }) | Act::Logs(Logs { container, .. }), None) => {
            is_granted(SIDECAR) || is_granted(&format!("exec:{container}"))
        }

        (_, None) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_addon_acts_only_on_its_own_subjects() {
        let exec = Act::Exec(Exec {
            container: "sync".to_owned(),
            command: Vec::new(),
            stdin: Vec::new(),
            tty: false,
        });
        let (amend, renew) = (Act::Amend("{}".to_owned()), Act::Renew(Vec::new()));
        for (act, owner, grant, expected) in [
            (&exec, Some("own"), "", true),
            (&exec, Some("other"), SIDECAR, false),
            (&exec, None, "", false),
            (&exec, None, SIDECAR, true),
            (&exec, None, "exec:sync", true),
            (&amend, Some("own"), "", false),
            (&renew, Some("own"), "", true),
            (&renew, None, SIDECAR, false),
            (
                &Act::Renew(vec!["org/a:ca-cert".to_owned()]),
                Some("own"),
                "",
                false,
            ),
        ] {
            assert_eq!(
                is_allowed("own", owner, act, |permission| permission == grant),
                expected,
                "{act:?} {owner:?} {grant}"
            );
        }
    }
}
