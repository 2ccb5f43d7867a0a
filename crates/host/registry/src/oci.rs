//! Pushes and pulls plugins as OCI artifacts, in the layout that `wkg` and `oras` use for WebAssembly components: one layer with the
//! component, and a config that lists its interfaces.
//!
//! The same component always produces the same artifact, so pushing is idempotent.

use std::collections::BTreeMap;

use bytes::Bytes;
use chain_diagnostic::{diagnostic, text};
use http::header::{ACCEPT, CONTENT_TYPE, LOCATION};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use serde::{Deserialize, Serialize};

use super::error::RegistryError;
use super::http::{HttpClient, read};
use super::image_index::ImageIndex;
use super::session::Session;
use super::source::OciReference;
use chain_runtime::component::{Interfaces, Plugin, digest_of};
use chain_runtime::limits::MAX_FILE_BYTES;

/// The media type of the manifest.
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
/// The `Accept` header for manifests. A registry responds with 404 if a tag has a type that the header does not list.
const ACCEPTED_MANIFESTS: &str = "application/vnd.oci.image.manifest.v1+json, \
    application/vnd.oci.image.index.v1+json, \
    application/vnd.docker.distribution.manifest.v2+json, \
    application/vnd.docker.distribution.manifest.list.v2+json";
/// The media type of the config.
const CONFIG: &str = "application/vnd.wasm.config.v0+json";
/// The media type of the layer.
const LAYER: &str = "application/wasm";
/// The annotation that holds a layer's file name.
const TITLE: &str = "org.opencontainers.image.title";
/// The maximum size of a manifest, in bytes.
const MAX_MANIFEST: u64 = 1 << 20;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Manifest {
    schema_version: u32,
    #[serde(default)]
    media_type: String,
    config: Blob,
    layers: Vec<Blob>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Blob {
    media_type: String,
    digest: String,
    size: u64,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Config<'a> {
    created: &'static str,
    architecture: &'static str,
    os: &'static str,
    layer_digests: [&'a str; 1],
    component: ConfigInterfaces<'a>,
}

#[derive(Serialize)]
struct ConfigInterfaces<'a> {
    exports: &'a [String],
    imports: &'a [String],
}

impl Blob {
    fn new(media_type: &str, bytes: &[u8]) -> Self {
        Self {
            media_type: media_type.to_owned(),
            digest: digest_of(bytes),
            size: bytes.len() as u64,
            annotations: BTreeMap::new(),
        }
    }
}

/// Downloads a component, and returns it with the reference pinned by digest. For an image index, this is the digest of the
/// index, which is also what `cosign sign` signs.
///
/// Fails if the artifact is missing, is not a plugin or does not match its digest, or if the registry denies access.
pub async fn pull(
    http: &HttpClient,
    reference: &OciReference,
) -> Result<(Vec<u8>, OciReference), RegistryError> {
    let mut session = Session::open(http, reference, "pull").await?;
    let what = format!("the manifest of {reference}");
    let bytes = read_manifest(&mut session, &what).await?;
    let bytes = bytes.ok_or_else(|| missing(reference))?;
    let digest = digest_of(&bytes);
    check_digest(&what, &digest, reference.digest.as_deref())?;
    let layer = match serde_json::from_slice::<ImageIndex>(&bytes) {
        Ok(index) => index.plugin_layer(&mut session).await?,
        Err(_) => layer(&bytes).map_err(|why| RegistryError::Content {
            what,
            why: why.into(),
        })?,
    };

    let what = format!("the component of {reference}");
    if layer.size > MAX_FILE_BYTES {
        let most = MAX_FILE_BYTES;
        return Err(RegistryError::TooLarge { what, most });
    }
    let component = read_blob(&mut session, &what, &layer.digest, MAX_FILE_BYTES).await?;
    if (component.len() as u64) < layer.size {
        let got = component.len();
        return Err(RegistryError::BrokeOff { what, got });
    }
    check_digest(&what, &digest_of(&component), Some(&layer.digest))?;
    let pinned = OciReference {
        digest: Some(digest),
        ..reference.clone()
    };
    Ok((component, pinned))
}

/// Reads the manifest or index of the session's artifact. Returns `None` if it is missing. `what` names it in messages.
pub(super) async fn read_manifest(
    session: &mut Session<'_>,
    what: &str,
) -> Result<Option<Vec<u8>>, RegistryError> {
    let reference = session.reference;
    read_manifest_at(session, what, reference.version()).await
}

/// Like [`read_manifest`], for another tag or digest in the same repository.
pub(super) async fn read_manifest_at(
    session: &mut Session<'_>,
    what: &str,
    version: &str,
) -> Result<Option<Vec<u8>>, RegistryError> {
    let mut headers = HeaderMap::new();
    headers.insert(ACCEPT, HeaderValue::from_static(ACCEPTED_MANIFESTS));
    let path = format!("manifests/{version}");
    let response = session.get(&path, &headers).await?;
    match response.status() {
        StatusCode::OK => read(response, what, MAX_MANIFEST).await.map(Some),
        StatusCode::NOT_FOUND => Ok(None),
        _ => Err(session.refusal(what, response).await),
    }
}

/// Downloads a blob. The caller must verify its digest.
pub(super) async fn read_blob(
    session: &mut Session<'_>,
    what: &str,
    digest: &str,
    most: u64,
) -> Result<Vec<u8>, RegistryError> {
    let path = format!("blobs/{digest}");
    let response = session.get(&path, &HeaderMap::new()).await?;
    if response.status() != StatusCode::OK {
        return Err(session.refusal(what, response).await);
    }
    read(response, what, most).await
}

fn missing(reference: &OciReference) -> RegistryError {
    RegistryError::Missing {
        registry: reference.registry.clone(),
        repository: reference.repository.clone(),
        reference: reference.version().to_owned(),
    }
}

/// Fails if the digest `is` differs from `expected`.
pub(super) fn check_digest(
    what: &str,
    is: &str,
    expected: Option<&str>,
) -> Result<(), RegistryError> {
    match expected {
        Some(expected) if expected != is => Err(RegistryError::Digest {
            what: what.to_owned(),
            is: is.to_owned(),
            expected: expected.to_owned(),
        }),
        _ => Ok(()),
    }
}

/// Returns the component layer of a manifest.
pub(super) fn layer(manifest: &[u8]) -> Result<Blob, String> {
    let manifest: Manifest = serde_json::from_slice(manifest)
        .map_err(|fault| format!("not the manifest of a single plugin: {fault}"))?;
    let mut layers = manifest.layers.into_iter();
    match (layers.next(), layers.next()) {
        (Some(layer), None) if layer.media_type == LAYER => Ok(layer),
        (Some(layer), None) => Err(format!(
            "the layer has media type {}, expected {LAYER}",
            layer.media_type
        )),
        _ => Err(format!("expected exactly one layer, of media type {LAYER}")),
    }
}

/// Pushes a plugin under the reference's tag, and returns a reference by digest.
pub async fn push(
    http: &HttpClient,
    reference: &OciReference,
    plugin: &Plugin,
    component: &[u8],
    interfaces: &Interfaces,
) -> Result<OciReference, RegistryError> {
    let mut session = Session::open(http, reference, "pull,push").await?;
    let content = |fault: serde_json::Error| RegistryError::Content {
        what: plugin.name().to_owned(),
        why: fault.to_string().into(),
    };
    let config = serde_json::to_vec(&config(plugin, interfaces)).map_err(content)?;
    let manifest = manifest(plugin, &config, component);
    let manifest = serde_json::to_vec(&manifest).map_err(content)?;
    if let Some(version) = full_version(reference.version()) {
        let (what, own) = (reference.to_string(), &plugin.descriptor.version);
        // A tag cannot contain `+`, so registries spell build metadata with `_`.
        if version != own.replace('+', "_") {
            return Err(RegistryError::Index(
                diagnostic!("cannot push version {own} as {what}").hint(text!(
                    "use the tag {own}, or change the version of the plugin"
                )),
            ));
        }
        let existing = read_manifest_at(&mut session, &what, reference.version()).await?;
        if existing
            .is_some_and(|existing| !String::from_utf8_lossy(&existing).contains(&plugin.digest))
        {
            return Err(RegistryError::Index(
                diagnostic!("{what} already holds another build")
                    .hint("increase the version of the plugin"),
            ));
        }
    }
    upload(&mut session, component).await?;
    upload(&mut session, &config).await?;
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(MANIFEST));
    let digest = digest_of(&manifest);
    let url = session.url(&format!("manifests/{}", reference.version()))?;
    let response = session
        .request(Method::PUT, &url, &headers, manifest.into())
        .await?;
    if !response.status().is_success() {
        return Err(session.refusal("manifest upload", response).await);
    }
    Ok(OciReference {
        digest: Some(digest),
        ..reference.clone()
    })
}

