//! Checks the organizations' MSPs, anchor peers and orderer addresses.

use std::collections::BTreeMap;

use fabric_proto::Message;
use fabric_proto::configuration::{AnchorPeers, ConfigGroup, OrdererAddresses};
use fabric_proto::msp::{FabricMspConfig, MSP_TYPE_FABRIC, MSP_TYPE_IDEMIX, MspConfig};

use super::capability::{LEVEL_ENDPOINTS, LEVEL_NO_GLOBAL, LEVEL_NODE_OUS};
use super::{Linter, Severity, path_of};
use crate::tree::{APPLICATION, CHANNEL, CONSORTIUMS, ORDERER};

/// Splits `host:port`, or returns `None` if the address is invalid.
pub(super) fn split_address(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port: u16 = port.parse().ok()?;
    (is_host(host) && port > 0).then_some((host, port))
}

/// Returns whether `host` is a plausible host name or IP address. DNS allows at most 253 characters, and 1 to 63 characters per label.
pub(super) fn is_host(host: &str) -> bool {
    let plain = !host.contains(['/', ' ', '\t']);
    let name = host.strip_suffix('.').unwrap_or(host);
    plain && name.len() <= 253 && name.split('.').all(|part| (1..=63).contains(&part.len()))
}

impl<'a> Linter<'a> {
    /// Returns all organizations with their paths: first from `Orderer`, then from `Application`, then from the consortiums.
    fn all_organizations(&self) -> Vec<(String, &'a ConfigGroup)> {
        let mut all = Vec::new();
        for parent in [ORDERER, APPLICATION] {
            if let Some(group) = self.root.groups.get(parent) {
                for (name, below) in &group.groups {
                    all.push((format!("{}/{name}", path_of(parent)), below));
                }
            }
        }
        if let Some(group) = self.consortiums() {
            for (consortium, group) in &group.groups {
                for (name, below) in &group.groups {
                    let path = format!("{}/{consortium}/{name}", path_of(CONSORTIUMS));
                    all.push((path, below));
                }
            }
        }
        all
    }

    pub(super) fn organizations(&mut self) {
        if self.orderer().is_some_and(|group| group.groups.is_empty()) {
            self.add(
                Severity::Refused,
                "orderer-organization",
                path_of(ORDERER),
                "no organizations, so no orderer can join the channel",
                "add an organization that runs orderers",
            );
        }
        if self.application().is_none() && self.consortiums().is_none() {
            self.add(
                Severity::Refused,
                "application-missing",
                path_of(APPLICATION),
                "missing, so orderers reject the channel",
                "add an Application group with the organizations that run peers",
            );
        }
        if self
            .application()
            .is_some_and(|group| group.groups.is_empty())
        {
            self.add(
                Severity::Broken,
                "application-organization",
                path_of(APPLICATION),
                "no organizations, so no peer can join the channel",
                "add an organization that runs peers",
            );
        }
        let mut by_id: BTreeMap<String, (String, Vec<u8>)> = BTreeMap::new();
        for (path, group) in self.all_organizations() {
            let Some((config, encoded)) = self.provider(&path, group) else {
                continue;
            };
            self.membership(&path, &config);
            self.anchors(&path, group);
            if let Some((other, known)) = by_id.get(&config.name) {
                self.same_provider(&path, &config.name, other.clone(), *known == encoded);
            } else {
                by_id.insert(config.name.clone(), (path, encoded));
            }
        }
    }

