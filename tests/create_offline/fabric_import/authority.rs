//! A CA for tests, which shares no code with the product.

use std::path::Path;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair,
    PublicKeyData, SanType,
};
use x509_parser::prelude::{
    FromDer as _, GeneralName, ParsedExtension, X509CertificationRequest, parse_x509_pem,
};

pub struct Authority {
    pub certificate: String,
    pub key: String,
    issuer: Issuer<'static, KeyPair>,
}

pub fn write(path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
    std::fs::create_dir_all(path.as_ref().parent().unwrap()).unwrap();
    std::fs::write(path, content).unwrap();
}

fn parameters(name: &str, unit: Option<&str>) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    if let Some(unit) = unit {
        parameters
            .distinguished_name
            .push(DnType::OrganizationalUnitName, unit);
    }
    parameters.use_authority_key_identifier_extension = true;
    parameters
}

impl Authority {
    /// Creates a root CA, or an intermediate CA below `parent`.
    pub fn new(name: &str, parent: Option<&Self>) -> Self {
        Self::edited(name, parent, |_| ())
    }

    /// Creates a CA. The `edit` callback can change the parameters of the CA's certificate.
    pub fn edited(name: &str, parent: Option<&Self>, edit: fn(&mut CertificateParams)) -> Self {
        let (mut parameters, key) = (
            parameters(name, None),
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        );
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        edit(&mut parameters);
        let certificate = match parent {
            Some(parent) => parameters.signed_by(&key, &parent.issuer),
            None => parameters.self_signed(&key),
        };
        Self {
            certificate: certificate.unwrap().pem(),
            key: key.serialize_pem(),
            issuer: Issuer::new(parameters, key),
        }
    }

    fn issue(&self, parameters: &CertificateParams, key: &impl PublicKeyData) -> String {
        parameters.signed_by(key, &self.issuer).unwrap().pem()
    }

    /// Writes the MSP folder of a node or user, and the TLS folder of a node.
    pub fn enroll(&self, folder: &Path, role: &str) {
        let name = folder.file_name().unwrap().to_str().unwrap();
        let mut parameters = parameters(name, Some(role));
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        write(
            folder.join("msp/signcerts/cert.pem"),
            self.issue(&parameters, &key),
        );
        write(folder.join("msp/keystore/priv_sk"), key.serialize_pem());
        // Add an unrelated private key. A real keystore often has such keys, because each enrollment at a Fabric CA adds a new one.
        write(
            folder.join("msp/keystore/0a_sk"),
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
                .unwrap()
                .serialize_pem(),
        );
        if !name.contains('@') {
            let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
            parameters.subject_alt_names = vec![SanType::DnsName(name.try_into().unwrap())];
            write(folder.join("tls/server.crt"), self.issue(&parameters, &key));
            write(folder.join("tls/server.key"), key.serialize_pem());
        }
    }

    /// Verifies and signs a CSR. The `edit` callback can change the requested certificate parameters before signing.
    pub fn sign(&self, csr: &[u8], edit: fn(&mut CertificateParams)) -> String {
        let der = parse_x509_pem(csr).unwrap().1.contents;
        let request = X509CertificationRequest::from_der(&der).unwrap().1;
        request.verify_signature().unwrap();
        let info = &request.certification_request_info;
        let name = info
            .subject
            .iter_common_name()
            .next()
            .unwrap()
            .as_str()
            .unwrap();
        let unit = info
            .subject
            .iter_organizational_unit()
            .next()
            .map(|unit| unit.as_str().unwrap());
        let mut parameters = parameters(name, unit);
        for extension in request.requested_extensions().unwrap() {
            let ParsedExtension::SubjectAlternativeName(names) = extension else {
                continue;
            };
            for name in &names.general_names {
                if let GeneralName::DNSName(host) = *name {
                    parameters
                        .subject_alt_names
                        .push(SanType::DnsName(host.try_into().unwrap()));
                }
            }
        }
        edit(&mut parameters);
        self.issue(
            &parameters,
            &RequestedKey(&info.subject_pki.subject_public_key.data),
        )
    }
}

struct RequestedKey<'a>(&'a [u8]);

impl PublicKeyData for RequestedKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static rcgen::SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}
