//! The trait for signing envelopes and proposals.

/// An identity that can sign, such as a client, an administrator, a peer or an orderer.
///
/// `fabric-identity` implements this trait, so the crates that build envelopes and proposals need no signing code.
pub trait Signer {
    /// Returns the signer's encoded [`SerializedIdentity`](crate::msp::SerializedIdentity), for `SignatureHeader.creator`.
    fn creator(&self) -> Vec<u8>;

    /// Signs the SHA-256 hash of `message`.
    ///
    /// An ECDSA signature must be DER-encoded and low-S, because Fabric rejects an `s` above half the curve order.
    fn sign(&self, message: &[u8]) -> Vec<u8>;
}
