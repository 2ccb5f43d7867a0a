//! Renders a chain after `reset`: with a new genesis block, and with pods that empty their volumes once.

use chain_model::state::{Head, PublicData};

use crate::manifest::{ChainLayout, seed};

/// Drops the results of `configure` if they precede the last reset.
pub(super) fn forget_genesis(head: &Head, public: &mut PublicData) {
    let resets = Some(head.resets("chain")).filter(|count| *count > 0);
    if std::mem::replace(&mut public.resets, resets) != resets {
        public.configured.clear();
    }
}

/// Extends the init script of each node whose volumes a reset empties.
pub(super) fn add_scripts(layout: &mut ChainLayout, head: &Head) {
    layout.resets = head.resets("chain");
    for (id, _) in head
        .subjects
        .iter()
        .filter(|(id, record)| record.pod && head.resets(id) > 0)
    {
        let entry = layout.configured.entry(seed::script_address(id));
        let script = entry.or_insert_with(|| seed::SCRIPT.into());
        *script = with_reset(&String::from_utf8_lossy(script), head.resets(id)).into();
    }
}

fn with_reset(script: &str, resets: u32) -> String {
    let reset = pod_script::include!("reset.sh");
    format!("resets={resets}\n{reset}\n{script}\neach_volume mark_reset\n")
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn a_reset_empties_only_the_own_volume_and_only_once() {
        let folder = tempfile::tempdir().unwrap();
        let (volume, steps) = (folder.path().join("data"), folder.path().join("manifest"));
        let start = |chain: &str, script: &str| {
            std::fs::write(
                &steps,
                format!(
                    "chain\t{chain}\nsubject\tnode/a\nvolume\t{}\n",
                    volume.display()
                ),
            )
            .unwrap();
            pod_shell::inline(script)
                .arg("sh")
                .arg(&steps)
                .output()
                .unwrap()
                .status
                .success()
        };
        let ledger = volume.join(".ledger");
        assert!(start("one", seed::SCRIPT));
        for resets in [1, 2] {
            let script = with_reset(seed::SCRIPT, resets);
            std::fs::write(&ledger, "old").unwrap();
            assert!(!start("another", &script) && ledger.exists());
            assert!(start("one", &script) && !ledger.exists());
            std::fs::write(&ledger, "new").unwrap();
            assert!(start("one", &script) && ledger.exists());
        }
    }
}
