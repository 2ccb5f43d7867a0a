//! TLS settings for a request to a pod.

use std::fmt;

/// How to speak TLS.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TlsSettings {
    /// The name that the server's certificate must have; sent as SNI.
    pub server_name: String,
    /// PEM of the roots that the server's certificate must come from. There is no other trust: not even this machine's.
    pub roots: Vec<u8>,
    /// For mutual TLS.
    pub identity: Option<Identity>,
}

/// A client certificate with its key. `Debug` does not show the key.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Identity {
    /// PEM of the certificate, then of those between it and its root.
    pub certificates: Vec<u8>,
    /// PEM of the key: PKCS#8, SEC1 or PKCS#1.
    pub key: Vec<u8>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}
