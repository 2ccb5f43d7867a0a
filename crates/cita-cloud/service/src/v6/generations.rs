//! Combines two implementations into one plugin, and dispatches on the chain's release.
//!
//! `consensus_raft` and `executor_evm` have had the same names since v4.0.0, so users select them by those names in every release.
//! The two implementations share nothing else.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Need};
use chain_plugin_sdk::{
    Call, CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, schema,
};

use super::RELEASE;

/// A plugin for older releases and for 6.7.
#[derive(Debug)]
pub enum Generations<Old, Current> {
    /// The implementation for releases before 6.7.
    Old(Old),
    /// The implementation for release 6.7.
    Current(Current),
}

impl<Old: Plugin, Current: Plugin> Plugin for Generations<Old, Current> {
    fn descriptor() -> Descriptor {
        joined(Old::descriptor(), Current::descriptor())
    }

    fn warm() {
        Old::warm();
        Current::warm();
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        if topology.release == RELEASE {
            Current::open(topology).map(Self::Current)
        } else {
            Old::open(topology).map(Self::Old)
        }
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        match self {
            Self::Old(plugin) => plugin.provision(at),
            Self::Current(plugin) => plugin.provision(at),
        }
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        match self {
            Self::Old(plugin) => plugin.configure(at),
            Self::Current(plugin) => plugin.configure(at),
        }
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        match self {
            Self::Old(plugin) => plugin.render(at),
            Self::Current(plugin) => {
                let call = with_image(at.call, &Old::descriptor());
                plugin.render(&CallContext {
                    call: &call,
                    host: at.host,
                })
            }
        }
    }
}

/// Merges the 6.7 descriptor into the descriptor for the older releases.
fn joined(old: Descriptor, current: Descriptor) -> Descriptor {
    let mut all = old;
    all.series.extend(current.series);
    let images = current.images.into_iter().map(|image| Image {
        name: own_image(&image.name),
        ..image
    });
    all.images.extend(images);
    for need in current.needs {
        let is_known = |known: &Need| {
            (known.phase, &known.role, known.from, &known.kind)
                == (need.phase, &need.role, need.from, &need.kind)
        };
        if !all.needs.iter().any(is_known) {
            // Make this dependency optional, because older releases may not have the role that it refers to.
            all.needs.push(Need {
                optional: true,
                ..need
            });
        }
    }
    for (phase, kinds) in current.on {
        let known = all.on.entry(phase).or_default();
        for kind in kinds {
            if !known.contains(&kind) {
                known.push(kind);
            }
        }
    }
    all.kept.extend(current.kept);
    all.takes.extend(current.takes);
    all.options = schema::merge([all.options, current.options]);
    all
}

/// Returns the name of the 6.7 image in the plugin descriptor, such as `consensus-6.7`. The image for older releases has the name without
/// the suffix.
fn own_image(name: &str) -> String {
    format!("{name}-{RELEASE}")
}

/// Returns a copy of `call` that uses the default 6.7 image for the container. If the user has set a custom image, the copy keeps that
/// image.
fn with_image(call: &Call, old: &Descriptor) -> Call {
    let mut call = call.clone();
    let own = own_image(&old.container);
    let default = old.images.iter().find(|image| image.name == old.container);
    let current = call.images.iter().find(|(name, _)| *name == own).cloned();
    let given = call
        .images
        .iter_mut()
        .find(|(name, _)| *name == old.container);
    if let (Some((_, given)), Some(default), Some((_, current))) = (given, default, current)
        // Replace the image only if it is the default image of the older releases, so that a custom image is kept. Compare only the end of
        // the name, because a registry mirror adds a prefix.
        && given.ends_with(&default.default)
    {
        *given = current;
    }
    call
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;

    fn old() -> Descriptor {
        Descriptor {
            container: "executor".to_owned(),
            series: vec!["v4.0.0".to_owned()],
            images: vec![Image {
                name: "executor".to_owned(),
                default: "citacloud/executor_evm:v5.0.0".to_owned(),
            }],
            options: json!({"properties": {"logLevel": {"default": "warn"}}}),
            ..Descriptor::default()
        }
    }

    #[test]
    fn the_older_descriptor_stays_as_it_was_and_grows() {
        let current = Descriptor {
            series: vec![RELEASE.to_owned()],
            images: vec![Image {
                name: "executor".to_owned(),
                default: "citacloud/executor_evm:v6.7.3".to_owned(),
            }],
            options: json!({"properties": {"logLevel": {"default": "info"}, "new": {}}}),
            ..old()
        };
        let all = joined(old(), current);
        assert_eq!(all.series, ["v4.0.0", "6.7"]);
        assert_eq!(all.images[0], old().images[0]);
        assert_eq!(all.images[1].name, "executor-6.7");
        let options = json!({"logLevel": {"default": "warn"}, "new": {}});
        assert_eq!(all.options["properties"], options);
    }

    #[test]
    fn each_generation_has_its_own_image_and_the_users_is_for_both() {
        let chosen = |own: &str, current: &str| {
            let images = [("executor", own), ("executor-6.7", current)];
            let call = TestHost::call("node/node0", "executor", &json!({}), &images);
            with_image(&call, &old()).images[0].1.clone()
        };
        let current = "citacloud/executor_evm:v6.7.3";
        assert_eq!(chosen("citacloud/executor_evm:v5.0.0", current), current);
        let mirrored = format!("mirror.example/{current}");
        assert_eq!(
            chosen("mirror.example/citacloud/executor_evm:v5.0.0", &mirrored),
            mirrored
        );
        assert_eq!(chosen("own/executor:1", current), "own/executor:1");
    }
}
