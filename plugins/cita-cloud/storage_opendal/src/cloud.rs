//! The object store: its options, its table in `config.toml`, and its password.

use chain_plugin_sdk::schema::{JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use cita_cloud_service::v6::config_toml::entry;
use plugin_pods::descriptor::text_item;
use plugin_pods::fault::{refuse, refuse_with};
use serde::Deserialize;

/// The name of the stored secret that holds the object store's secret access key, formatted as a line for `config.toml`. All nodes of a
/// chain share this secret.
pub const PASSWORD: &str = "cloud_storage.toml";
/// The name under which the object store's access key ID is stored. The ID belongs to the chain's stored secret access key.
pub const KEY_ID: &str = "cloud_storage_key_id";

/// The options of the storage.
#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Options {
    /// where to store old blocks: `local` for the node's volume, or an object store compatible with Amazon S3, Aliyun OSS, Huawei
    /// OBS, Tencent COS or Azure Blob Storage
    #[default = "local"]
    #[schemars(extend("enum" = ["local", "s3", "oss", "obs", "cos", "azblob"], "x-chain-fixed" = true))]
    backend: String,
    /// URL of the object store
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    endpoint: Option<String>,
    /// bucket name (the container name for azblob)
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    bucket: Option<String>,
    /// path prefix in the bucket (default: the chain's name)
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    root: Option<String>,
    /// region of the bucket; required for s3
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    region: Option<String>,
    /// access key ID (the secret ID for cos, the account name for azblob)
    #[schemars(length(min = 1), extend("x-chain-fixed" = true))]
    access_key_id: Option<String>,
    /// secret access key (the secret key for cos, the account key for azblob)
    #[schemars(length(min = 1), extend("x-chain-fixed" = true, "x-chain-secret" = true))]
    secret_access_key: Option<String>,
    /// URL of a Kafka bridge to which blocks are exported
    #[schemars(pattern("^https?://"))]
    pub exporter: Option<String>,
}

impl Options {
    /// Parses the options of the current call. Rejects an object store without a bucket, and a bucket without an object store. With such
    /// options, the service would exit with `not implemented`, or would write nothing to the store.
    pub fn of(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        let options: Self = at.options()?;
        let given = [
            ("/endpoint", &options.endpoint),
            ("/bucket", &options.bucket),
            ("/accessKeyId", &options.access_key_id),
        ];
        if options.is_local() {
            let alone = given.iter().find(|(_, value)| value.is_some());
            return alone.map_or(Ok(options.clone()), |(path, _)| {
                let message = "this option requires an object store, but the backend is local";
                Err(refuse_with(
                    "cloud-storage",
                    path,
                    message,
                    "select an object store, for example with `--storage-backend s3`",
                ))
            });
        }
        let missing = given.iter().find(|(_, value)| value.is_none());
        if let Some((path, _)) = missing {
            let message = format!(
                "the {} backend requires an endpoint, a bucket and an access key ID",
                options.backend
            );
            return Err(refuse("cloud-storage", path, message));
        }
        if options.backend == "s3" && options.region.is_none() {
            let message = "the s3 backend requires a region";
            let hint =
                "pass `--storage-region`; use `us-east-1` if the object store has no regions";
            return Err(refuse_with("cloud-storage", "/region", message, hint));
        }
        Ok(options)
    }

    fn is_local(&self) -> bool {
        self.backend == "local"
    }

    fn root<'a>(&'a self, chain: &'a str) -> &'a str {
        self.root.as_deref().unwrap_or(chain)
    }

    /// Returns the `cloud_storage` table of `config.toml`. Its values are empty if no object store is configured. The table omits the
    /// secret access key, which is inserted when the container starts.
    pub fn table(&self, chain: &str) -> Value {
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        let mut table = json!({
            "access_key_id": text(&self.access_key_id),
            "bucket": text(&self.bucket),
            "endpoint": text(&self.endpoint),
            "region": text(&self.region),
        });
        let (root, service) = if self.is_local() {
            ("", "")
        } else {
            (self.root(chain), self.backend.as_str())
        };
        if let Some(all) = table.as_object_mut() {
            all.insert("root".to_owned(), json!(root));
            all.insert("service_type".to_owned(), json!(service));
            if self.is_local() {
                all.insert("secret_access_key".to_owned(), json!(""));
            }
        }
        table
    }

    /// Returns a string that identifies where the chain writes in the object store. No other chain may use the same location. Returns
    /// `None` if no object store is configured.
    pub fn place(&self, chain: &str) -> Option<String> {
        let part = |value: &Option<String>| value.clone().unwrap_or_default();
        (!self.is_local()).then(|| {
            let (endpoint, bucket) = (part(&self.endpoint), part(&self.bucket));
            let root = self.root(chain).trim_matches('/');
            format!("opendal/{endpoint}/{bucket}/{root}")
        })
    }

    /// Returns the object store's credentials for the host to store. Returns an empty list if they are already stored, or if no object
    /// store is configured.
    pub fn password(&self, at: &CallContext<'_>) -> Result<Vec<Item>, Diagnostics> {
        if self.is_local() || at.kept(KEY_ID).is_some() {
            return Ok(Vec::new());
        }
        let Some(password) = &self.secret_access_key else {
            let message = format!("the {} backend requires a secret access key", self.backend);
            let hint = "pass `--storage-secret-access-key-file FILE`";
            return Err(refuse_with(
                "cloud-storage",
                "/secretAccessKey",
                message,
                hint,
            ));
        };
        let line = entry("secret_access_key", &json!(password.trim_end()));
        let id = self.access_key_id.clone().unwrap_or_default();
        Ok(vec![
            text_item(PASSWORD, &line, true),
            text_item(KEY_ID, &id, false),
        ])
    }
}
