//! Fetches plugins from files, web servers, OCI registries and plugin indexes.
//!
//! This code runs only for an explicit `kubectl chain plugin` command. A chain's records or chain file never trigger a download.

mod challenge;
mod docker_hub;
pub mod error;
pub mod http;
mod image_index;
pub mod index;
mod login;
pub mod oci;
mod reference;
mod session;
pub mod signatures;
pub mod source;
pub mod tags;

use std::fmt;

use ::http::{HeaderMap, StatusCode};
use chain_diagnostic::diagnostic;
use url::Url;

use self::error::RegistryError;
use self::http::{HttpClient, host, read};
use self::index::PluginIndexes;
use self::oci::check_digest;
use self::signatures::SignaturePlace;
use self::source::{IndexReference, OciReference, Source};
use chain_runtime::component::Plugin;
use chain_runtime::limits::MAX_FILE_BYTES;
use chain_signature::Signer;

/// A fetched plugin and its origin.
#[derive(Debug)]
pub struct FetchedPlugin {
    /// The plugin, held in memory.
    pub plugin: Plugin,
    /// A public source that always refers to this exact build. Empty if there is no such source.
    pub address: String,
    /// The location of the plugin's signature.
    pub signature: SignaturePlace,
    /// The names under which a trusted key may be stored: the index that listed the plugin, and the plugin's publisher. The first name that
    /// has a trusted key determines the required signer.
    pub publishers: Vec<String>,
    /// The verified signer. `None` until [`signatures::verify`] has succeeded.
    pub signed_by: Option<Signer>,
}

impl FetchedPlugin {
    /// Creates a fetched plugin without a signature or publisher.
    pub fn new(plugin: Plugin, address: String) -> Self {
        Self {
            plugin,
            address,
            signature: SignaturePlace::Nowhere,
            publishers: Vec::new(),
            signed_by: None,
        }
    }

    fn signed_at(self, signature: SignaturePlace) -> Self {
        Self { signature, ..self }
    }
}

/// Fetches a plugin from a source. Fails if the download fails or the file is not a compatible plugin.
pub async fn fetch(source: &Source, http: &HttpClient) -> Result<FetchedPlugin, RegistryError> {
    let mut fetched = match source {
        Source::File(path) => FetchedPlugin::new(Plugin::from_file(path)?, String::new())
            .signed_at(SignaturePlace::File(path.clone())),
        Source::Web(url) => from_web(url, http).await?,
        Source::Oci(reference) => from_registry(reference, http).await?,
        Source::Index(reference) => from_index(reference, http).await?,
    };
    fetched.publishers.extend(source.publisher());
    Ok(fetched)
}

fn plugin(
    what: impl fmt::Display,
    component: Vec<u8>,
    address: String,
) -> Result<FetchedPlugin, RegistryError> {
    let plugin = Plugin::from_component(&what.to_string(), component)?;
    Ok(FetchedPlugin::new(plugin, address))
}

async fn from_registry(
    reference: &OciReference,
    http: &HttpClient,
) -> Result<FetchedPlugin, RegistryError> {
    let (component, pinned) = oci::pull(http, reference).await?;
    let fetched = plugin(reference, component, pinned.to_string())?;
    Ok(fetched.signed_at(SignaturePlace::Registry(pinned)))
}

async fn from_web(url: &Url, http: &HttpClient) -> Result<FetchedPlugin, RegistryError> {
    let response = http.get(url, &HeaderMap::new()).await?;
    let status = response.status();
    if status != StatusCode::OK {
        return Err(RegistryError::Status {
            what: url.to_string(),
            host: host(url),
            status,
            said: String::new(),
        });
    }
    let component = read(response, url.as_str(), MAX_FILE_BYTES).await?;
    // The query string may contain the user's credentials, so do not record such a URL.
    let address = if url.query().is_none() {
        url.to_string()
    } else {
        String::new()
    };
    let fetched = plugin(url, component, address)?;
    Ok(fetched.signed_at(SignaturePlace::BesideUrl(url.clone())))
}

/// Fetches a plugin through an index, and verifies the digest that the index lists.
async fn from_index(
    reference: &IndexReference,
    http: &HttpClient,
) -> Result<FetchedPlugin, RegistryError> {
    let indexes = PluginIndexes::of_user()
        .ok_or_else(|| RegistryError::Index("cannot determine the directory for indexes".into()))?;
    let (index, entry) = indexes.entry(reference)?;
    let version = entry.version(reference.version.as_deref())?;
    let mut fetched = if version.source.is_empty() {
        let component = index.component(&version.digest, MAX_FILE_BYTES)?;
        let beside = SignaturePlace::Index(index.clone(), version.digest.clone());
        plugin(reference, component, String::new())?.signed_at(beside)
    } else {
        // An index may point only to remote sources, never to local files.
        let source = Source::parse(&version.source)?;
        let mut fetched = match &source {
            Source::Web(url) => from_web(url, http).await?,
            Source::Oci(artifact) => from_registry(artifact, http).await?,
            Source::File(_) | Source::Index(_) => {
                return Err(RegistryError::Content {
                    what: format!("index {}", index.name),
                    why: diagnostic!("the source of {reference} is not a remote URL"),
                });
            }
        };
        fetched.publishers.extend(source.publisher());
        fetched
    };
    fetched.publishers.insert(0, index.publisher());
    if !version.signature.is_empty() {
        let url = Url::parse(&version.signature).ok().filter(is_web);
        let url = url.ok_or_else(|| RegistryError::Content {
            what: format!("index {}", index.name),
            why: diagnostic!("the signature of {reference} is not an HTTP or HTTPS URL"),
        })?;
        fetched.signature = SignaturePlace::Url(url);
    }
    let what = reference.to_string();
    check_digest(&what, &fetched.plugin.digest, Some(&version.digest))?;
    if fetched.plugin.name() != reference.name {
        return Err(RegistryError::Content {
            what: format!("index {}", index.name),
            why: diagnostic!(
                "{what} points to a plugin named `{}`",
                fetched.plugin.name()
            ),
        });
    }
    Ok(fetched)
}

/// Returns whether a URL uses HTTP or HTTPS. Whether plain HTTP is allowed is checked when the request is sent.
fn is_web(url: &Url) -> bool {
    ["https", "http"].contains(&url.scheme())
}
