//! Where plugins come from: files, web servers, OCI registries, and indexes that lead to these.
//!
//! Nothing here is done unless the user asks for it by a command of `kubectl chain plugin`: no chain's record or file makes this
//! program load anything.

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

/// A plugin that was read from its source, and what is known about where it came from.
#[derive(Debug)]
pub struct FetchedPlugin {
    /// The plugin, in memory.
    pub plugin: Plugin,
    /// A source that always means this build; "" when there is none that others can use.
    pub address: String,
    /// Where its signature is.
    pub signature: SignaturePlace,
    /// The index that named it, and who published it: what comes from there may have to be signed, by the key of the first that
    /// has one.
    pub publishers: Vec<String>,
    /// Who has signed it. None until somebody has checked that, see [`signatures::verify`].
    pub signed_by: Option<Signer>,
}

impl FetchedPlugin {
    /// A plugin without a signature or publisher.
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

/// Reads a plugin from where the user says.
///
/// # Errors
/// It cannot be had there, or is no plugin for this host.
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
    // What stands behind `?` may be a key of this user.
    let address = if url.query().is_none() {
        url.to_string()
    } else {
        String::new()
    };
    let fetched = plugin(url, component, address)?;
    Ok(fetched.signed_at(SignaturePlace::BesideUrl(url.clone())))
}

/// A plugin of an index. Its digest must be the one that the index says.
async fn from_index(
    reference: &IndexReference,
    http: &HttpClient,
) -> Result<FetchedPlugin, RegistryError> {
    let indexes = PluginIndexes::of_user().ok_or_else(|| {
        RegistryError::Index("cannot determine the directory for indexes".to_owned())
    })?;
    let (index, entry) = indexes.entry(reference)?;
    let version = entry.version(reference.version.as_deref())?;
    let mut fetched = if version.source.is_empty() {
        let component = index.component(&version.digest, MAX_FILE_BYTES)?;
        let beside = SignaturePlace::Index(index.clone(), version.digest.clone());
        plugin(reference, component, String::new())?.signed_at(beside)
    } else {
        // An index leads to servers, and to nothing of this machine.
        let source = Source::parse(&version.source)?;
        let mut fetched = match &source {
            Source::Web(url) => from_web(url, http).await?,
            Source::Oci(artefact) => from_registry(artefact, http).await?,
            Source::File(_) | Source::Index(_) => {
                return Err(RegistryError::Content {
                    what: format!("index {}", index.name),
                    why: format!("the source of {reference} is not a remote URL"),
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
            why: format!("the signature of {reference} is not an HTTP or HTTPS URL"),
        })?;
        fetched.signature = SignaturePlace::Url(url);
    }
    let what = reference.to_string();
    check_digest(&what, &fetched.plugin.digest, Some(&version.digest))?;
    if fetched.plugin.name() != reference.name {
        return Err(RegistryError::Content {
            what: format!("index {}", index.name),
            why: format!(
                "{what} points to a plugin named `{}`",
                fetched.plugin.name()
            ),
        });
    }
    Ok(fetched)
}

/// Whether a URL is of a web server. Whether it may be asked is decided when it is.
fn is_web(url: &Url) -> bool {
    ["https", "http"].contains(&url.scheme())
}