    /// Decodes an organization's MSP. Also returns its canonical encoding, for comparison with other MSPs.
    fn provider(&mut self, path: &str, group: &ConfigGroup) -> Option<(FabricMspConfig, Vec<u8>)> {
        let place = format!("{path}/MSP");
        if !group.values.contains_key("MSP") {
            self.add(
                Severity::Refused,
                "msp-missing",
                place,
                "missing, so nodes reject the channel",
                "add the organization's MSP",
            );
            return None;
        }
        let value: MspConfig = self.value(group, path, "MSP")?;
        if value.r#type != MSP_TYPE_FABRIC {
            if value.r#type != MSP_TYPE_IDEMIX {
                self.add(
                    Severity::Refused,
                    "msp-type",
                    place,
                    format!("unknown MSP type {}", value.r#type),
                    "use 0 (certificates)",
                );
            }
            return None;
        }
        match FabricMspConfig::decode(value.config.as_slice()) {
            Ok(config) => {
                let encoded = config.encode_to_vec();
                Some((config, encoded))
            }
            Err(error) => {
                self.add(
                    Severity::Refused,
                    "value-undecodable",
                    place,
                    format!("cannot decode the value ({error}), so nodes reject the channel"),
                    "regenerate the value",
                );
                None
            }
        }
    }

    /// Checks two organizations that have the same MSP ID. `equal` is true if their MSP definitions match.
    fn same_provider(&mut self, path: &str, id: &str, other: String, equal: bool) {
        let name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
        if !equal {
            self.add(
                Severity::Refused,
                "msp-id-duplicate",
                format!("{path}/MSP"),
                format!("{other} also uses MSP ID `{id}` but defines it differently, so nodes reject the channel"),
                "give each organization its own MSP ID, and use the same certificates in all groups",
            );
        } else if name(path) != name(&other) {
            self.add(
                Severity::Warning,
                "msp-id-duplicate",
                format!("{path}/MSP"),
                format!("{other} also uses MSP ID `{id}`, so one organization counts twice"),
                "give each organization its own MSP ID",
            );
        }
    }

    fn membership(&mut self, path: &str, config: &FabricMspConfig) {
        let path = format!("{path}/MSP");
        let known = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '-';
        if config.name.is_empty() || !config.name.chars().all(known) {
            let (severity, what) = if config.name.is_empty() {
                (Severity::Refused, "is empty, so nodes reject the channel")
            } else {
                (Severity::Warning, "cannot be used in a policy")
            };
            self.add(
                severity,
                "msp-id",
                path.clone(),
                format!("MSP ID `{}` {what}", config.name),
                "use letters, digits, `.` and `-`",
            );
        }
        if config.root_certs.is_empty() {
            self.add(
                Severity::Refused,
                "msp-no-root",
                path.clone(),
                "no root certificate, so nodes reject the channel",
                "add the certificate of the organization's CA",
            );
        }
        self.certificates(&path, config);
        if config.signing_identity.is_some() {
            self.add(
                Severity::Warning,
                "msp-signing-identity",
                path.clone(),
                "contains a signing identity, which belongs in a node's local MSP and not in a channel MSP",
                "remove the signing identity; if it included a private key, rotate that key",
            );
        }
        if config.crypto_config.is_none() {
            self.add(
                Severity::Note,
                "crypto-config",
                path.clone(),
                "no hash functions are set; nodes default to SHA-256",
                "no action is needed",
            );
        }
        self.administrators(path, config);
    }

    fn administrators(&mut self, path: String, config: &FabricMspConfig) {
        if !config.admins.is_empty() {
            return;
        }
        let unit = config
            .fabric_node_ous
            .as_ref()
            .filter(|units| units.enable)
            .and_then(|units| units.admin_ou_identifier.as_ref());
        let low = self.root_level() < LEVEL_NODE_OUS;
        match unit {
            None => self.add(
                Severity::Refused,
                "msp-no-admins",
                path,
                "no admin certificates and no admin OU, so nodes reject the channel",
                "list admin certificates, or enable NodeOUs with an admin OU",
            ),
            Some(_) if low => self.add(
                Severity::Broken,
                "node-ous-capability",
                path,
                "admins are defined only by an admin OU, which is ignored below channel capability V1_4_3, so nobody can create or update a channel",
                "raise the channel capability to V1_4_3, or list admin certificates",
            ),
            Some(_) => {}
        }
    }

    fn anchors(&mut self, path: &str, group: &ConfigGroup) {
        let Some(anchors) = self.value::<AnchorPeers>(group, path, "AnchorPeers") else {
            return;
        };
        for peer in anchors.anchor_peers {
            if !is_host(&peer.host) || !(1..=65_535).contains(&peer.port) {
                self.add(
                    Severity::Broken,
                    "anchor-peer",
                    format!("{path}/AnchorPeers"),
                    format!(
                        "other organizations cannot reach anchor peer `{}:{}`: expected a host and a port",
                        peer.host, peer.port
                    ),
                    "set the host and port that other organizations connect to",
                );
            }
        }
    }

    fn check_addresses(&mut self, path: String, all: &[String]) {
        for address in all
            .iter()
            .filter(|address| *address != crate::edit::PLACEHOLDER_ENDPOINT)
        {
            let Some((host, _)) = split_address(address) else {
                self.add(
                    Severity::Broken,
                    "address-format",
                    path.clone(),
                    format!("peers cannot connect to `{address}`: expected `host:port`"),
                    "write addresses as `host:port`, without a scheme and with at most 63 characters per DNS label",
                );
                continue;
            };
            if !self.servers.is_empty() && !self.servers.iter().any(|one| one.covers(host)) {
                self.add(
                    Severity::Broken,
                    "address-certificate",
                    path.clone(),
                    format!("peers reject the connection to `{address}`: no consenter's TLS certificate is valid for `{host}`"),
                    "list an orderer's address only when it is a consenter; if it is one, reissue its certificate with this host",
                );
            }
        }
    }

    /// Checks the addresses that peers use to reach orderers.
    pub(super) fn addresses(&mut self) {
        let global_path = format!("/{CHANNEL}/OrdererAddresses");
        let global: OrdererAddresses = self
            .value(self.root, &format!("/{CHANNEL}"), "OrdererAddresses")
            .unwrap_or_default();
        self.check_addresses(global_path.clone(), &global.addresses);
        let level = self.root_level();
        let mut without = Vec::new();
        let mut endpoints = 0;
        for (name, group) in self.orderer().into_iter().flat_map(|group| &group.groups) {
            let path = format!("{}/{name}", path_of(ORDERER));
            let own: OrdererAddresses = self.value(group, &path, "Endpoints").unwrap_or_default();
            self.check_addresses(format!("{path}/Endpoints"), &own.addresses);
            endpoints += own.addresses.len();
            if level < LEVEL_ENDPOINTS && group.values.contains_key("Endpoints") {
                self.add(
                    Severity::Refused,
                    "endpoints-capability",
                    format!("{path}/Endpoints"),
                    "not allowed below channel capability V1_4_2, so nodes reject the channel",
                    "raise the channel capability, or use OrdererAddresses",
                );
            }
            if own.addresses.is_empty() {
                without.push(format!("{path}/Endpoints"));
            }
        }
        if level >= LEVEL_NO_GLOBAL && !global.addresses.is_empty() {
            self.add(
                Severity::Refused,
                "orderer-addresses-forbidden",
                global_path.clone(),
                "not allowed with channel capability V3_0, so nodes reject the channel",
                "move the addresses to the Endpoints of the orderer organizations",
            );
        }
        if level >= LEVEL_NO_GLOBAL {
            for path in without {
                self.add(
                    Severity::Refused,
                    "endpoints-missing",
                    path,
                    "missing, but capability V3_0 requires endpoints for each orderer organization",
                    "add the addresses of the organization's orderers",
                );
            }
        } else if level < LEVEL_ENDPOINTS && global.addresses.is_empty() {
            self.add(
                Severity::Refused,
                "orderer-addresses",
                global_path,
                "missing but required below capability V1_4_2, so nodes reject the channel",
                "add OrdererAddresses, or raise the channel capability",
            );
        } else if endpoints == 0 && global.addresses.is_empty() {
            self.add(
                Severity::Broken,
                "endpoints-missing",
                path_of(ORDERER),
                "no organization has Endpoints and OrdererAddresses is missing, so peers can join but never receive a block",
                "add Endpoints to each orderer organization",
            );
        } else if global.addresses.is_empty() {
            for path in without {
                self.add(
                    Severity::Warning,
                    "endpoints-missing",
                    path,
                    "missing, so peers use only the orderers of other organizations",
                    "add the addresses of the organization's orderers",
                );
            }
        }
    }
}
