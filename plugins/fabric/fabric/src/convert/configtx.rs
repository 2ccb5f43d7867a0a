//! Reads the organizations and profiles in `configtx.yaml`, from which configtxgen creates blocks and transactions.
//!
//! A profile with `Orderer` describes the genesis block of a channel, or of a system channel if it has `Consortiums`. A profile with
//! only `Application` describes a Fabric 1.4 channel creation transaction. The chain uses the consensus type of the first profile that
//! specifies one. Each compatible profile with `Application` becomes a channel.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use fabric_channel::model;
use fabric_service::Release;
use serde_json::json;

use super::capabilities::{self, Group, line};
use super::crypto::{CryptoOrg, in_ascii};
use super::label::{distinct, label, plain};
use super::notes::{MOST, Notes};
use super::ordering::{self, Consensus, Ordering};
use super::place::Place;
use super::policies;
use crate::names;
use crate::remarks::{self, LATER_RELEASE_REASON};

/// An organization in `configtx.yaml`.
#[derive(Debug)]
pub struct TxOrg<'a> {
    /// The location in the file.
    pub place: Place<'a>,
    /// The MSP ID.
    pub id: &'a str,
    /// The index of this organization in the list that was read from `crypto-config.yaml`.
    pub crypto: Option<usize>,
    /// The domain in the organization's MSP path.
    pub domain: Option<&'a str>,
    /// Whether the MSP path is under `ordererOrganizations`.
    pub of_orderers: bool,
    /// Whether a converted profile lists the organization as an ordering organization.
    pub orders: bool,
    /// Whether a converted profile lists the organization as a peer organization.
    pub has_peers: bool,
    /// The host, port and file location of each anchor peer.
    pub anchors: Vec<(&'a str, Option<u64>, Place<'a>)>,
    /// The orderer endpoints, with their file locations.
    pub endpoints: Vec<(&'a str, Place<'a>)>,
}

/// A channel derived from a profile.
#[derive(Debug)]
pub struct TxChannel<'a> {
    /// The channel name.
    pub name: String,
    /// The MSP IDs of the member organizations.
    pub orgs: Vec<&'a str>,
    /// The policies that differ from the defaults.
    pub policies: BTreeMap<&'a str, &'a str>,
    /// The location of the profile in the file.
    pub place: Place<'a>,
}

/// The parsed contents of `configtx.yaml`.
#[derive(Debug, Default)]
pub struct Configtx<'a> {
    /// The release, if the file determines it.
    pub release: Option<Release>,
    /// The organizations that are converted. Each is either used by a profile, or also defined in `crypto-config.yaml`.
    pub orgs: Vec<TxOrg<'a>>,
    /// The consensus type and its settings.
    pub ordering: Option<Ordering<'a>>,
    /// The consortium name, if the release uses consortiums.
    pub consortium: Option<&'a str>,
    /// The channels derived from the profiles.
    pub channels: Vec<TxChannel<'a>>,
}

/// Reads `configtx.yaml`, and matches its organizations with those in cryptogen's file.
pub fn read<'a>(
    root: &Place<'a>,
    crypto: &[CryptoOrg<'_>],
    notes: &mut Notes,
) -> Result<Configtx<'a>, Diagnostics> {
    let mut reader = Reader {
        crypto,
        made: Configtx::default(),
        release: Release::V2_5,
    };
    reader.profiles(root, notes)?;
    reader.read_unused_orgs(root, notes)?;
    reader.separate_shared_msps();
    Ok(reader.made)
}

struct Reader<'a, 'c> {
    crypto: &'c [CryptoOrg<'c>],
    made: Configtx<'a>,
    release: Release,
}

