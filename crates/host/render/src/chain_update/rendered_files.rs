//! The configuration files of each subject, for `--output-dir`.

use crate::run::Outcome;
use chain_operate::run_state::address_of;
use chain_runtime::contract::{Content, File, Ref, Source};
use std::collections::HashMap;

/// Returns the rendered files of each subject.
///
/// A node's pod may also mount public files of other subjects, such as the chain's genesis file. These files are added to the node's list
/// as references. The node's output folder then contains every file that its services read.
pub fn rendered_files(outcome: &Outcome) -> Vec<(String, Vec<File>)> {
    let mut public: HashMap<(&str, &str, &str, &str), &File> = HashMap::new();
    for part in &outcome.parts {
        let Some(service) = outcome.services.get(part.service) else {
            continue;
        };
        for file in part.rendered.files.iter().filter(|file| !file.secret) {
            let (role, instance) = (service.role.as_str(), service.instance.as_str());
            public.insert((&part.subject, role, instance, &file.name), file);
        }
    }
    let mounted = |from: &Ref| -> Option<File> {
        let address = address_of(from);
        let key = (
            &*address.subject,
            &*address.role,
            &*address.instance,
            &*address.name,
        );
        let reference = Content::Kept(from.clone());
        let (content, mode) = match public.get(&key) {
            Some(file) if matches!(file.content, Content::Bytes(_)) => (reference, file.mode),
            Some(file) => (file.content.clone(), file.mode),
            None if outcome.configured.contains_key(&address) => (reference, 0o644),
            None => return None,
        };
        Some(File {
            name: from.name.clone(),
            content,
            mode,
            secret: false,
        })
    };
    let by_subject = outcome.parts.iter().map(|part| {
        let mut files = part.rendered.files.clone();
        for binding in &part.rendered.bindings {
            match &binding.source {
                Source::File(from) if from.subject != part.subject => files.extend(mounted(from)),
                _ => {}
            }
        }
        (part.subject.clone(), files)
    });
    by_subject.collect()
}