/// Returns the version that a tag such as `v1.2.3` names. Other tags, such as `1` and `latest`, may move between builds.
fn full_version(tag: &str) -> Option<&str> {
    let version = tag.strip_prefix('v').unwrap_or(tag);
    let numbers: Vec<&str> = version.split(['-', '_']).next()?.split('.').collect();
    (numbers.len() == 3 && numbers.iter().all(|part| part.parse::<u64>().is_ok()))
        .then_some(version)
}

fn config<'a>(plugin: &'a Plugin, interfaces: &'a Interfaces) -> Config<'a> {
    Config {
        created: "1970-01-01T00:00:00Z",
        architecture: "wasm",
        os: "wasip2",
        layer_digests: [&plugin.digest],
        component: ConfigInterfaces {
            exports: &interfaces.exports,
            imports: &interfaces.imports,
        },
    }
}

fn manifest(plugin: &Plugin, config: &[u8], component: &[u8]) -> Manifest {
    let mut layer = Blob::new(LAYER, component);
    let title = format!("{}.wasm", plugin.name());
    layer.annotations.insert(TITLE.to_owned(), title);
    let about = &plugin.descriptor;
    let annotations = [
        ("version", &about.version),
        ("description", &about.summary),
        ("licenses", &about.license),
    ];
    let annotations = annotations
        .into_iter()
        .filter(|(_, value)| !value.is_empty());
    let annotations = annotations
        .map(|(name, value)| (format!("org.opencontainers.image.{name}"), value.clone()))
        .collect();
    Manifest {
        schema_version: 2,
        media_type: MANIFEST.to_owned(),
        config: Blob::new(CONFIG, config),
        layers: vec![layer],
        annotations,
    }
}