impl<'a> Reader<'a, '_> {
    fn profiles(&mut self, root: &Place<'a>, notes: &mut Notes) -> Result<(), Diagnostics> {
        let Some(all) = notes.map(root, "Profiles")? else {
            return Ok(());
        };
        let mut profiles = Vec::new();
        if all.node.entries().len() > MOST {
            let message = format!("expected at most {MOST} profiles");
            return Err(notes.refuse(&all, &message, ""));
        }
        for (name, place) in all.entries() {
            notes.mark(&place);
            if !place.node.is_null() {
                notes.is_map(&place)?;
                profiles.push((name, place));
            }
        }
        let first = profiles
            .iter()
            .find_map(|(name, place)| Some((*name, place.get("Orderer")?)));
        let consensus = match &first {
            Some((_, orderer)) => Some(Consensus::of(orderer, notes)?),
            None => None,
        };
        let mut taken = Vec::new();
        let mut system = None;
        for (name, place) in profiles {
            let orderer = place.get("Orderer");
            if let (Some(orderer), Some((first, _)), Some(consensus)) =
                (&orderer, &first, consensus)
            {
                let other = Consensus::of(orderer, notes)? != consensus;
                let genesis = place.get("Application").is_none();
                if other || (genesis && system.is_some()) {
                    let reason = format!(
                        "skipped: a chain has one ordering service, which is taken from profile {first}"
                    );
                    let hint = format!(
                        "to use {name} instead, remove {first} from the file and convert it again"
                    );
                    notes.ignore(&place, &reason, &hint);
                    continue;
                }
                if genesis {
                    system = Some(name);
                }
            }
            taken.push((name, place));
        }
        self.release(&taken, consensus, notes);
        if let (Some((name, orderer)), Some(consensus)) = (first, consensus) {
            self.ordering(name, &orderer, consensus, notes)?;
        }
        let mut names = std::collections::BTreeSet::new();
        for (name, place) in &taken {
            self.profile(name, place, &mut names, notes)?;
        }
        Ok(())
    }

    /// Selects the oldest release that supports everything the profiles require.
    fn release(
        &mut self,
        taken: &[(&str, Place<'a>)],
        consensus: Option<Consensus>,
        notes: &mut Notes,
    ) {
        let mut found = None;
        for (_, profile) in taken {
            let sections = [
                Some(profile.clone()),
                profile.get("Orderer"),
                profile.get("Application"),
            ];
            for section in sections.into_iter().flatten() {
                found = found.max(capabilities::release(&section));
            }
        }
        let release = match (found, consensus) {
            (_, Some(Consensus::Bft)) => Release::V3_1,
            (Some(found), _) => found,
            (None, Some(Consensus::Solo | Consensus::Kafka)) => Release::V1_4,
            (None, None) if taken.is_empty() => return,
            (None, _) => Release::V2_5,
        };
        if found.is_none() {
            notes.inform_about_all(&format!(
                "configtx.yaml requires no capability; using release {}",
                release.name()
            ));
        }
        self.release = release;
        self.made.release = Some(release);
    }

    fn ordering(
        &mut self,
        name: &str,
        orderer: &Place<'a>,
        consensus: Consensus,
        notes: &mut Notes,
    ) -> Result<(), Diagnostics> {
        notes.is_map(orderer)?;
        let read = ordering::read(orderer, consensus, self.release, notes)?;
        if read.consenters.is_empty() && matches!(consensus, Consensus::Raft | Consensus::Bft) {
            let reason =
                format!("profile {name} lists no consenters, so every orderer becomes a consenter");
            notes.inform(orderer, &reason);
        }
        self.made.ordering = Some(read);
        Ok(())
    }

    fn profile(
        &mut self,
        name: &str,
        place: &Place<'a>,
        taken: &mut std::collections::BTreeSet<String>,
        notes: &mut Notes,
    ) -> Result<(), Diagnostics> {
        policies::compare(place, &model::channel_policies(), notes)?;
        capabilities::compare(place, Group::Channel, self.release, notes)?;
        if let Some(orderer) = notes.map(place, "Orderer")? {
            policies::compare(&orderer, &model::orderer_policies(), notes)?;
            capabilities::compare(&orderer, Group::Orderer, self.release, notes)?;
            for item in notes.list(&orderer, "Organizations")? {
                let at = self.org(&item, true, notes)?;
                if let Some(org) = self.made.orgs.get_mut(at) {
                    org.orders = true;
                }
            }
            self.compare_ordering(name, &orderer, notes)?;
        }
        if let Some((consortium, at)) = notes.text(place, "Consortium")? {
            self.consortium(consortium, &at, notes);
        }
        if let Some(all) = notes.map(place, "Consortiums")? {
            if self.release != Release::V1_4 {
                let reason = format!(
                    "release {} has no system channel; channels are created without one, and profiles define their members",
                    self.release.name()
                );
                notes.inform(&all, &reason);
            }
            for (name, consortium) in all.entries() {
                notes.mark(&consortium);
                if consortium.node.is_null() {
                    continue;
                }
                notes.is_map(&consortium)?;
                self.consortium(name, &consortium, notes);
                for item in notes.list(&consortium, "Organizations")? {
                    let at = self.org(&item, false, notes)?;
                    if let Some(org) = self.made.orgs.get_mut(at) {
                        org.has_peers = true;
                    }
                }
            }
        }
        let Some(application) = notes.map(place, "Application")? else {
            return Ok(());
        };
        self.channel(name, place, &application, taken, notes)
    }

    /// Warns if a later profile has other orderer settings than the first one.
    fn compare_ordering(
        &mut self,
        name: &str,
        orderer: &Place<'a>,
        notes: &mut Notes,
    ) -> Result<(), Diagnostics> {
        let Some(first) = self.made.ordering.take() else {
            return Ok(());
        };
        let consensus = Consensus::of(orderer, notes)?;
        let this = ordering::read(orderer, consensus, self.release, notes)?;
        if this.options != first.options || this.service != first.service {
            let reason = format!(
                "profile {name} has different orderer settings than the first profile; all channels use the settings of the first profile"
            );
            notes.warn(orderer, &reason, "");
        }
        self.made.ordering = Some(first);
        Ok(())
    }

    fn consortium(&mut self, name: &'a str, at: &Place<'_>, notes: &mut Notes) {
        if self.release != Release::V1_4 {
            return;
        }
        match self.made.consortium {
            Some(first) if first != name => {
                let reason = format!(
                    "only one consortium is supported; all organizations with peers join {first}"
                );
                notes.warn(at, &reason, "");
            }
            _ => self.made.consortium = Some(name),
        }
    }

    fn channel(
        &mut self,
        name: &str,
        place: &Place<'a>,
        application: &Place<'a>,
        taken: &mut std::collections::BTreeSet<String>,
        notes: &mut Notes,
    ) -> Result<(), Diagnostics> {
        capabilities::compare(application, Group::Application, self.release, notes)?;
        policies::access(application, notes)?;
        if let Some(resources) = notes.take(application, "Resources") {
            notes.ignore(
                &resources,
                "ignored: no supported release reads this key",
                "",
            );
        }
        let mut orgs: Vec<&'a str> = Vec::new();
        for item in notes.list(application, "Organizations")? {
            let at = self.org(&item, false, notes)?;
            if let Some(org) = self.made.orgs.get_mut(at) {
                org.has_peers = true;
                if !orgs.contains(&org.id) {
                    orgs.push(org.id);
                }
            }
        }
        let usual = model::application_policies(line(self.release));
        let mut policies = policies::unusual(application, &usual, notes)?;
        policies.retain(|(_, rule, place)| {
            let later = remarks::needs_later_release(self.release, rule);
            if later {
                notes.ignore(place, &format!("ignored: {LATER_RELEASE_REASON}"), "");
            }
            !later
        });
        let channel = label(name, "channel");
        let channel = distinct(taken, &[channel]);
        debug_assert!(names::not_a_channel(&channel).is_none());
        let message = format!(
            "the files contain no channel name, so the channel is named `{channel}` after its profile; set the name that \
             you passed to -channelID under `channels`"
        );
        notes.inform(place, &message);
        self.made.channels.push(TxChannel {
            name: channel,
            orgs,
            policies: policies
                .into_iter()
                .map(|(name, rule, _)| (name, rule))
                .collect(),
            place: place.clone(),
        });
        Ok(())
    }

    /// Returns the default policies that this stack gives an organization.
    fn usual(&self, org: &TxOrg<'_>, ordering: bool) -> model::Policies {
        let crypto = org.crypto.and_then(|at| self.crypto.get(at));
        let node_ous = crypto.is_none_or(|matched| matched.node_ous);
        policies::of_org(org.id, node_ous, ordering, line(self.release))
    }

    /// Reads an ordering or peer organization of a profile, and returns its index in `made.orgs`.
    fn org(
        &mut self,
        place: &Place<'a>,
        ordering: bool,
        notes: &mut Notes,
    ) -> Result<usize, Diagnostics> {
        let read = self.read_org(place, ordering, notes)?;
        policies::compare(place, &self.usual(&read, ordering), notes)?;
        Ok(self.register(read))
    }

    fn register(&mut self, read: TxOrg<'a>) -> usize {
        let known = self.made.orgs.iter().position(|org| org.id == read.id);
        known.unwrap_or_else(|| {
            self.made.orgs.push(read);
            self.made.orgs.len().saturating_sub(1)
        })
    }

    fn read_org(
        &self,
        place: &Place<'a>,
        ordering: bool,
        notes: &mut Notes,
    ) -> Result<TxOrg<'a>, Diagnostics> {
        notes.is_map(place)?;
        let name = notes.text(place, "Name")?;
        let id = notes.text(place, "ID")?;
        let Some((id, _)) = id.or_else(|| name.clone()) else {
            return Err(notes.refuse(place, "the organization has no ID", ""));
        };
        if let Some((name, at)) = &name
            && *name != id
        {
            let reason = format!("ignored: the organization is named {id} in channels");
            notes.ignore(at, &reason, "");
        }
        if let Some((kind, at)) = notes.text(place, "MSPType")?
            && !kind.eq_ignore_ascii_case("bccsp")
        {
            let hint = "remove the organization from the file";
            return Err(notes.refuse(&at, "only MSPs of type bccsp are supported", hint));
        }
        if let Some(at) = notes.take(place, "AdminPrincipal") {
            let reason = "ignored: policies define the administrators";
            notes.ignore(&at, reason, "");
        }
        if let Some(at) = notes.take(place, "SkipAsForeign") {
            let reason =
                "ignored: add the organizations of other parties with `kubectl chain join`";
            notes.ignore(&at, reason, "");
        }
        let path = notes.text(place, "MSPDir")?.map(|(path, _)| path);
        let tree = path.and_then(of_tree);
        let mut anchors = Vec::new();
        for anchor in notes.list(place, "AnchorPeers")? {
            notes.is_map(&anchor)?;
            let port = notes.number(&anchor, "Port", u64::from(u16::MAX))?;
            match notes.text(&anchor, "Host")? {
                Some((host, _)) => anchors.push((host, port.map(|(port, _)| port), anchor)),
                None => return Err(notes.refuse(&anchor, "the anchor peer has no Host", "")),
            }
        }
        Ok(TxOrg {
            crypto: self.matching_crypto_org(
                &[Some(id), name.map(|(name, _)| name)],
                path,
                ordering,
            ),
            domain: tree.map(|(domain, _)| domain),
            of_orderers: tree.is_some_and(|(_, ordering)| ordering),
            orders: false,
            has_peers: false,
            anchors,
            endpoints: notes.words(place, "OrdererEndpoints")?,
            place: place.clone(),
            id,
        })
    }

    /// Returns the index of the same organization in `crypto-config.yaml`. Matches by MSP path if the path has cryptogen's layout.
    /// If it does not, matches by name, and then by folder name.
    /// If two organizations match, `ordering` decides whether the ordering organization or the peer organization is preferred.
    fn matching_crypto_org(
        &self,
        names: &[Option<&str>],
        path: Option<&str>,
        ordering: bool,
    ) -> Option<usize> {
        let find = |fits: &dyn Fn(&CryptoOrg<'_>) -> bool| {
            let all = || self.crypto.iter().enumerate().filter(|(_, org)| fits(org));
            let same = all().find(|(_, org)| org.ordering == ordering);
            same.or_else(|| all().next()).map(|(at, _)| at)
        };
        if let Some((domain, ordering)) = path.and_then(of_tree) {
            let domain = in_ascii(domain);
            return find(&|org| org.domain == domain && org.ordering == ordering);
        }
        let said: Vec<String> = names.iter().flatten().map(|name| plain(name)).collect();
        let folders = || path.into_iter().flat_map(|path| path.split('/'));
        find(&|org| {
            let own = plain(&org.name);
            said.contains(&own)
                || (org.ordering && said.contains(&format!("{own}orderer")))
                || (org.ordering && said.contains(&format!("orderer{own}")))
        })
        .or_else(|| {
            find(&|org| {
                let own = plain(&org.name);
                let mut parts = folders().filter(|folder| !folder.is_empty());
                parts.any(|folder| plain(folder) == own || in_ascii(folder) == org.domain)
            })
        })
    }

    /// Handles two organizations that share an MSP path, and therefore match the same entry in `crypto-config.yaml`.
    /// The first organization keeps the match.
    /// The second is matched to the entry's [`counterpart`] if that is free, or is left unmatched.
    fn separate_shared_msps(&mut self) {
        let mut taken = std::collections::BTreeSet::new();
        let said: Vec<Option<usize>> = self.made.orgs.iter().map(|org| org.crypto).collect();
        for org in &mut self.made.orgs {
            let Some(at) = org.crypto.filter(|at| !taken.insert(*at)) else {
                continue;
            };
            org.crypto = counterpart(self.crypto, at).filter(|at| !said.contains(&Some(*at)));
            taken.extend(org.crypto);
        }
    }

    /// Reads the organizations that no profile uses. Keeps those that cryptogen's file defines, and skips the rest.
    fn read_unused_orgs(&mut self, root: &Place<'a>, notes: &mut Notes) -> Result<(), Diagnostics> {
        for item in notes.list(root, "Organizations")? {
            let word = |key: &str| item.get(key).and_then(|place| place.node.text());
            let (name, id) = (word("Name"), word("ID").or_else(|| word("Name")));
            let known = |id: &str| self.made.orgs.iter().any(|org| org.id == id);
            if id.is_some_and(known) {
                continue;
            }
            let path = word("MSPDir");
            let ordering = path.and_then(of_tree).is_some_and(|(_, ordering)| ordering);
            if id.is_none()
                || self
                    .matching_crypto_org(&[id, name], path, ordering)
                    .is_none()
            {
                let reason = "skipped: no converted profile refers to this organization";
                notes.ignore(&item, reason, "");
                continue;
            }
            let read = self.read_org(&item, ordering, notes)?;
            let ordering = read.crypto.and_then(|at| self.crypto.get(at));
            let usual = self.usual(&read, ordering.is_some_and(|org| org.ordering));
            policies::compare(&item, &usual, notes)?;
            self.register(read);
        }
        Ok(())
    }
}

