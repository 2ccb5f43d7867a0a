//! Lists what a plugin must provide to fill a role, such as ports, files and shared keys.
//!
//! A stack declares only the facts that a role must publish. This module finds the other requirements by rendering a sample chain with the
//! role's default plugin.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::{Descriptor, Role};
use chain_render::resolve::STACK_ROLE;
use chain_runtime::contract::{Source, Target};
use chain_runtime::{Catalog, Runtime, fits_release, is_made_for};

use crate::role_example::{RoleOfStack, used};
use crate::role_output::{RoleOutput, kind_of};
use crate::sample_chain::{SEED, SampleChain};

/// Requirements, each with its type (such as `file`) and a description.
pub type Requirements = BTreeSet<(&'static str, String)>;

/// Returns the requirements for each role in `roles`, in the same order. Renders sample chains to find the requirements.
pub fn of_roles(
    stack: &Descriptor,
    release: &str,
    roles: &[Role],
    catalog: &Catalog,
    runtime: &Runtime,
) -> Vec<Requirements> {
    let mut sample: Option<SampleChain> = None;
    let of_role = |role| {
        let role = RoleOfStack {
            stack,
            release,
            role,
        };
        let mut requirements = shared_keys(role, catalog);
        let Some(usual) = role.usual_plugin(catalog) else {
            return requirements;
        };
        for port in usual
            .descriptor
            .ports
            .iter()
            .filter(|port| !port.purpose.is_empty())
        {
            let (name, number, purpose) = (&port.name, port.number, &port.purpose);
            requirements.insert((
                "port",
                format!("{name} {number}, purpose {purpose}, reach {}", port.reach),
            ));
        }
        sample = sample
            .take()
            .filter(|sample| {
                sample
                    .resolved
                    .all()
                    .any(|service| service.plugin.name() == usual.name())
            })
            .or_else(|| role.sample(&usual, catalog, SEED, runtime).ok());
        if let Some(sample) = &sample {
            add_observed(&mut requirements, sample, &role.role.name);
        }
        requirements
    };
    roles.iter().map(of_role).collect()
}

/// Returns the secrets that a plugin for this role must share, because other plugins of the same release ask to read them.
fn shared_keys(role: RoleOfStack<'_>, catalog: &Catalog) -> Requirements {
    let mut keys = Requirements::new();
    for taker in catalog.all().map(|plugin| &plugin.descriptor) {
        if is_made_for(taker, role.stack) && fits_release(taker, role.stack, role.release) {
            let takes = taker
                .takes
                .iter()
                .filter(|take| take.role == role.role.name);
            let name = if taker.role.is_empty() {
                STACK_ROLE
            } else {
                &taker.role
            };
            keys.extend(takes.map(|take| ("key", format!("{}, shared with {name}", take.item))));
        }
    }
    keys
}

fn add_observed(requirements: &mut Requirements, sample: &SampleChain, role: &str) {
    for (subject, names) in used(sample, role) {
        let kind = kind_of(subject);
        requirements.extend(names.iter().map(|name| {
            (
                "file",
                format!("{name} for each {kind}, mounted by other plugins"),
            )
        }));
    }
    let output = RoleOutput::new(&sample.outcome, role);
    let stack_volumes = &sample.resolved.stack.plugin.descriptor.volumes;
    let disks = output.disks();
    for binding in output.bindings() {
        let Target::Path(path) = &binding.target else {
            continue;
        };
        let source = match &binding.source {
            Source::Volume((name, _))
                if stack_volumes.iter().any(|volume| volume.name == *name) =>
            {
                format!("the stack's volume {name}")
            }
            Source::Volume((name, _)) if disks.contains_key(name.as_str()) => {
                format!("its own volume {name}")
            }
            Source::File(file) if file.role == STACK_ROLE => format!(
                "the stack's file {} of the {}",
                file.name,
                kind_of(&file.subject)
            ),
            _ => continue,
        };
        requirements.insert(("mount", format!("{source} at {path}")));
    }
}
