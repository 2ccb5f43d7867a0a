//! Tessera's configuration file, in the three formats that its versions read.
//!
//! Up to 0.7, the file has one server and a socket file. In 0.8, it has a list of servers with socket objects. Since 0.9, the list has
//! plain addresses. Qubernetes includes templates for all three, and the container picks one from the version of its JAR. Here the
//! caller knows the version and gets one complete file.

use serde::Serialize;
use serde_json::{Value, json};
use thiserror::Error;
use zeroize::Zeroizing;

use crate::version::Version;

/// The port for peer connections.
pub const PEER_PORT: u16 = 9001;
/// The port of the third-party API, which applications call directly.
pub const THIRD_PARTY_PORT: u16 = 9080;
/// The directory for all of Tessera's files in qubernetes containers.
pub const FOLDER: &str = "/etc/quorum/qdata/tm";

/// An error from rendering the configuration.
#[derive(Debug, Error)]
pub enum TesseraConfigError {
    /// An inline key is not valid JSON.
    #[error("the inline key of the privacy manager is not valid JSON")]
    Key(#[source] serde_json::Error),
    /// A JSON serialization error. It cannot occur with these types.
    #[error("cannot serialize the privacy manager's configuration as JSON")]
    Render(#[source] serde_json::Error),
}

/// The format of the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// 0.7 and earlier: `server` and `unixSocketFile`.
    Single,
    /// 0.8: `serverConfigs` with `serverSocket`.
    Sockets,
    /// 0.9 and later: `serverConfigs` with `serverAddress`.
    Addresses,
}

impl Shape {
    /// Returns the format that this Tessera version reads.
    #[must_use]
    pub fn of_version(version: &Version) -> Self {
        if *version >= Version::new(0, 9, 0) {
            Self::Addresses
        } else if *version >= Version::new(0, 8, 0) {
            Self::Sockets
        } else {
            Self::Single
        }
    }
}

/// The location of the node's keys.
#[derive(Clone, PartialEq, Eq)]
pub enum KeySource {
    /// The keys are in separate files. Every version supports this.
    Files {
        /// The path of `tm.key`.
        private: String,
        /// The path of `tm.pub`.
        public: String,
        /// The path of a file with one password for each locked key.
        password_file: Option<String>,
    },
    /// The keys are in the configuration file, which must then be kept secret.
    Inline {
        /// The content of `tm.key`.
        private: Zeroizing<String>,
        /// The content of `tm.pub`.
        public: String,
    },
}

/// The connection settings of an external database.
#[derive(Clone, PartialEq, Eq)]
pub struct Jdbc {
    /// The JDBC URL, such as `jdbc:postgresql://...`. The image must include the driver.
    pub url: String,
    /// The database user.
    pub user: String,
    /// The password or a placeholder for it. With a real password, the file must be kept secret.
    pub password: String,
}

/// The PEM files for mutual TLS between peers.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The path of the node's key.
    pub key: String,
    /// The path of the node's certificate, which must include the host name that peers connect to.
    pub certificate: String,
    /// The path of the CA certificates that signed the nodes' certificates.
    pub authority: String,
}

/// The name of the default private state. The client uses it if a request does not specify a private state.
const USUAL_PRIVATE_STATE: &str = "private";

/// The configuration of one node's privacy manager.
#[derive(Clone, PartialEq, Eq)]
pub struct TesseraConfig {
    /// The directory for the database, the socket and the keystores.
    pub folder: String,
    /// The directory for the socket, if it differs from `folder`. An in-memory volume avoids a stale socket from an earlier process.
    pub socket_folder: Option<String>,
    /// The name by which peers reach this node.
    pub host: String,
    /// The address to listen on, if it differs from `host`. Behind a Service, this is `0.0.0.0`.
    pub bind_host: Option<String>,
    /// The port for peer connections.
    pub peer_port: u16,
    /// The port of the third-party API.
    pub third_party_port: u16,
    /// The peer URLs: all local nodes including this one, then the external nodes. They are written unchanged, with or without a
    /// trailing slash.
    pub peers: Vec<String>,
    /// The node's own keys.
    pub keys: KeySource,
    /// The public keys that receive every private transaction.
    pub always_send_to: Vec<String>,
    /// Whether to reject peers that are not in `peers`.
    pub use_white_list: bool,
    /// Enables party protection and private state validation (1.0.0 and later). Required if the genesis file has
    /// `privacyEnhancementsBlock`.
    pub privacy_enhancements: bool,
    /// An external database. Defaults to a file in `folder`.
    pub jdbc: Option<Jdbc>,
    /// TLS between peers (0.9 and later). The peer URLs must then start with `https`.
    pub tls: Option<TlsFiles>,
    /// Set this to the node's public key to enable multiple private states (Tessera 21.4.0 and later). The configuration assigns the key to
    /// the default private state.
    pub private_states_of: Option<String>,
}

