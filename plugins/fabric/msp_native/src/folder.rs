//! The folders `msp` and `tls` for the output folder, in the layout of `cryptogen`: programs of Fabric read them as they
//! are. No pod mounts them.

use chain_plugin_sdk::{CallContext, Content, File, Ref, RenderedBuilder, Subject};
use fabric_identity::msp::config_yaml;
use fabric_identity::pem::split_certificates;
use fabric_service::{extra, item, kind};

/// A file that is a kept item.
fn kept(name: &str, from: Ref, secret: bool) -> File {
    File {
        name: name.to_owned(),
        content: Content::Kept(from),
        mode: if secret { 0o600 } else { 0o644 },
        secret,
    }
}

/// What the folders `msp` of an organisation and of its members have in common: its authorities, and who is what.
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

/// The folder by which others verify an organisation: `MSPDir` of `configtxgen`.
pub fn of_organization(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    org: &Subject,
    about: &extra::Org,
) -> RenderedBuilder {
    shared(builder, at, org, about)
}

/// The folders of a node or user: `CORE_PEER_MSPCONFIGPATH` of `peer`, and the files of its connections.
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
