//! TLS settings for a request to a pod.

use std::fmt;

/// The TLS settings of a client connection.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TlsSettings {
    /// The name that the server's certificate must have; sent as SNI.
    pub server_name: String,
    /// The trusted root certificates in PEM. No other roots are trusted, including the system's roots.
    pub roots: Vec<u8>,
    /// The client identity for mutual TLS.
    pub identity: Option<Identity>,
}

/// A client certificate with its key. `Debug` does not show the key.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The client certificate followed by its intermediates, in PEM.
    pub certificates: Vec<u8>,
    /// The private key in PEM: PKCS#8, SEC1 or PKCS#1.
    pub key: Vec<u8>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}
