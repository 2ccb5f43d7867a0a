//! Determines who must have signed a plugin. The required signer has one of three sources. The user can pass a key or a certificate
//! identity. An update uses the signer of the installed build. A signer can also be saved for the plugin's index or publisher.

use std::path::{Path, PathBuf};

use anyhow::bail;
use clap::{Args, ValueHint};

use chain_diagnostic::{diagnostic, suggest, text};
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
    /// Returns the path of the trusted root, if the user passed one.
    pub fn file(&self) -> Option<&Path> {
        self.trusted_root.as_deref()
    }
}

impl SignerFlags {
    /// Returns the signer that the flags specify, if any.
    ///
    /// Fails if the key or identity is invalid, or if the trusted root that is needed to verify the signer is missing.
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
        // Report a missing trusted root before any network access.
        signer.trusted_root(self.trusted_root.file())?;
        Ok(Some(signer))
    }
}

/// Returns the current user's trusted keys. Fails if the user has no home directory.
pub fn trusted_keys() -> anyhow::Result<TrustedKeys> {
    TrustedKeys::of_user().ok_or_else(|| {
        anyhow::anyhow!(
            diagnostic!("cannot determine the directory for trusted publisher keys")
                .hint("set HOME or XDG_DATA_HOME")
        )
    })
}

/// Verifies a plugin before it is installed, and returns its signer if a signature was required. `root` is the trusted root file that
/// the user passed.
///
/// Fails if the plugin is not signed by `signer`, which defaults to the trusted signer of the plugin's publisher.
pub(crate) async fn check_install(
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

/// Verifies a new build of an installed plugin, and returns its signer if a signature was required. `root` is the trusted root file
/// that the user passed.
///
/// Fails if the installed build was signed and the new build does not have the same signer.
pub(crate) async fn check_update(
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
    // Also try the key that the user currently trusts for this publisher. The publisher may have changed its key since the plugin was
    // installed.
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
        diagnostic!(
            "plugin {} is signed by {before}, but the new build is signed by {now}",
            installed.name()
        )
        .hint(text!(
            "if the publisher has announced a new {what}, run: {}",
            suggest!("plugin", "install", installed.source).with(flags.split(' '))
        ))
    );
}

/// Describes the actual signer if `fault` is a signer mismatch. Returns `None` for other errors.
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
