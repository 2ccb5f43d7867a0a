//! Tests the whole manifest layer on small chains of a made-up stack.

mod budget;
mod files;
#[cfg(target_os = "linux")]
mod large_files;
mod platform;
mod pods;
mod sandbox;
mod trust;

use std::collections::BTreeSet;

use serde_json::Value;

use super::fixture::{binding, chain, file, layout, node, object, owner, parts, pod, volume};
use super::input::*;
use super::leak::Scanner;
use super::{Finished, Object, Problem};
use chain_model::state::ItemAddress;
use chain_runtime::contract::{Binding, Change, Content, Delivery, File, Ref, Target};

/// The assembled objects as JSON trees.
#[derive(Debug)]
struct Assembled {
    objects: Vec<Object>,
}

fn assemble(layout: &ChainLayout, parts: Vec<Part>) -> Result<Assembled, Vec<Problem>> {
    let objects = super::assemble(layout, parts, &Scanner::new([]))?.objects;
    let objects = objects.into_iter().map(Finished::into_object).collect();
    Ok(Assembled { objects })
}

fn done(layout: &ChainLayout, parts: Vec<Part>) -> Assembled {
    assemble(layout, parts).unwrap_or_else(|problems| {
        panic!(
            "{:#?}",
            problems.iter().map(ToString::to_string).collect::<Vec<_>>()
        )
    })
}

fn messages(layout: &ChainLayout, parts: Vec<Part>) -> Vec<String> {
    assemble(layout, parts)
        .err()
        .unwrap_or_default()
        .iter()
        .map(Problem::to_string)
        .collect()
}

fn names(all: &Assembled) -> Vec<String> {
    all.objects.iter().map(Object::display).collect()
}

fn find<'a>(all: &'a Assembled, display: &str) -> &'a Value {
    &all.objects
        .iter()
        .find(|o| o.display() == display)
        .unwrap_or_else(|| panic!("no {display} in {:#?}", names(all)))
        .value
}

fn container<'a>(set: &'a Value, name: &str) -> &'a Value {
    let spec = &set["spec"]["template"]["spec"];
    ["containers", "initContainers"]
        .iter()
        .flat_map(|f| spec[f].as_array().into_iter().flatten())
        .find(|c| c["name"] == name)
        .unwrap()
}

fn mount<'a>(set: &'a Value, in_container: &str, path: &str) -> &'a Value {
    container(set, in_container)["volumeMounts"]
        .as_array()
        .unwrap()
        .iter()
        .find(|m| m["mountPath"] == path)
        .unwrap_or(&Value::Null)
}

fn pod_volume<'a>(set: &'a Value, name: &str) -> &'a Value {
    set["spec"]["template"]["spec"]["volumes"]
        .as_array()
        .unwrap()
        .iter()
        .find(|v| v["name"] == name)
        .unwrap_or(&Value::Null)
}

/// Returns the plugin output for a one-node chain. The callback `more` can modify the output of the plugin `net`.
fn one(more: impl FnOnce(&mut Part)) -> Vec<Part> {
    let mut all = parts(1);
    let net = all.iter_mut().find(|p| p.owner.role == "net").unwrap();
    more(net);
    all
}

fn with_kept(layout: &mut ChainLayout, role: &str, subject: &str, name: &str, place: KeptPlace) {
    layout
        .kept
        .insert(ItemAddress::new(subject, role, role, name), place);
}

fn vault(key: &str) -> KeptPlace {
    KeptPlace::Vault {
        secret: "chain-c-node-0-v1".to_owned(),
        key: key.to_owned(),
    }
}

fn parts_clone(parts: &[Part]) -> Vec<Part> {
    parts
        .iter()
        .map(|p| Part {
            owner: p.owner.clone(),
            subject: p.subject.clone(),
            rendered: p.rendered.clone(),
        })
        .collect()
}
