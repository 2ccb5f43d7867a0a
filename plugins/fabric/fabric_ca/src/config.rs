//! Renders `fabric-ca-server-config.yaml` for `fabric-ca-server` 1.5.

use serde_json::json;

/// Placeholder for the password, which `start.sh` replaces when the pod starts.
pub const PASSWORD_PLACEHOLDER: &str = "%CA_ADMIN_PASSWORD%";

/// The TLS mode of the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tls {
    /// The server listens without TLS.
    Off,
    /// The server generates a self-signed certificate for these names on each start.
    SelfSigned(Vec<String>),
    /// The server uses an existing certificate and key.
    Provided {
        /// The path of the certificate.
        certificate: String,
        /// The path of the private key.
        key: String,
    },
}

/// A second CA in the same server, which issues TLS certificates.
#[derive(Debug, Clone)]
pub struct TlsAuthority {
    /// The CA name that clients use.
    pub name: String,
    /// The path of the CA's certificate.
    pub certificate: String,
    /// The path of the CA's private key.
    pub key: String,
    /// The CA's home directory, which is in memory.
    pub home: String,
    /// The database file. Both CAs share it, so one registration and password work for both.
    pub database: String,
}

/// The settings of one CA server.
#[derive(Debug, Clone)]
pub struct Config {
    /// The CA name that clients use.
    pub name: String,
    /// The path of the CA's certificate.
    pub certificate: String,
    /// The path of the CA's private key.
    pub key: String,
    /// An in-memory directory for keys and for files that are created on each start.
    pub memory: String,
    /// The name of the bootstrap admin.
    pub admin: String,
    /// The TLS mode of the server.
    pub tls: Tls,
    /// The validity of enrollment certificates, as a Go duration.
    pub expiry: String,
    /// The validity of TLS certificates, as a Go duration.
    pub tls_expiry: String,
    /// How many times a password can be used to enroll, or -1 for no limit.
    pub max_enrollments: i32,
    /// The CA that issues TLS certificates.
    pub tls_authority: Option<TlsAuthority>,
    /// The type of the external database. Its address is passed in an environment variable.
    pub database: Option<String>,
}

impl Config {
    /// Returns the contents of the file. Strings use JSON quoting, which is valid YAML.
    ///
    /// The version is 1.5.0, because a server rejects a file with a version newer than its own. The `msp` directory is a link to an
    /// in-memory directory. The server copies the CA's key there, and that key must not reach a persistent volume. The server also
    /// looks only there for the key of its self-signed TLS certificate.
    pub fn text(&self) -> String {
        let quoted = |text: &str| json!(text).to_string();
        let path = |file: &str| quoted(&format!("{}/{file}", self.memory));
        let (enabled, certificate, key) = match &self.tls {
            Tls::Off => (false, quoted(""), quoted("")),
            // Without a key file name, the server generates both certificate and key, and stores the key in its keystore.
            Tls::SelfSigned(_) => (true, path("tls-cert.pem"), quoted("")),
            Tls::Provided { certificate, key } => (true, quoted(certificate), quoted(key)),
        };
        let hosts: Vec<String> = match &self.tls {
            Tls::SelfSigned(hosts) => hosts.iter().map(|host| quoted(host)).collect(),
            _ => Vec::new(),
        };
        let Self {
            max_enrollments,
            expiry,
            tls_expiry,
            ..
        } = self;
        let (name, ca_certificate, ca_key) = (
            quoted(&self.name),
            quoted(&self.certificate),
            quoted(&self.key),
        );
        let (admin, hosts) = (quoted(&self.admin), hosts.join(", "));
        let more = self
            .tls_authority
            .as_ref()
            .map_or_else(String::new, |authority| {
                let file = quoted(&format!("{}/fabric-ca-server-config.yaml", authority.home));
                format!("cafiles: [{file}]\n")
            });
        let database = match &self.database {
            Some(database) => format!("type: {database}\n  datasource: \"\""),
            None => "type: sqlite3\n  datasource: fabric-ca-server.db".to_owned(),
        };
        format!(
            "version: 1.5.0
port: 7054
debug: false
crlsizelimit: 512000
{more}tls:
  enabled: {enabled}
  certfile: {certificate}
  keyfile: {key}
  clientauth:
    type: noclientcert
ca:
  name: {name}
  certfile: {ca_certificate}
  keyfile: {ca_key}
crl:
  expiry: 24h
registry:
  maxenrollments: {max_enrollments}
  identities:
    - name: {admin}
      pass: \"{PASSWORD_PLACEHOLDER}\"
      type: client
      affiliation: \"\"
      attrs:
        hf.Registrar.Roles: \"*\"
        hf.Registrar.DelegateRoles: \"*\"
        hf.Registrar.Attributes: \"*\"
        hf.Revoker: true
        hf.GenCRL: true
        hf.AffiliationMgr: true
db:
  {database}
signing:
  default:
    usage:
      - digital signature
    expiry: {expiry}
  profiles:
    tls:
      usage:
        - signing
        - key encipherment
        - server auth
        - client auth
        - key agreement
      expiry: {tls_expiry}
csr:
  keyrequest:
    algo: ecdsa
    size: 256
  hosts: [{hosts}]
cfg:
  identities:
    passwordattempts: 10
bccsp:
  default: SW
  sw:
    hash: SHA2
    security: 256
    filekeystore:
      keystore: msp/keystore
operations:
  listenAddress: 127.0.0.1:9443
metrics:
  provider: disabled
"
        )
    }

    /// Returns the configuration file of the TLS CA. It inherits the admin and any external database from the main file.
    pub fn tls_text(&self) -> Option<String> {
        let quoted = |text: &str| json!(text).to_string();
        let authority = self.tls_authority.as_ref()?;
        let (name, certificate, key) = (
            quoted(&authority.name),
            quoted(&authority.certificate),
            quoted(&authority.key),
        );
        let expiry = &self.tls_expiry;
        let database = match &self.database {
            Some(_) => String::new(),
            None => format!(
                "db:\n  type: sqlite3\n  datasource: {}\n",
                quoted(&authority.database)
            ),
        };
        let usage = "[signing, key encipherment, server auth, client auth, key agreement]";
        Some(format!(
            "version: 1.5.0
ca:
  name: {name}
  certfile: {certificate}
  keyfile: {key}
{database}signing:
  default:
    usage: {usage}
    expiry: {expiry}
  profiles:
    tls:
      usage: {usage}
      expiry: {expiry}
bccsp:
  default: SW
  sw:
    hash: SHA2
    security: 256
    filekeystore:
      keystore: msp/keystore
"
        ))
    }
}
