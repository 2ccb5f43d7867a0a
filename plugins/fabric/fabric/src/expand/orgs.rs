//! Expands organizations into their nodes, users and servers.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{CHAIN, Network, extra, kind, port, role};

use super::new_subjects::{NewSubjects, with_extra};
use crate::exposure::{Exposure, Outside, main_port};
use crate::input::{self, IdentityCount, Node, Several, key};
use crate::names;
use crate::options::{Namespaces, Options};

/// The default number of organizations.
const ORGS: u32 = 2;
/// The default number of peers per organization. With two, one can endorse while the other restarts.
const PEERS: u32 = 2;
/// The default number of users besides the admin.
const USERS: u32 = 1;

/// An organization with all defaults filled in.
#[derive(Debug)]
pub struct Org {
    /// The entry in the user's file.
    pub entry: input::Org,
    /// The JSON pointer to that entry.
    pub path: String,
    /// The Kubernetes namespace.
    pub namespace: String,
    /// Whether the organization has the namespace to itself, which lets its Services use short names.
    pub has_own_namespace: bool,
    /// The MSP ID.
    pub msp_id: String,
    /// The names and settings of the orderers.
    pub orderers: Vec<Node>,
    /// The names and settings of the peers.
    pub peers: Vec<Node>,
    /// The names of the users besides the admin.
    pub users: Vec<String>,
}

impl Org {
    /// Returns the organization's subject ID.
    pub fn id(&self) -> String {
        format!("{}/{}", kind::ORG, self.entry.name)
    }

    /// Whether each of the organization's chaincode servers gets a second pod (a replica).
    /// An organization with only one peer gets no replicas, because the peer is a single point of failure anyway.
    pub fn has_replicas(&self) -> bool {
        self.peers.len() > 1
    }

    /// Returns the Service name for the organization's pod `name`.
    pub fn service(&self, chain: &str, name: &str) -> String {
        if self.has_own_namespace {
            name.to_owned()
        } else {
            self.workload(chain, name)
        }
    }

    /// Returns the workload name for the organization's pod `name`.
    pub fn workload(&self, chain: &str, name: &str) -> String {
        if self.has_own_namespace {
            format!("{chain}-{name}")
        } else {
            format!("{chain}-{name}-{}", self.entry.name)
        }
    }

    /// Returns the domain for the organization's certificates, which is the domain of its host names.
    fn domain(&self) -> String {
        match &self.entry.domain {
            Some(domain) => domain.clone(),
            None if self.has_own_namespace => self.namespace.clone(),
            None => self.entry.name.clone(),
        }
    }
}

/// Returns the IDs of other parties' ordering organizations.
pub fn ordering_elsewhere(spec: &ExpandSpec) -> Vec<String> {
    let orders = |about: &serde_json::Value| about.get("ordering") == Some(&true.into());
    spec.foreign
        .iter()
        .filter(|subject| subject.kind == kind::ORG && orders(&subject.extra))
        .map(|subject| subject.id.clone())
        .collect()
}

/// Reads the organizations of the spec. Adds an ordering organization if neither this party nor another party has one.
pub fn read(
    spec: &ExpandSpec,
    options: &Options,
    existing: &[Subject],
) -> Result<Vec<Org>, Diagnostics> {
    let numbered = |index: u32| input::Org {
        name: format!("org{}", index.saturating_add(1)),
        ..input::Org::default()
    };
    let listed = input::list(spec, key::ORGS, numbered)?;
    let entries = listed.unwrap_or_else(|| (0..ORGS).map(numbered).collect());
    let mut identities = IdentityCount::default();
    let mut orgs = Vec::with_capacity(entries.len().saturating_add(1));
    // If the chain only joins existing channels, it uses the orderers of those channels and needs none of its own.
    let channels =
        input::list(spec, key::CHANNELS, |_| input::Channel::default())?.unwrap_or_default();
    let only_joins = !channels.is_empty()
        && channels.iter().all(|channel| channel.block.is_some())
        && !existing.iter().any(|subject| subject.kind == kind::ORDERER);
    // If this party already runs the default ordering organization, keep it, even if another party also provides orderers.
    // Orderers that were removed have no parent, so the check below ignores them.
    let implicit = Some(format!("{}/{}", kind::ORG, options.orderer_org));
    let is_running = existing
        .iter()
        .any(|subject| subject.kind == kind::ORDERER && subject.parent == implicit)
        && entries.iter().all(|org| org.name != options.orderer_org);
    if !only_joins
        && !entries.iter().any(|org| org.ordering)
        && (is_running || ordering_elsewhere(spec).is_empty())
    {
        let path = "/options/ordererOrg";
        if entries.iter().any(|org| org.name == options.orderer_org) {
            let message = format!(
                "organization {} is the ordering organization, but is listed without `ordering: true`",
                options.orderer_org
            );
            return Err(refuse(key::ORGS, path, message));
        }
        let entry = input::Org {
            name: options.orderer_org.clone(),
            ordering: true,
            ..input::Org::default()
        };
        orgs.push(resolve_org(spec, options, path, entry, &mut identities)?);
    }
    for (index, entry) in entries.into_iter().enumerate() {
        let path = format!("/{}/{index}", key::ORGS);
        orgs.push(resolve_org(spec, options, &path, entry, &mut identities)?);
    }
    let mut tenants: BTreeMap<String, usize> = BTreeMap::new();
    for org in &orgs {
        *tenants.entry(org.namespace.clone()).or_default() += 1;
    }
    for org in &mut orgs {
        org.has_own_namespace = options.namespaces == Namespaces::PerOrg
            && tenants.get(&org.namespace).is_some_and(|count| *count == 1);
    }
    check_distinct(&orgs)?;
    Ok(orgs)
}