/// Uploads a blob, unless the registry already has it.
async fn upload(session: &mut Session<'_>, bytes: &[u8]) -> Result<(), RegistryError> {
    let (digest, none) = (digest_of(bytes), HeaderMap::new());
    let known = session.url(&format!("blobs/{digest}"))?;
    let response = session
        .request(Method::HEAD, &known, &none, Bytes::new())
        .await?;
    if response.status().is_success() {
        return Ok(());
    }
    let begin = session.url("blobs/uploads/")?;
    let response = session
        .request(Method::POST, &begin, &none, Bytes::new())
        .await?;
    if !response.status().is_success() {
        return Err(session.refusal("blob upload", response).await);
    }
    let place = response.headers().get(LOCATION);
    let place = place.and_then(|location| location.to_str().ok());
    let place = place.ok_or_else(|| RegistryError::Content {
        what: session.reference.registry.clone(),
        why: "the registry returned no upload location".into(),
    })?;
    let mut place = session.url(place)?;
    place.query_pairs_mut().append_pair("digest", &digest);
    let mut headers = HeaderMap::new();
    let kind = HeaderValue::from_static("application/octet-stream");
    headers.insert(CONTENT_TYPE, kind);
    let body = Bytes::copy_from_slice(bytes);
    let response = session.request(Method::PUT, &place, &headers, body).await?;
    if !response.status().is_success() {
        return Err(session.refusal("blob upload", response).await);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn an_artifact_has_the_layout_of_components() {
        let about = r#"{"name": "stone", "version": "1.0", "stack": "brook", "role": "bed"}"#;
        let digest = digest_of(b"stone");
        let plugin = Plugin::built_in(about, &digest, &[]).unwrap();
        let interfaces = Interfaces {
            imports: vec!["chain:plugin/host@1.0.0".to_owned()],
            exports: vec!["chain:plugin/plugin@1.0.0".to_owned()],
        };
        let config = serde_json::to_vec(&config(&plugin, &interfaces)).unwrap();
        let value: Value = serde_json::from_slice(&config).unwrap();
        assert_eq!(value["layerDigests"], json!([digest]));
        assert_eq!(
            value["component"]["exports"],
            json!(["chain:plugin/plugin@1.0.0"])
        );
        let manifest = serde_json::to_vec(&manifest(&plugin, &config, b"stone")).unwrap();
        let value: Value = serde_json::from_slice(&manifest).unwrap();
        assert_eq!(value["schemaVersion"], 2);
        assert_eq!(value["config"]["mediaType"], CONFIG);
        assert_eq!(value["layers"][0]["annotations"][TITLE], "stone.wasm");
        let layer = layer(&manifest).unwrap();
        assert_eq!((layer.digest, layer.size), (digest, 5));
    }

    #[test]
    fn other_artifacts_are_told_from_plugins() {
        let blob = |kind: &str| json!({"mediaType": kind, "digest": "sha256:0", "size": 1});
        let said = |layers: Value| {
            let manifest = json!({"schemaVersion": 2, "config": blob("x"), "layers": layers});
            layer(manifest.to_string().as_bytes()).unwrap_err()
        };
        let image = "application/vnd.oci.image.layer.v1.tar+gzip";
        assert!(said(json!([blob(image)])).contains(image));
        assert!(said(json!([blob(LAYER), blob(LAYER)])).contains("one layer"));
        let index = br#"{"schemaVersion": 2, "manifests": []}"#;
        assert!(layer(index).unwrap_err().contains("single plugin"));
    }
}
