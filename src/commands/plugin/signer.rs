//! Who must have signed a plugin: whom the user names, by a key or by the name in a certificate; the one with whose signature the
//! installed plugin came; or the one that was once given for its index or publisher.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::{Args, ValueHint};

use chain_process::suggestion::suggest;
use chain_registry::FetchedPlugin;
use chain_registry::error::RegistryError;
use chain_registry::http::HttpClient;
use chain_registry::signatures::verify;
use chain_runtime::installed::InstalledPlugin;
use chain_signature::sigstore::{CertificateIdentity, SigstoreError};
use chain_signature::trusted_keys::TrustedKeys;
use chain_signature::{SignatureError, Signer};

/// Flags for signature verification.
#[derive(Debug, Clone, Default, Args)]
pub struct SignerFlags {
    /// Require a signature by this minisign or cosign key
    #[arg(long, value_name = "FILE|KEY", value_hint = ValueHint::AnyPath)]
    pub key: Option<String>,
    /// Require a keyless signature by this identity (email address or URI)
    #[arg(
        long,
        value_name = "NAME",
        group = "identity",
        conflicts_with = "key",
        requires = "certificate_oidc_issuer"
    )]
    pub certificate_identity: Option<String>,
    /// Require a keyless signature by an identity that matches this pattern
    #[arg(
        long,
        value_name = "REGEXP",
        group = "identity",
        conflicts_with = "key",
        requires = "certificate_oidc_issuer"
    )]
    pub certificate_identity_regexp: Option<String>,
    /// OIDC issuer of the signing identity
    #[arg(long, value_name = "URL", requires = "identity")]
    pub certificate_oidc_issuer: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub trusted_root: TrustedRootFlag,
    /// Install without a signature, even if the publisher has a trusted key
    #[arg(long, conflicts_with_all = ["key", "identity"])]
    pub unsigned: bool,
}

/// Where the trusted root of Sigstore is.
#[derive(Debug, Clone, Default, Args)]
pub struct TrustedRootFlag {
    /// Sigstore trusted root for verifying keyless signatures
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub trusted_root: Option<PathBuf>,
}

impl TrustedRootFlag {
    /// The file, if the user names one.
    pub fn file(&self) -> Option<&Path> {
        self.trusted_root.as_deref()
    }
}

impl SignerFlags {
    /// Whom the user names.
    ///
    /// # Errors
    /// It is nobody, or the file is missing without which nobody can tell who has signed.
    pub fn signer(&self) -> Result<Option<Signer>, SignatureError> {
        let issuer = self.certificate_oidc_issuer.as_deref().unwrap_or_default();
        let signer = if let Some(name) = &self.certificate_identity {
            Signer::Certificate(CertificateIdentity::named(name, issuer)?)
        } else if let Some(pattern) = &self.certificate_identity_regexp {
            Signer::Certificate(CertificateIdentity::like(pattern, issuer)?)
        } else if let Some(key) = &self.key {
            crate::cli::input_file::signer(key)?
        } else {
            return Ok(None);
        };
        // Told before anything is read from the network.
        signer.trusted_root(self.trusted_root.file())?;
        Ok(Some(signer))
    }
}

/// The keys of this user.
///
/// # Errors
/// The user has no home.
pub fn trusted_keys() -> anyhow::Result<TrustedKeys> {
    TrustedKeys::of_user()
        .context("cannot determine the directory for trusted publisher keys\nhint: set HOME or XDG_DATA_HOME")
}

/// Checks a plugin before it is installed by name, and returns who has signed it, if somebody had to. `root` is the file that the
/// user names as the trusted root.
///
/// # Errors
/// It is not signed by `signer`, or without one by whom its publisher has.
pub async fn check_install(
    fetched: &FetchedPlugin,
    signer: Option<&Signer>,
    root: Option<&Path>,
    http: &HttpClient,
) -> anyhow::Result<Option<Signer>> {
    let signer = match signer {
        Some(signer) => Some(signer.clone()),
        None => trusted_keys()?.find(&fetched.publishers)?,
    };
    if let Some(signer) = &signer {
        verify(fetched, signer, &signer.trusted_root(root)?, http).await?;
    }
    Ok(signer)
}

/// Checks a newer build of an installed plugin, and returns who has signed it, if somebody had to. `root` is the file that the
/// user names as the trusted root.
///
/// # Errors
/// The installed one came with a signature, and this one is not signed by the same one.
pub async fn check_update(
    installed: &InstalledPlugin,
    fetched: &FetchedPlugin,
    root: Option<&Path>,
    http: &HttpClient,
) -> anyhow::Result<Option<Signer>> {
    if installed.signed_by.is_empty() {
        return check_install(fetched, None, root, http).await;
    }
    let before = Signer::parse(&installed.signed_by)?;
    if fetched.plugin.digest == installed.digest {
        return Ok(Some(before));
    }
    let checked = verify(fetched, &before, &before.trusted_root(root)?, http).await;
    let Err(fault) = checked else {
        return Ok(Some(before));
    };
    // Its publisher may have a new key, which the user has given since.
    let now = match trusted_keys()?.find(&fetched.publishers)? {
        Some(signer) if signer != before => {
            let checked = verify(fetched, &signer, &signer.trusted_root(root)?, http).await;
            checked.ok().map(|()| signer.to_string())
        }
        _ => None,
    };
    let Some(now) = now.or_else(|| other_signer(&fault)) else {
        return Err(fault.into());
    };
    let (what, flags) = match before {
        Signer::Certificate(_) => (
            "identity",
            "--certificate-identity NAME --certificate-oidc-issuer URL",
        ),
        Signer::Minisign(_) | Signer::Cosign(_) => ("key", "--key KEY"),
    };
    bail!(
        "plugin {} is signed by {before}, but the new build is signed by {now}\nhint: if the publisher has announced a new {what}, run: {}",
        installed.name(),
        suggest!("plugin", "install", installed.source).with(flags.split(' '))
    );
}

/// What is known about who made a signature that is not by the one who was asked for. None if that is not what is wrong.
fn other_signer(fault: &RegistryError) -> Option<String> {
    let RegistryError::Signature { source, .. } = fault else {
        return None;
    };
    match source {
        SignatureError::OtherKey { is } => Some(format!("the minisign key {is}")),
        SignatureError::Unfit => Some("an unknown key".to_owned()),
        SignatureError::Sigstore(
            SigstoreError::OtherIdentity { is } | SigstoreError::OtherIssuer { is },
        ) => Some(is.clone()),
        _ => None,
    }
}