fn resolve_org(
    spec: &ExpandSpec,
    options: &Options,
    path: &str,
    entry: input::Org,
    identities: &mut IdentityCount,
) -> Result<Org, Diagnostics> {
    check_name(&entry.name, "organization", &format!("{path}/name"))?;
    let namespace = match (&entry.namespace, options.namespaces) {
        (Some(namespace), _) => namespace.clone(),
        (None, Namespaces::PerOrg) => entry.name.clone(),
        (None, Namespaces::One) => spec.namespace.clone(),
    };
    check_name(&namespace, "namespace", &format!("{path}/namespace"))?;
    let mut orderers = if entry.ordering {
        let all = input::several(spec, key::ORDERERS)?;
        let said = entry.orderers.as_ref().or(all.as_ref());
        identities.add(said, usual_orderers(spec), key::ORDERERS, path)?;
        nodes(said, usual_orderers(spec), "orderer", path)?
    } else {
        if entry.orderers.is_some() {
            let message = format!(
                "organization {} lists `orderers` without `ordering: true`",
                entry.name
            );
            let hint = "add `ordering: true`, or remove `orderers`";
            return Err(refuse_with(key::ORGS, path, message, hint));
        }
        Vec::new()
    };
    // An ordering organization has peers and users only if its own entry sets them.
    let all = input::several(spec, key::PEERS)?.filter(|_| !entry.ordering);
    let usual = if entry.ordering { 0 } else { PEERS };
    let said = entry.peers.as_ref().or(all.as_ref());
    identities.add(said, usual, key::PEERS, path)?;
    let mut peers = nodes(said, usual, "peer", path)?;
    for node in orderers
        .iter_mut()
        .chain(&mut peers)
        .filter(|node| node.host.is_none())
    {
        node.host.clone_from(&entry.host);
    }
    let all = input::several::<input::User>(spec, key::USERS)?
        .filter(|_| !entry.ordering)
        .map(|users| match users {
            Several::Count(count) => Several::Count(count),
            Several::List(users) => {
                Several::List(users.into_iter().map(|user| user.name).collect())
            }
        });
    let usual = if entry.ordering { 0 } else { USERS };
    let numbered = |count: u32| (1..=count).map(|n| format!("User{n}")).collect();
    let listed = entry.users.as_ref().or(all.as_ref());
    identities.add(listed, usual, key::USERS, path)?;
    let users = match listed {
        Some(Several::Count(count)) => numbered(*count),
        Some(Several::List(names)) => names.clone(),
        None => numbered(usual),
    };
    Ok(Org {
        msp_id: entry
            .msp_id
            .clone()
            .unwrap_or_else(|| names::msp_id(&entry.name)),
        namespace,
        path: path.to_owned(),
        has_own_namespace: false,
        orderers,
        peers,
        users,
        entry,
    })
}

/// Returns the default number of orderers: enough to tolerate one failure, if the consensus type allows that.
fn usual_orderers(spec: &ExpandSpec) -> u32 {
    let plugin = spec
        .services
        .iter()
        .find(|service| service.role == role::ORDERER);
    match plugin.map_or("", |service| service.plugin.as_str()) {
        "orderer_bft" => 4,
        "orderer_solo" => 1,
        _ => 3,
    }
}

fn nodes(
    said: Option<&Several<Node>>,
    usual: u32,
    word: &str,
    path: &str,
) -> Result<Vec<Node>, Diagnostics> {
    let numbered = |count: u32| {
        let node = |n| Node {
            name: format!("{word}{n}"),
            ..Node::default()
        };
        (0..count).map(node).collect()
    };
    let nodes: Vec<Node> = match said {
        Some(Several::List(nodes)) => nodes.clone(),
        Some(Several::Count(count)) => numbered(*count),
        None => numbered(usual),
    };
    let mut seen = BTreeSet::new();
    for (index, node) in nodes.iter().enumerate() {
        let path = format!("{path}/{word}s/{index}/name");
        check_name(&node.name, word, &path)?;
        if !seen.insert(&node.name) {
            let message = format!("two {word}s are named {}", node.name);
            return Err(refuse(word, &path, message));
        }
    }
    Ok(nodes)
}

