//! Chooses each organization's name under `orgs`, which must be valid in Kubernetes, and its MSP ID.
//!
//! If the files give an MSP ID, it is used unchanged.
//! A generated MSP ID depends only on the organization itself, not on the rest of the files.
//! The user gets a note if the generated ID differs from what the organization's name suggests.

use std::collections::BTreeSet;

use super::configtx::{Configtx, TxOrg};
use super::crypto::CryptoOrg;
use super::label::{distinct, label, of_msp};
use super::notes::Notes;
use super::place::Place;
use crate::names;

/// Tracks the names and MSP IDs that are already assigned.
#[derive(Debug)]
pub struct Naming {
    names: BTreeSet<String>,
    ids: BTreeSet<String>,
    /// The names of the peer organizations. If an ordering organization has one of these names, it must get a different MSP ID.
    peers: BTreeSet<String>,
}

/// The names chosen for an organization.
#[derive(Debug)]
pub struct Named {
    /// The name under `orgs`.
    pub name: String,
    /// The MSP ID.
    pub id: String,
}

impl Naming {
    /// Starts with no names assigned, and reserves the MSP IDs in the files for their organizations.
    pub fn new(crypto: &[CryptoOrg<'_>], tx: &Configtx<'_>) -> Self {
        let said = tx.orgs.iter().map(|org| org.id);
        let with_peers = crypto.iter().filter(|org| !org.ordering);
        Self {
            names: BTreeSet::new(),
            ids: said.map(str::to_owned).collect(),
            peers: with_peers.map(wanted_name).collect(),
        }
    }

    /// Chooses the names for an organization from cryptogen's file. `tx` is its entry in `configtx.yaml`, if any.
    pub fn names_of_crypto_org(
        &mut self,
        org: &CryptoOrg<'_>,
        tx: Option<&TxOrg<'_>>,
        notes: &mut Notes,
    ) -> Named {
        let own = wanted_name(org);
        let name = distinct(&mut self.names, &[own.clone(), org.namespace.clone()]);
        let usual = if !org.name.is_ascii() {
            names::msp_id(&name)
        } else if org.ordering && self.peers.contains(&own) {
            let id = names::msp_id_of(&org.name);
            format!("{}OrdererMSP", id.strip_suffix("MSP").unwrap_or(&id))
        } else {
            names::msp_id_of(&org.name)
        };
        let at = org.place.get("Name").unwrap_or_else(|| org.place.clone());
        let id = self.id(tx, &usual, &name, notes);
        // Compare only the letters and digits of the name. The user needs no note if only the letter case or the separators changed.
        let letters = org.name.chars().filter(char::is_ascii_alphanumeric);
        let expected = letters.collect::<String>() + "MSP";
        let made = tx.is_none() && id != org.name && !id.eq_ignore_ascii_case(&expected);
        if made || name != own || !org.name.is_ascii() {
            inform_about_names(&org.name, &name, &id, &at, notes);
        }
        Named { name, id }
    }

    /// Chooses the names for an organization that appears only in `configtx.yaml`.
    pub fn names_of_configtx_org(
        &mut self,
        org: &TxOrg<'_>,
        namespace: Option<&str>,
        notes: &mut Notes,
    ) -> Named {
        let short = of_msp(org.id);
        let last = namespace.map_or_else(|| short.clone(), str::to_owned);
        let wanted = if org.id.is_ascii() {
            [short, last]
        } else {
            [last, short]
        };
        let name = distinct(&mut self.names, &wanted);
        let id = self.id(Some(org), &names::msp_id(&name), &name, notes);
        Named { name, id }
    }

    /// Chooses an organization's MSP ID. Uses the ID from `configtx.yaml` if that ID is valid.
    /// The next choice is the default ID (`usual`). If the default is taken, generates an unused ID from `name`.
    fn id(&mut self, tx: Option<&TxOrg<'_>>, usual: &str, name: &str, notes: &mut Notes) -> String {
        let unfit = tx.and_then(|org| names::not_an_msp_id(org.id));
        if let (Some(org), None) = (tx, &unfit) {
            return org.id.to_owned();
        }
        let free = |id: &String| !self.ids.contains(id);
        let numbered = (2u32..).map(|number| names::msp_id(&format!("{name}-{number}")));
        let mut all = [usual.to_owned(), names::msp_id(name)]
            .into_iter()
            .chain(numbered);
        let id = all.find(free).unwrap_or_default();
        self.ids.insert(id.clone());
        if let (Some(org), Some(why)) = (tx, unfit) {
            let reason = format!("invalid MSP ID {}: {why}; using {id} in channels", org.id);
            let at = org.place.get("ID").unwrap_or_else(|| org.place.clone());
            notes.warn(
                &at,
                &reason,
                "to choose another ID, set `mspId` on the organization",
            );
        }
        id
    }
}

/// Returns an organization's preferred name: its own name, or its domain if the name is not ASCII.
fn wanted_name(org: &CryptoOrg<'_>) -> String {
    if org.name.is_ascii() {
        label(&org.name, "org")
    } else {
        org.namespace.clone()
    }
}

fn inform_about_names(said: &str, name: &str, id: &str, at: &Place<'_>, notes: &mut Notes) {
    let message = format!(
        "{said} becomes organization `{name}`, with MSP ID {id} in channels; set `name` and `mspId` to change them"
    );
    notes.inform(at, &message);
}
