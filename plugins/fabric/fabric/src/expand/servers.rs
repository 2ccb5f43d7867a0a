//! The chaincode servers of an organization: one for the package in the spec, and one for each earlier package that peers may
//! still call.
//!
//! A server answers only for its own package ID.
//! If a peer calls one package but reaches the server of another package, the call hangs for five minutes.
//! During that time, the peer commits no blocks.
//! A new package therefore gets a Service name that no running server uses: `basic`, then `basic--b`, then `basic--c`.
//! A name can be reused after its server is removed.

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::fault::refuse_with;
use fabric_service::{extra, kind, port};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::new_subjects::{NewSubjects, with_extra};
use super::orgs::Org;
use crate::config::revoked::PackageRoots;
use crate::names;

/// The servers that a chaincode needs.
pub struct Servers<'a> {
    /// The chaincode's subject ID.
    pub chaincode_id: &'a str,
    /// The chaincode as the spec describes it.
    pub chaincode: &'a extra::Chaincode,
    /// The channel's name, if it is part of the chaincode's id.
    pub channel: Option<&'a str>,
    /// The default port of a server.
    pub port: u16,
    /// Whether the servers of earlier chaincode packages keep running after an upgrade. If so, they run until an operation confirms that
    /// peers no longer call them.
    pub keeps_earlier: bool,
    /// The chaincode's place in the user's file.
    pub path: &'a str,
}

/// Returns a short hash of the given settings. The hash is stored in the `digest` field of a subject's `extra` data.
pub fn digest(settings: &Value) -> String {
    let hash = Sha256::digest(settings.to_string());
    let digits = hash.iter().take(8).map(|byte| format!("{byte:02x}"));
    digits.collect::<Vec<_>>().concat()
}

/// The label of a chaincode's package. It contains a hash of the source, so each edit makes a new package.
fn package_label(chaincode: &extra::Chaincode) -> String {
    let (name, version) = (&chaincode.name, &chaincode.version);
    match &chaincode.source {
        Some(source) => format!("{name}_{version}_{}", digest(&json!(source))),
        None => format!("{name}_{version}"),
    }
}

fn subject_name(label: &str, org: &Org) -> String {
    format!("{label}.{}", org.entry.name)
}

/// Returns the base name of a chaincode's servers if several channels use the same chaincode name. An example is `basic--on-trade`.
/// If the result is not a DNS label of at most `limit` characters, it is shortened and ends with a hash.
fn slot_on_channel(name: &str, channel: &str, limit: usize) -> String {
    const HASH_DIGITS: usize = 6;
    let full = format!("{name}--on-{channel}");
    if full.len() <= limit && !full.contains('.') && !full.ends_with('-') {
        return full;
    }
    let mut hash = digest(&json!(full));
    hash.truncate(HASH_DIGITS);
    let mut stem = full.replace('.', "-");
    stem.truncate(limit.saturating_sub(HASH_DIGITS + 1).max(1));
    format!("{stem}-{hash}")
}

