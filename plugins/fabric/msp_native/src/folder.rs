//! Builds the `msp` and `tls` folders in the output directory. They use cryptogen's layout, so Fabric's tools can read them directly.
//! No pod mounts them.

use chain_plugin_sdk::{CallContext, Content, File, Ref, RenderedBuilder, Subject};
use fabric_identity::msp::config_yaml;
use fabric_identity::pem::split_certificates;
use fabric_service::{extra, item, kind};

/// Describes an output file whose content is a stored certificate or key. The argument `from` refers to that stored value.
fn kept(name: &str, from: Ref, secret: bool) -> File {
    File {
        name: name.to_owned(),
        content: Content::Kept(from),
        mode: if secret { 0o600 } else { 0o644 },
        secret,
    }
}

/// Adds the files that the `msp` folders of an organization and its members share: the CA certificates and the role configuration.
fn shared(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    org: &Subject,
    about: &extra::Org,
) -> RenderedBuilder {
    let of_org = |name: &str| at.own_of(&org.id, name);
    let mut builder = builder
        .add(kept("msp/cacerts/ca.pem", of_org(item::CA_CERT), false))
        .add(kept(
            "msp/tlscacerts/tlsca.pem",
            of_org(item::TLS_CA_CERT),
            false,
        ));
    for index in 0..u8::MAX {
        let intermediate = of_org(&format!("{}{index}", item::INTERMEDIATES));
        if at.host.kept(&intermediate).is_none() {
            break;
        }
        builder = builder.add(kept(
            &format!("msp/intermediatecerts/ca{index}.pem"),
            intermediate,
            false,
        ));
    }
    let tls_bundle = at.host.kept(&of_org(item::TLS_CA_CERT)).unwrap_or_default();
    let tls_bundle = String::from_utf8_lossy(&tls_bundle);
    for (index, pem) in split_certificates(&tls_bundle).skip(1).enumerate() {
        builder = builder.file(&format!("msp/tlsintermediatecerts/tlsca{index}.pem"), pem);
    }
    if about.node_ous {
        return builder.file("msp/config.yaml", config_yaml(None));
    }
    let admin = at.own_of(&format!("{}/Admin@{}", kind::USER, org.name), item::CERT);
    builder.add(kept("msp/admincerts/admin.pem", admin, false))
}

/// Adds the folder that others use to verify an organization, which is the `MSPDir` for `configtxgen`.
pub fn of_organization(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    org: &Subject,
    about: &extra::Org,
) -> RenderedBuilder {
    shared(builder, at, org, about)
}

/// Adds the folders of a node or user: the `msp` folder for `CORE_PEER_MSPCONFIGPATH`, and the TLS files.
pub fn of_member(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    subject: &Subject,
    org: &Subject,
    about: &extra::Org,
) -> RenderedBuilder {
    let (certificate, key) = if subject.kind == kind::USER {
        ("tls/client.crt", "tls/client.key")
    } else {
        ("tls/server.crt", "tls/server.key")
    };
    let tls_ca = at.own_of(&org.id, item::TLS_CA_CERT);
    shared(builder, at, org, about)
        .add(kept("msp/signcerts/cert.pem", at.own(item::CERT), false))
        .add(kept("msp/keystore/priv_sk", at.own(item::KEY), true))
        .add(kept(certificate, at.own(item::TLS_CERT), false))
        .add(kept(key, at.own(item::TLS_KEY), true))
        .add(kept("tls/ca.crt", tls_ca, false))
}