fn check_name(name: &str, what: &str, path: &str) -> Result<(), Diagnostics> {
    let Some(why) = names::dns_label_error(name) else {
        return Ok(());
    };
    let message = format!("{what} {name:?}: {why}");
    let near = names::as_label(name);
    if near.is_empty() {
        return Err(refuse("name", path, message));
    }
    let hint = format!(
        "use a DNS label such as `{near}`, because the name is used for a Service or a namespace; `mspId` sets the name in channels"
    );
    Err(refuse_with("name", path, message, hint))
}

fn check_distinct(orgs: &[Org]) -> Result<(), Diagnostics> {
    let mut names = BTreeSet::new();
    let mut ids: BTreeMap<&str, &str> = BTreeMap::new();
    for org in orgs {
        let name = org.entry.name.as_str();
        if !names.insert(name) {
            let message = format!("two organizations are named {name}");
            return Err(refuse(key::ORGS, "/orgs", message));
        }
        if let Some(why) = names::not_an_msp_id(&org.msp_id) {
            let message = format!(
                "organization {name}: invalid MSP ID {:?}: {why}",
                org.msp_id
            );
            let hint = "use an ID such as `Org1MSP`; channels and policies refer to it";
            return Err(refuse_with("mspId", "/orgs", message, hint));
        }
        if let Some(other) = ids.insert(&org.msp_id, name) {
            let message = format!(
                "organizations {other} and {name} have the same MSP ID, {}",
                org.msp_id
            );
            let hint = "set a different `mspId` for one of them; channels identify organizations by MSP ID";
            return Err(refuse_with("mspId", "/orgs", message, hint));
        }
    }
    Ok(())
}

/// Returns the subjects of an organization: the organization itself, its orderers, peers and users, and its supporting pods.
pub fn subjects(
    new_subjects: &mut NewSubjects<'_>,
    org: &Org,
) -> Result<Vec<Subject>, Diagnostics> {
    let (name, parent) = (org.entry.name.as_str(), org.id());
    let about = extra::Org {
        msp_id: org.msp_id.clone(),
        domain: org.domain(),
        host: org.entry.host.clone(),
        ordering: org.entry.ordering,
        application: !org.peers.is_empty(),
        node_ous: org.entry.node_ous.unwrap_or(true),
        country: org.entry.country.clone().unwrap_or_default(),
        province: org.entry.province.clone().unwrap_or_default(),
        locality: org.entry.locality.clone().unwrap_or_default(),
    };
    let mut all = vec![with_extra(
        new_subjects.subject(kind::ORG, name, Some(CHAIN), &org.namespace),
        &about,
    )];
    for (of_kind, nodes) in [(kind::ORDERER, &org.orderers), (kind::PEER, &org.peers)] {
        let chosen = nodes.iter().any(|node| node.anchor);
        for (index, node) in nodes.iter().enumerate() {
            let anchor = of_kind == kind::PEER && (node.anchor || (!chosen && index == 0));
            all.push(pod(new_subjects, org, of_kind, node, anchor)?);
        }
    }
    if org.entry.host.is_some() {
        let mut addresses = all
            .iter()
            .filter_map(|node| Network::outside(node, main_port(&node.kind)?));
        let mut seen = BTreeSet::new();
        if let Some((host, port)) = addresses.find(|address| !seen.insert(address.clone())) {
            let message =
                format!("two nodes of organization {name} have the address {host}:{port}");
            let hint =
                "give each node its own `host`, or use NodePorts and a `host` without a port";
            return Err(refuse_with(
                "host",
                &format!("{}/host", org.path),
                message,
                hint,
            ));
        }
    }
    let mut users = vec![("Admin", "admin")];
    users.extend(org.users.iter().map(|user| (user.as_str(), "client")));
    for admin in &org.entry.admins {
        if !about.node_ous {
            return Err(refuse(
                "admins",
                "/orgs",
                format!("organization {name} needs node OUs for a second administrator"),
            ));
        }
        if users.iter().any(|(user, _)| user == admin) {
            return Err(refuse(
                "admins",
                "/orgs",
                format!("{admin} of {name} is listed twice"),
            ));
        }
        users.push((admin, "admin"));
    }
    for (user, as_role) in users {
        let id = format!("{}/{user}@{name}", kind::USER);
        if let Some(why) = names::not_a_user(user).filter(|_| new_subjects.is_new(&id)) {
            let message = format!("user {user:?} of {name}: {why}");
            return Err(refuse("users", "/orgs", message));
        }
        let subject = new_subjects.subject(
            kind::USER,
            &format!("{user}@{name}"),
            Some(&parent),
            &org.namespace,
        );
        let about = extra::User {
            role: as_role.to_owned(),
        };
        all.push(with_extra(subject, &about));
    }
    let filled = |role: &str| {
        new_subjects
            .spec
            .services
            .iter()
            .any(|service| service.role == role)
    };
    let docker = new_subjects.spec.services.iter().any(|service| {
        service.role == role::CHAINCODE
            && service
                .ports
                .iter()
                .any(|listener| listener.name == port::DOCKER)
    });
    let mut serving = Vec::new();
    if filled(role::CA) {
        serving.push(kind::CA);
    }
    if filled(role::CLI) {
        serving.push(kind::CLI);
    }
    if docker && !org.peers.is_empty() {
        serving.push(kind::DOCKER);
    }
    for of_kind in serving {
        let node = Node {
            name: of_kind.to_owned(),
            ..Node::default()
        };
        all.push(pod(new_subjects, org, of_kind, &node, false)?);
    }
    Ok(all)
}