impl TesseraConfig {
    /// Creates the configuration that qubernetes writes for a node with this host name.
    #[must_use]
    pub fn new(host: &str, peers: Vec<String>) -> Self {
        Self {
            folder: FOLDER.to_owned(),
            socket_folder: None,
            host: host.to_owned(),
            bind_host: None,
            peer_port: PEER_PORT,
            third_party_port: THIRD_PARTY_PORT,
            peers,
            keys: KeySource::Files {
                private: format!("{FOLDER}/tm.key"),
                public: format!("{FOLDER}/tm.pub"),
                password_file: None,
            },
            always_send_to: Vec::new(),
            use_white_list: false,
            privacy_enhancements: true,
            jdbc: None,
            tls: None,
            private_states_of: None,
        }
    }

    /// Converts an external node's `host:port` to a URL. A value that already has a scheme is returned unchanged.
    #[must_use]
    pub fn peer_url(place: &str) -> String {
        if place.contains("://") {
            place.to_owned()
        } else {
            format!("http://{place}")
        }
    }

    /// Returns the path of the socket that the client connects to.
    #[must_use]
    pub fn socket(&self) -> String {
        format!(
            "{}/tm.ipc",
            self.socket_folder.as_ref().unwrap_or(&self.folder)
        )
    }

    /// Renders the file as JSON with two-space indentation and a trailing newline. Fails if an inline key is not valid JSON.
    pub fn render(&self, shape: Shape) -> Result<Zeroizing<String>, TesseraConfigError> {
        let (server, server_configs, unix_socket_file) = match shape {
            Shape::Single => (Some(self.single()), None, Some(self.socket())),
            Shape::Sockets => (None, Some(self.sockets()), None),
            Shape::Addresses => (None, Some(self.addresses()), None),
        };
        let own_file = Jdbc {
            url: format!(
                "jdbc:h2:{}/db;MODE=Oracle;TRACE_LEVEL_SYSTEM_OUT=0",
                self.folder
            ),
            user: "sa".to_owned(),
            password: String::new(),
        };
        let jdbc = self.jdbc.as_ref().unwrap_or(&own_file);
        let mut features = json!({ "enablePrivacyEnhancements": self.privacy_enhancements });
        if let (Some(_), Some(features)) = (&self.private_states_of, features.as_object_mut()) {
            features.insert("enableMultiplePrivateStates".to_owned(), true.into());
        }
        let file = File {
            use_white_list: self.use_white_list,
            jdbc: JdbcEntry {
                username: &jdbc.user,
                password: &jdbc.password,
                url: &jdbc.url,
                auto_create_tables: true,
            },
            server,
            server_configs,
            peer: self.peers.iter().map(|url| json!({ "url": url })).collect(),
            keys: self.keys()?,
            always_send_to: &self.always_send_to,
            unix_socket_file,
            features: (shape == Shape::Addresses).then_some(features),
            resident_groups: self.private_states_of.as_ref().map(|key| {
                json!([{
                    "name": USUAL_PRIVATE_STATE, "members": [key],
                    "description": "the state of requests that name none",
                }])
            }),
        };
        let text = serde_json::to_string_pretty(&file).map_err(TesseraConfigError::Render)?;
        Ok(Zeroizing::new(text + "\n"))
    }

    fn keys(&self) -> Result<Value, TesseraConfigError> {
        Ok(match &self.keys {
            KeySource::Files {
                private,
                public,
                password_file: None,
            } => json!({
                "passwords": [],
                "keyData": [{ "privateKeyPath": private, "publicKeyPath": public }],
            }),
            KeySource::Files {
                private,
                public,
                password_file: Some(file),
            } => json!({
                "passwordFile": file,
                "keyData": [{ "privateKeyPath": private, "publicKeyPath": public }],
            }),
            KeySource::Inline { private, public } => {
                let private: Value =
                    serde_json::from_str(private).map_err(TesseraConfigError::Key)?;
                json!({
                    "passwords": [],
                    "keyData": [{ "config": private, "publicKey": public.trim_end() }],
                })
            }
        })
    }

    fn url(&self, port: u16) -> String {
        format!("{}://{}:{port}", self.scheme(port), self.host)
    }

    fn binding(&self, port: u16) -> Option<String> {
        let scheme = self.scheme(port);
        self.bind_host
            .as_ref()
            .map(|host| format!("{scheme}://{host}:{port}"))
    }