impl Servers<'_> {
    /// Returns an organization's server for the current package, followed by the servers of earlier packages that peers may still call.
    pub fn of_org(
        &self,
        new_subjects: &mut NewSubjects<'_>,
        org: &Org,
    ) -> Result<Vec<Subject>, Diagnostics> {
        let chaincode = self.chaincode;
        let label = package_label(chaincode);
        let indexes = chaincode.packaged_indexes();
        let mut package = vec![json!(label), json!(indexes), json!(chaincode.tls)];
        package.extend(chaincode.port.map(Value::from));
        let roots: PackageRoots = new_subjects.recorded(&org.id()).unwrap_or_default();
        package.extend(
            roots
                .current
                .clone()
                .filter(|_| chaincode.tls)
                .map(Value::from),
        );
        let digest = digest(&json!(package));
        let id_of = |slot: &str| format!("{}/{}", kind::SERVER, subject_name(slot, org));
        let (mut current, mut earlier, mut free) = (None, Vec::new(), None);
        for slot in self.slots(&new_subjects.spec.chain, org) {
            let recorded = new_subjects.recorded::<extra::Server>(&id_of(&slot));
            match recorded.filter(|server| !server.digest.is_empty()) {
                Some(server) if server.chaincode != self.chaincode_id => {}
                Some(server) if server.digest == digest => current = Some(slot),
                Some(server) => earlier.push((slot, server)),
                None => free = free.or(Some(slot)),
            }
        }
        let Some(slot) = current.or(free) else {
            let message = format!(
                "chaincode {} has {} servers for versions that were never fully deployed",
                chaincode.name,
                earlier.len()
            );
            let hint = "deploy one of these versions first, such as the last working one with `kubectl chain rollback`";
            return Err(refuse_with("chaincode", self.path, message, hint));
        };
        let service = org.service(&new_subjects.spec.chain, &slot);
        let server = extra::Server {
            chaincode: self.chaincode_id.to_owned(),
            image: chaincode.image.clone(),
            source: chaincode.source.clone(),
            label,
            // The address has no namespace, so each peer finds the server of its own organization.
            address: format!("{service}:{}", chaincode.port.unwrap_or(self.port)),
            indexes,
            tls: chaincode.tls,
            tls_root: roots
                .current
                .or(roots.first.clone())
                .filter(|_| chaincode.tls),
            env: chaincode.env.clone(),
            secret_env: chaincode.secret_env.clone(),
            resources: chaincode.resources.clone(),
            port: chaincode.port,
            command: chaincode.command.clone(),
            digest,
            draining: false,
        };
        let mut subjects = self.subjects(new_subjects, org, &slot, server)?;
        for (slot, mut server) in earlier.into_iter().filter(|_| self.keeps_earlier) {
            server.draining = true;
            // If the old server uses a Secret that the spec no longer names, give it the new secret variables.
            // The host lets a pod read only the Secrets that the current spec names.
            let is_named = |old: &extra::SecretKey| {
                chaincode
                    .secret_env
                    .values()
                    .any(|new| new.name == old.name)
            };
            if !server.secret_env.values().all(is_named) {
                server.secret_env.clone_from(&chaincode.secret_env);
            }
            server.tls_root = server
                .tls_root
                .or(roots.first.clone())
                .filter(|_| server.tls);
            subjects.extend(self.subjects(new_subjects, org, &slot, server)?);
        }
        Ok(subjects)
    }

    /// Returns the possible names for the chaincode's servers. They cannot clash with another chaincode, because Fabric does not allow
    /// `--` in chaincode names.
    fn slots(&self, chain: &str, org: &Org) -> Vec<String> {
        let mut first = self.chaincode.name.to_ascii_lowercase().replace('_', "-");
        if let Some(channel) = self.channel {
            let used = org.workload(chain, "--b").len();
            first = slot_on_channel(
                &first,
                channel,
                names::MAX_STATEFULSET_NAME.saturating_sub(used),
            );
        }
        let workload = org.workload(chain, &format!("{first}--b"));
        let excess = workload.len().saturating_sub(names::MAX_STATEFULSET_NAME);
        let stem: String = first
            .chars()
            .take(first.len().saturating_sub(excess))
            .collect();
        let later = ('b'..='z').map(|letter| format!("{stem}--{letter}"));
        std::iter::once(first).chain(later).collect()
    }

    /// Returns a server. If the organization has several peers, also returns a replica behind the same Service.
    fn subjects(
        &self,
        new_subjects: &mut NewSubjects<'_>,
        org: &Org,
        slot: &str,
        mut server: extra::Server,
    ) -> Result<Vec<Subject>, Diagnostics> {
        let (chain, name) = (&new_subjects.spec.chain, &self.chaincode.name);
        let (service, workload) = (org.service(chain, slot), org.workload(chain, slot));
        let path = format!("{}/name", self.path);
        names::check_workload(&workload, ("chaincode", name), &path)?;
        if let Some(why) = names::dns_label_error(&service) {
            let message = format!("chaincode {name}: invalid Service name {service:?}: {why}");
            let hint = "use a name that starts with a letter, or use `--namespaces one`, which prefixes it with the chain name";
            return Err(refuse_with("chaincode", &path, message, hint));
        }
        let subject = new_subjects.subject(
            kind::SERVER,
            &subject_name(slot, org),
            Some(&org.id()),
            &org.namespace,
        );
        let mut subject = new_subjects.pod(subject, &workload, &service, None);
        for endpoint in subject
            .endpoints
            .iter_mut()
            .filter(|endpoint| endpoint.port == port::CHAINCODE)
        {
            endpoint.number = server.port.unwrap_or(self.port);
        }
        let subject = with_extra(subject, &server);
        if !org.has_replicas() {
            return Ok(vec![subject]);
        }
        let room = names::MAX_STATEFULSET_NAME
            .saturating_sub(workload.len())
            .min(names::MAX_LABEL_VALUE.saturating_sub(subject.name.len()));
        let slot = names::shortened(&format!("{slot}--2"), slot.len() + room);
        let replica = new_subjects.subject(
            kind::SERVER,
            &subject_name(&slot, org),
            Some(&subject.id),
            &org.namespace,
        );
        let mut replica = new_subjects.pod(replica, &org.workload(chain, &slot), &service, None);
        replica.endpoints.clone_from(&subject.endpoints);
        // Clear the digest, so that the host does not store the replica's settings. They are always copied from the main server.
        server.digest.clear();
        Ok(vec![subject, with_extra(replica, &server)])
    }
}