/// Creates the subject for one of an organization's pods, including the names for its certificates.
fn pod(
    new_subjects: &mut NewSubjects<'_>,
    org: &Org,
    of_kind: &str,
    node: &Node,
    anchor: bool,
) -> Result<Subject, Diagnostics> {
    let chain = new_subjects.spec.chain.clone();
    let service = org.service(&chain, &node.name);
    let workload = org.workload(&chain, &node.name);
    let (part, path) = match of_kind {
        kind::ORDERER | kind::PEER => {
            let path = format!("{}/{of_kind}s", org.path);
            ((of_kind, node.name.as_str()), path)
        }
        _ if org.has_own_namespace => ((CHAIN, chain.as_str()), "/chain".to_owned()),
        _ => (("organization", org.entry.name.as_str()), org.path.clone()),
    };
    crate::names::check_workload(&workload, part, &path)?;
    let full = format!("{}.{}", node.name, org.entry.name);
    let is_new = new_subjects.is_new(&format!("{of_kind}/{full}"));
    if let Some(host) = node.host.as_deref().filter(|_| is_new)
        && let Some(why) = names::not_an_address(host)
    {
        let message = format!("host {host:?} of {full}: {why}");
        return Err(refuse("host", "/orgs", message));
    }
    // Make the admin user the parent of the CLI pod.
    // A pod can mount only the keys of its ancestors, so this pod gets no other user's key.
    let parent = match of_kind {
        kind::CLI => format!("{}/Admin@{}", kind::USER, org.entry.name),
        _ => org.id(),
    };
    let subject = new_subjects.subject(of_kind, &full, Some(&parent), &org.namespace);
    let host = format!("{service}.{}", org.namespace);
    let mut sans = vec![
        service.clone(),
        format!("{host}.svc"),
        format!("{host}.svc.cluster.local"),
        "localhost".to_owned(),
        "127.0.0.1".to_owned(),
    ];
    let options = Options::of(&new_subjects.spec.options)?;
    let outside = match &node.host {
        Some(host) => Some(address(new_subjects, &options, host, &subject, is_new)?),
        None => None,
    };
    let bare = |host: &str| {
        host.trim_matches(|c: char| matches!(c, '[' | ']'))
            .to_owned()
    };
    sans.extend(outside.as_ref().map(|external| bare(&external.host)));
    sans.extend(node.sans.iter().cloned());
    let mut optional_sans = Vec::new();
    if of_kind == kind::PEER {
        let list = if options.peer_service {
            &mut sans
        } else {
            &mut optional_sans
        };
        list.extend(names::peer_service_hosts(
            &chain,
            &org.entry.name,
            &org.namespace,
        ));
    }
    let about = extra::Node {
        host,
        sans,
        optional_sans,
        anchor,
    };
    Ok(with_extra(
        new_subjects.pod(subject, &workload, &service, outside.as_ref()),
        &about,
    ))
}

/// Returns a node's external address.
/// If no external port can be derived from the `expose` settings, an existing node uses its pod's port.
fn address(
    new_subjects: &NewSubjects<'_>,
    options: &Options,
    host: &str,
    node: &Subject,
    is_new: bool,
) -> Result<Outside, Diagnostics> {
    let exposure = Exposure::of(&new_subjects.spec.expose, options)?;
    let of = (node.kind.as_str(), node.ordinal);
    match exposure.address(host, of) {
        Err(_) if !is_new => Exposure::default().address(host, of),
        found => found,
    }
}