    /// Returns the URL scheme for `port`. Only peers use TLS, because applications connect from inside the cluster or through an
    /// Ingress.
    fn scheme(&self, port: u16) -> &'static str {
        if self.tls.is_some() && port == self.peer_port {
            "https"
        } else {
            "http"
        }
    }

    fn single(&self) -> Value {
        json!({
            "port": self.peer_port,
            "hostName": format!("http://{}", self.host),
            "bindingAddress": self.any_binding(),
            "sslConfig": self.ssl(),
        })
    }

    /// Returns the listen address, which the two older formats always require.
    fn any_binding(&self) -> String {
        let any = || format!("http://0.0.0.0:{}", self.peer_port);
        self.binding(self.peer_port).unwrap_or_else(any)
    }

    fn sockets(&self) -> Vec<Value> {
        let host_name = format!("http://{}", self.host);
        vec![
            json!({
                "app": "ThirdParty",
                "enabled": true,
                "serverSocket": {
                    "type": "INET", "port": self.third_party_port, "hostName": host_name,
                },
                "communicationType": "REST",
            }),
            json!({
                "app": "Q2T",
                "enabled": true,
                "serverSocket": { "type": "UNIX", "path": self.socket() },
                "communicationType": "UNIX_SOCKET",
            }),
            json!({
                "app": "P2P",
                "enabled": true,
                "serverSocket": {
                    "type": "INET", "port": self.peer_port, "hostName": host_name,
                    "bindingAddress": self.any_binding(),
                },
                "sslConfig": self.ssl(),
                "communicationType": "REST",
            }),
        ]
    }

    fn addresses(&self) -> Vec<Value> {
        let mut third_party = json!({
            "app": "ThirdParty",
            "enabled": true,
            "serverAddress": self.url(self.third_party_port),
            "cors": { "allowedMethods": ["GET", "OPTIONS"], "allowedOrigins": ["*"] },
            "communicationType": "REST",
        });
        let mut peers = json!({
            "app": "P2P",
            "enabled": true,
            "serverAddress": self.url(self.peer_port),
            "sslConfig": self.ssl(),
            "communicationType": "REST",
        });
        for (server, port) in [
            (&mut third_party, self.third_party_port),
            (&mut peers, self.peer_port),
        ] {
            if let (Some(binding), Some(server)) = (self.binding(port), server.as_object_mut()) {
                server.insert("bindingAddress".to_owned(), binding.into());
            }
        }
        let client = json!({
            "app": "Q2T",
            "enabled": true,
            "serverAddress": format!("unix:{}", self.socket()),
            "communicationType": "REST",
        });
        vec![third_party, client, peers]
    }

    /// Builds the TLS settings. Without TLS files, TLS is off, but the keystore paths are still written, as in qubernetes. With TLS
    /// files, both sides present a certificate. Tessera's self-generated certificates are not used: they name the pod instead of its
    /// Service, so peers would reject them.
    fn ssl(&self) -> Value {
        let path = |name: &str| format!("{}/{name}", self.folder);
        if let Some(tls) = &self.tls {
            return json!({
                "tls": "STRICT",
                "generateKeyStoreIfNotExisted": false,
                "sslConfigType": "SERVER_AND_CLIENT",
                "serverTlsKeyPath": tls.key,
                "serverTlsCertificatePath": tls.certificate,
                "serverTrustCertificates": [tls.authority],
                "serverTrustMode": "CA",
                "clientTlsKeyPath": tls.key,
                "clientTlsCertificatePath": tls.certificate,
                "clientTrustCertificates": [tls.authority],
                "clientTrustMode": "CA",
                "knownClientsFile": path("knownClients"),
                "knownServersFile": path("knownServers"),
            });
        }
        json!({
            "tls": "OFF",
            "generateKeyStoreIfNotExisted": true,
            "serverKeyStore": path("server-keystore"),
            "serverKeyStorePassword": "quorum",
            "serverTrustStore": path("server-truststore"),
            "serverTrustStorePassword": "quorum",
            "serverTrustMode": "TOFU",
            "knownClientsFile": path("knownClients"),
            "clientKeyStore": path("client-keystore"),
            "clientKeyStorePassword": "quorum",
            "clientTrustStore": path("client-truststore"),
            "clientTrustStorePassword": "quorum",
            "clientTrustMode": "TOFU",
            "knownServersFile": path("knownServers"),
        })
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct File<'a> {
    use_white_list: bool,
    jdbc: JdbcEntry<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server_configs: Option<Vec<Value>>,
    peer: Vec<Value>,
    keys: Value,
    always_send_to: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    unix_socket_file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    features: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resident_groups: Option<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JdbcEntry<'a> {
    username: &'a str,
    password: &'a str,
    url: &'a str,
    auto_create_tables: bool,
}

#[cfg(test)]
mod tests;