/// Given an ordering organization in `crypto-config.yaml`, finds the related peer organization, and vice versa.
/// Looks for the same domain first, and then for the same name.
pub fn counterpart(crypto: &[CryptoOrg<'_>], at: usize) -> Option<usize> {
    let org = crypto.get(at)?;
    let find = |same: &dyn Fn(&CryptoOrg<'_>) -> bool| {
        let other =
            |candidate: &CryptoOrg<'_>| candidate.ordering != org.ordering && same(candidate);
        crypto.iter().position(other)
    };
    find(&|candidate| candidate.domain == org.domain)
        .or_else(|| find(&|candidate| plain(&candidate.name) == plain(&org.name)))
}

/// Parses an MSP path that follows cryptogen's folder layout. Returns the organization's domain, and whether the path is under
/// `ordererOrganizations`.
fn of_tree(path: &str) -> Option<(&str, bool)> {
    let mut parts = path.split('/');
    let ordering = parts.find_map(|part| match part {
        "ordererOrganizations" => Some(true),
        "peerOrganizations" => Some(false),
        _ => None,
    })?;
    let domain = parts.next().filter(|domain| !domain.is_empty())?;
    Some((domain, ordering))
}

/// Returns the options of the `fabric` stack that correspond to settings in `configtx.yaml`.
pub fn options(read: &Configtx<'_>) -> serde_json::Map<String, serde_json::Value> {
    let mut options = read
        .ordering
        .as_ref()
        .map(|ordering| ordering.options.clone())
        .unwrap_or_default();
    if let Some(consortium) = read.consortium {
        options.insert("consortium".to_owned(), json!(consortium));
    }
    options
}
