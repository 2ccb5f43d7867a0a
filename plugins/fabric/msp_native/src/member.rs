//! Provisions the certificates of a node or user: imports, issues or renews them.

use std::collections::btree_map::Entry;

use chain_plugin_sdk::{CallContext, Diagnostic, Diagnostics, Item, Subject, warning};
use fabric_identity::Certificate;
use fabric_service::descriptor::{IDENTITIES, text_item};
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::{at as fault_at, refuse};
use fabric_service::{Network, extra, kind};

use crate::ca_chain::CaChain;
use crate::import::{Imported, KeyFolder};
use crate::issue::{self, Authorities, CertificateUse, ValidityDays};
use crate::{external_ca, organization};

/// A node or user whose certificates are being provisioned.
pub struct Member<'a> {
    pub at: &'a CallContext<'a>,
    pub network: &'a Network,
    pub authorities: &'a Authorities,
    pub folder: Option<&'a KeyFolder>,
    pub subject: &'a Subject,
    pub org: &'a Subject,
    pub msp: OrgIdentity,
    pub validity: ValidityDays,
    /// The new and renewed certificates and keys that the host must store.
    pub keep: Vec<Item>,
    pub notes: Diagnostics,
}

impl Member<'_> {
    /// Returns a certificate in PEM. Creates or renews it if necessary.
    pub fn certificate(&mut self, usage: CertificateUse) -> Result<String, Diagnostics> {
        let name = usage.items().0;
        let is_external = self.msp.is_signed_externally(name);
        let stored = self.at.kept_text(name);
        let is_renewed = self.at.call.renew.iter().any(|item| item == name);
        let pem = match &stored {
            None => self.create(usage)?,
            Some(old) if !is_renewed => old.clone(),
            Some(old) if is_external => external_ca::accepted(self.at.host, self.subject, usage)
                .unwrap_or_else(|| old.clone()),
            Some(old) => {
                let old = parse(old)?;
                let hosts = issue::renewed_hosts(self.subject, self.org, usage, &old)?;
                self.renew(usage, &old, &hosts)?
            }
        };
        if stored.is_some() {
            self.check_existing(usage, &pem)?;
        }
        let is_changed = stored.as_ref() != Some(&pem);
        if is_changed {
            self.keep.push(text_item(name, &pem, false));
        }
        if is_external {
            if external_ca::is_pending(self.subject, self.org, usage, &parse(&pem)?)? {
                let message = format!(
                    "organization {} needs certificates from its external CA; nodes and users do not work without them",
                    self.org.name
                );
                let hint = format!(
                    "to write the CSRs, run: {}",
                    external_ca::command(self.network, external_ca::REQUEST)
                );
                self.notes
                    .push(warning("certificate", "", message).hint(hint));
            }
        } else if usage == CertificateUse::Tls && !is_changed {
            self.notes
                .extend(missing_names_warning(self.subject, self.org, &pem)?);
        }
        Ok(pem)
    }

    /// Checks an existing node or user. Warns if the import folder has a different private key for it. Fails if the role in the spec
    /// differs from the role in the certificate.
    fn check_existing(&mut self, usage: CertificateUse, pem: &str) -> Result<(), Diagnostics> {
        let name = &self.subject.name;
        if let Ok(Some(Imported { file, key, .. })) = self.find(usage)
            && !parse(pem)?.is_of(key.public())
        {
            let hint = format!("to replace the key, run: kubectl chain rotate {name}");
            self.notes.push(
                warning(
                    "import",
                    "/import",
                    format!("{file} is not imported: {name} already has a different key"),
                )
                .hint(hint),
            );
        }
        if usage == CertificateUse::Signing && self.subject.kind == kind::USER && self.msp.node_ous
        {
            let is_admin =
                fabric_identity::check::role(&parse(pem)?).is_ok_and(|role| role.unit() == "admin");
            // An imported user may have any role.
            let is_imported = || {
                self.at
                    .host
                    .kept(&self.at.own_of(&self.org.id, organization::EXTERNAL))
                    .is_some()
            };
            if is_admin != (extra::of::<extra::User>(self.subject)?.role == "admin")
                && !is_imported()
            {
                return Err(refuse(
                    "role",
                    "",
                    format!(
                        "the role of {name} is in its certificate, and cannot change; add a user with another name"
                    ),
                ));
            }
        }
        Ok(())
    }

    fn renew(
        &self,
        usage: CertificateUse,
        old: &Certificate,
        hosts: &[String],
    ) -> Result<String, Diagnostics> {
        let authority = self.authorities.of(self.at, self.org, usage)?;
        issue::renew_certificate(self.at, &authority, old, hosts, self.validity)
    }

    fn create(&mut self, usage: CertificateUse) -> Result<String, Diagnostics> {
        let (name, key_item) = usage.items();
        let is_external = self.msp.is_signed_externally(name);
        if let Some(Imported {
            file,
            certificate,
            key,
        }) = self.find(usage)?
        {
            CaChain::of(&self.msp, usage)?.check(
                &file,
                &certificate,
                self.subject,
                &extra::of(self.org)?,
                usage,
            )?;
            self.keep.push(text_item(key_item, &key.to_pem(), true));
            let mut hosts = issue::hosts(self.subject, self.org, usage)?;
            // Renew the imported certificate if it lacks host names, because other nodes connect through the Service name.
            // The renewal keeps the TLS key, so channels still recognize an orderer.
            if !is_external && !hosts.iter().all(|host| certificate.covers(host)) {
                hosts.retain(|host| !certificate.covers(host));
                issue::add_names_of(&certificate, &mut hosts);
                return self.renew(usage, &certificate, &hosts);
            }
            if certificate.validity().not_after < issue::unix_seconds(self.at.call.now_ms) {
                let operation = if is_external {
                    external_ca::REQUEST
                } else {
                    "cert-renew"
                };
                let hint = format!(
                    "to renew it, run: {}",
                    external_ca::command(self.network, operation)
                );
                self.notes
                    .push(warning("import", "/import", format!("{file} has expired")).hint(hint));
            }
            return Ok(certificate.to_pem());
        }
        self.warn_about_new_key(usage);
        let authority = (!is_external)
            .then(|| self.authorities.of(self.at, self.org, usage))
            .transpose()?;
        let (certificate, key) = issue::new_identity(
            self.at,
            authority.as_ref(),
            self.subject,
            self.org,
            usage,
            self.validity,
        )?;
        self.keep.push(text_item(key_item, &key.to_pem(), true));
        Ok(certificate.to_pem())
    }

    /// Looks the member up in the import folder. Fails if another node would get the same identity.
    fn find(&self, usage: CertificateUse) -> Result<Option<Imported>, Diagnostics> {
        let Some(folder) = self
            .folder
            .filter(|_| IDENTITIES.contains(&self.subject.kind.as_str()))
        else {
            return Ok(None);
        };
        let about: extra::Org = extra::of(self.org)?;
        let (Some(org_path), Some(path)) =
            (folder.org(&about), folder.member(self.subject, &about)?)
        else {
            return Ok(None);
        };
        let has_same_ca = match folder.same_ca.borrow_mut().entry(self.org.id.clone()) {
            Entry::Occupied(entry) => *entry.get(),
            Entry::Vacant(entry) => {
                *entry.insert(organization::has_same_ca(folder, &org_path, &self.msp)?)
            }
        };
        let belongs_to_peer = self.subject.kind == kind::ORDERER
            && !folder.owners(&self.org.id, kind::PEER, &path).is_empty();
        if !has_same_ca || belongs_to_peer {
            return Ok(None);
        }
        if let [first, second, ..] = folder.owners(&self.org.id, &self.subject.kind, &path) {
            let message = format!(
                "{path} matches both {first} and {second}; remove the folder's name from the `sans` of one node"
            );
            return Err(refuse("import", "/import", message));
        }
        folder.identity(&path, usage)
    }

    /// Warns that a new key was generated for a member of an imported organization. The user may have expected an existing identity to be
    /// imported.
    fn warn_about_new_key(&mut self, usage: CertificateUse) {
        let marker = self.at.own_of(&self.org.id, organization::EXTERNAL);
        let is_node = [kind::ORDERER, kind::PEER].contains(&self.subject.kind.as_str());
        if (is_node || usage == CertificateUse::Signing) && self.at.host.kept(&marker).is_some() {
            let reason = if self.folder.is_some() {
                "the import folder does not have it"
            } else {
                "the option `import` is not set"
            };
            let message = format!("{} gets a new key, because {reason}", self.subject.name);
            self.notes.push(warning("import", "", message));
        }
    }
}

fn parse(pem: &str) -> Result<Certificate, Diagnostics> {
    Certificate::parse_pem(pem).map_err(fault_at("certificate", ""))
}

/// Warns if a node's TLS certificate does not cover all of its names, because connections to those names fail.
fn missing_names_warning(
    subject: &Subject,
    org: &Subject,
    tls: &str,
) -> Result<Option<Diagnostic>, Diagnostics> {
    let missing = issue::missing_names(subject, org, &parse(tls)?)?;
    if missing.is_empty() {
        return Ok(None);
    }
    let message = format!(
        "the TLS certificate of {} is not valid for {}, so connections fail; it was issued before that name was added to the spec",
        subject.name,
        missing.join(", ")
    );
    let short = subject.name.strip_suffix(&format!(".{}", org.name));
    let hint = format!(
        "to renew the certificate with the same key and all names in the spec, run: kubectl chain run cert-renew {} only={}",
        org.name,
        short.unwrap_or(&subject.name)
    );
    Ok(Some(warning("certificate", "", message).hint(hint)))
}
