//! Fetches and verifies the signature of a component. A signature is either a file with an added suffix, or a cosign artifact in a
//! registry.
//!
//! Signatures are fetched only if a signer is required, and only in that signer's format.

mod artifact;
pub(crate) mod link;
mod referrers;

use std::fmt;
use std::io::Read as _;
use std::path::PathBuf;

use http::{HeaderMap, StatusCode};
use url::Url;

use super::FetchedPlugin;
use super::error::RegistryError;
use super::http::{HttpClient, host, read};
use super::index::PluginIndex;
use super::source::OciReference;
use chain_signature::sigstore::TrustedRoot;
use chain_signature::{MAX_SIGNATURE_BYTES, SignatureError, Signer};

/// The location of a component's signature.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum SignaturePlace {
    /// The component has no location where a signature could be.
    #[default]
    Nowhere,
    /// Next to this local file.
    File(PathBuf),
    /// Next to the file at this URL.
    BesideUrl(Url),
    /// At this URL, which an index lists.
    Url(Url),
    /// In a registry, attached to the artifact with this digest.
    Registry(OciReference),
    /// In an index, next to the component with this digest.
    Index(PluginIndex, String),
}

impl SignaturePlace {
    /// Describes the exact location of `signer`'s signature, for messages.
    fn named(&self, signer: &Signer) -> String {
        let names = |name: &dyn Fn(&str) -> String| {
            let names: Vec<String> = signer.suffixes().iter().copied().map(name).collect();
            names.join(" or ")
        };
        let file = |name: &dyn fmt::Display| names(&|suffix| format!("{name}{suffix}"));
        match self {
            Self::Nowhere => "signature in the archive".to_owned(),
            Self::File(path) => file(&path.display()),
            Self::BesideUrl(url) => names(&|suffix| beside(url, suffix).to_string()),
            Self::Url(url) => url.to_string(),
            Self::Registry(artifact) => format!("cosign signature for {artifact}"),
            Self::Index(index, digest) => {
                let component = file(&format!("{}.wasm", digest.trim_start_matches("sha256:")));
                format!("{component} in index {}", index.name)
            }
        }
    }
}

/// Verifies that `signer` has signed a plugin. `root` is the result of [`Signer::trusted_root`]. Fails if the signature is missing,
/// invalid or cannot be fetched.
pub async fn verify(
    fetched: &FetchedPlugin,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<(), RegistryError> {
    let what = || format!("plugin {}", fetched.plugin.name());
    let checked = match (&fetched.signature, signer) {
        // Registries do not store minisign signatures.
        (SignaturePlace::Registry(_), Signer::Minisign(_)) => Ok(None),
        (SignaturePlace::Registry(place), _) => artifact::verify(place, signer, root, http).await,
        (place, _) => {
            let component = fetched.plugin.component()?.unwrap_or_default();
            let signature = text(place, signer, http).await;
            signature.map(|found| found.map(|contents| signer.verify(&component, &contents, root)))
        }
    };
    let checked = match checked {
        Err(RegistryError::TooLarge { what, .. }) => Some(Err(SignatureError::TooLarge { what })),
        checked => checked?,
    };
    match checked {
        Some(Ok(())) => Ok(()),
        Some(Err(source)) => Err(RegistryError::Signature {
            what: what(),
            key: signer.clone(),
            source,
        }),
        None => Err(RegistryError::Unsigned {
            what: what(),
            place: fetched.signature.named(signer),
            key: signer.clone(),
        }),
    }
}

/// Reads the first signature file that exists for this kind of signer.
async fn text(
    place: &SignaturePlace,
    signer: &Signer,
    http: &HttpClient,
) -> Result<Option<String>, RegistryError> {
    // Invalid UTF-8 is reported later, as a malformed signature.
    let to_text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    for suffix in signer.suffixes() {
        let bytes = match place {
            SignaturePlace::Nowhere | SignaturePlace::Registry(_) => None,
            SignaturePlace::File(path) => {
                let mut name = path.clone().into_os_string();
                name.push(suffix);
                from_file(PathBuf::from(name))?
            }
            SignaturePlace::BesideUrl(url) => from_web(&beside(url, suffix), http).await?,
            SignaturePlace::Url(url) => return Ok(from_web(url, http).await?.map(to_text)),
            SignaturePlace::Index(index, digest) => index.signature(digest, suffix)?,
        };
        if let Some(bytes) = bytes {
            return Ok(Some(to_text(bytes)));
        }
    }
    Ok(None)
}

fn from_file(path: PathBuf) -> Result<Option<Vec<u8>>, RegistryError> {
    let (mut bytes, most) = (Vec::new(), MAX_SIGNATURE_BYTES);
    let file = std::fs::File::open(&path);
    match file.and_then(|opened| opened.take(most + 1).read_to_end(&mut bytes)) {
        Ok(_) if bytes.len() as u64 > most => {
            let what = path.display().to_string();
            Err(RegistryError::TooLarge { what, most })
        }
        Ok(_) => Ok(Some(bytes)),
        Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(RegistryError::File { path, source }),
    }
}

async fn from_web(url: &Url, http: &HttpClient) -> Result<Option<Vec<u8>>, RegistryError> {
    let response = http.get(url, &HeaderMap::new()).await?;
    match response.status() {
        StatusCode::OK => {
            let bytes = read(response, url.as_str(), MAX_SIGNATURE_BYTES).await?;
            Ok(Some(bytes))
        }
        StatusCode::NOT_FOUND => Ok(None),
        status => Err(RegistryError::Status {
            what: url.to_string(),
            host: host(url),
            status,
            said: String::new(),
        }),
    }
}

/// Appends `ending` to the path of a URL, keeping the query string.
fn beside(url: &Url, ending: &str) -> Url {
    let mut url = url.clone();
    let path = format!("{}{ending}", url.path());
    url.set_path(&path);
    url
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_lies_beside_its_file() {
        let url = Url::parse("https://plugins.example/a%20b/stone.wasm?v=1").unwrap();
        assert_eq!(
            beside(&url, ".minisig").as_str(),
            "https://plugins.example/a%20b/stone.wasm.minisig?v=1"
        );
    }
}
