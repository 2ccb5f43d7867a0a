//! Signatures of Sigstore without a key of one's own: the maker logs in, signs with a key that lives for minutes, and a certificate
//! says who he was.
//!
//! What the user gives is therefore no key but [who must have signed](CertificateIdentity). A [`Bundle`] proves it without the
//! network: the certificate comes from an authority of the [trusted root](TrustedRoot), a log says that the signature was made
//! while the certificate was valid, and both are in public logs, where the maker can find what was signed in his name.

mod bundle;
mod certificate;
mod certificate_log;
mod checkpoint;
mod der;
mod envelope;
mod error;
mod identity;
mod json;
mod log_entry;
mod trusted_root;

pub use self::bundle::Bundle;
pub use self::error::SigstoreError;
pub use self::identity::CertificateIdentity;
pub use self::trusted_root::TrustedRoot;

use jiff::Timestamp;

use self::certificate::{Certificate, is_signed};
use self::envelope::Envelope;
use self::log_entry::Logged;

/// When the first certificate of a text in PEM ends. None where there is no certificate.
pub fn certificate_end(text: &str) -> Option<Timestamp> {
    let der = certificate::from_pem(text)?;
    Certificate::parse(&der).map(|certificate| certificate.to)
}

impl Bundle {
    /// Checks that somebody has signed some bytes.
    ///
    /// # Errors
    /// He has not, or the bundle does not prove it.
    pub fn verify(
        &self,
        bytes: &[u8],
        identity: &CertificateIdentity,
        root: &TrustedRoot,
    ) -> Result<(), SigstoreError> {
        let certificate = Certificate::parse(&self.certificate);
        let certificate = certificate.ok_or_else(|| SigstoreError::Bundle {
            why: "the certificate is corrupt".to_owned(),
        })?;
        let enveloped = self.envelope.as_ref().map(Envelope::signed);
        let signed = enveloped.as_deref().unwrap_or(bytes);
        if !is_signed(certificate.key, signed, &self.signature) {
            return Err(SigstoreError::Changed);
        }
        let content = match &self.envelope {
            Some(envelope) => {
                envelope.check(bytes)?;
                envelope.payload.as_slice()
            }
            None => bytes,
        };
        let about = Logged {
            signature: &self.signature,
            certificate: &self.certificate,
            content,
        };
        let entries = self.entries.iter();
        let checked = entries.map(|entry| entry.verify(&about, root));
        // One that is right is enough.
        let checked = checked.reduce(Result::or);
        let used = checked.unwrap_or(Err(SigstoreError::Unlogged))?;
        root.check(&certificate, used)?;
        identity.check(&certificate)
    }
}
