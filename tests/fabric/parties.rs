//! Tests two parties with separate namespaces. The second party joins the first party's channel by exchanging one file in each
//! direction. Transactions that both must sign are exchanged as files too.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::front::Front;
use super::live::picture;
use super::plane::plane;

/// Returns all private keys of a chain across namespaces, in the forms in which they could leak: PEM lines and raw scalars.
async fn secrets(of: &Operator, chain: &str) -> Vec<Vec<u8>> {
    let kind = ApiKind::known("", "Secret").unwrap();
    let labels = format!("chain.dev/chain={chain}");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    let mut all = Vec::new();
    for secret in of.admin.list(&kind, "", query).await.unwrap() {
        for value in secret["data"].as_object().unwrap().values() {
            let text = BASE64.decode(value.as_str().unwrap()).unwrap();
            let text = String::from_utf8_lossy(&text);
            if !text.contains("PRIVATE KEY") {
                continue;
            }
            let lines = text.lines().filter(|line| !line.contains("-----"));
            let lines: Vec<&str> = lines.collect();
            // Use only the first two lines of the PEM body. The third line contains only the public key, which is not a secret.
            all.extend(lines.iter().take(2).map(|line| line.as_bytes().to_vec()));
            let der = BASE64.decode(lines.concat()).unwrap();
            // The key is SEC1 inside PKCS#8, and the private scalar is a 32-byte octet string.
            let at = der.windows(2).position(|header| header == [4, 32]).unwrap();
            all.push(der[at + 2..at + 34].to_vec());
        }
    }
    all
}

/// Returns whether `bytes` contain `secret` in raw, hex or Base64 form.
fn tells(bytes: &[u8], secret: &[u8]) -> bool {
    let hex: String = secret.iter().map(|byte| format!("{byte:02x}")).collect();
    let within = |needle: &[u8]| bytes.windows(needle.len()).any(|part| part == needle);
    within(secret) || within(hex.as_bytes()) || within(BASE64.encode(secret).as_bytes())
}

/// Copies a file from one party to the other, and returns the file's name. Exactly one new file must have a name that contains `part`.
fn carry(from: &Operator, to: &Operator, part: &str, sent: &mut Vec<Vec<u8>>) -> String {
    let mut fresh = Vec::new();
    for entry in std::fs::read_dir(from.home.path()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let path = to.home.path().join(&name);
        if name.contains(part) && !path.exists() {
            fresh.push(name);
        }
    }
    let [name] = fresh.as_slice() else {
        panic!("{fresh:?}");
    };
    let bytes = std::fs::read(from.home.path().join(name)).unwrap();
    std::fs::write(to.home.path().join(name), &bytes).unwrap();
    sent.push(bytes);
    name.clone()
}

/// Asserts that each health probe uses a unique transaction ID. A peer rejects a proposal while it processes another proposal with the same
/// ID. A rejected probe could not observe the nodes of other parties.
fn assert_probes_use_unique_ids(front: &Front, party: &Operator) {
    front.ledger().audit.proposals = Some(Vec::new());
    for _ in 0..2 {
        party.output("status pair --probe");
    }
    let mut proposals = front.ledger().audit.proposals.take().unwrap();
    proposals.sort();
    assert!(!proposals.is_empty());
    assert_eq!(proposals.windows(2).find(|pair| pair[0] == pair[1]), None);
}

/// Adds and removes an orderer of party beta, as the guide describes. Party alpha has the default ordering organization, and importing
/// beta's bundle must not replace it.
fn add_and_remove_orderer(alpha: &Operator, beta: &Operator) {
    let sign = |command: &str| {
        let output = beta.run(command);
        let mut words = output
            .split_whitespace()
            .skip_while(|word| *word != "--file");
        let file = carry(beta, alpha, words.nth(1).expect(&output), &mut Vec::new());
        alpha.run(&format!("run channel-submit shared --file {file}"));
    };
    let (code, _, warnings) = alpha.output("apply pair --orderer-logging warning --dry-run");
    assert_eq!(code, Some(0), "{warnings}");
    warnings.assert_contains("pauses the network for all parties");
    let recipient = "age14psj54ak3fq42hfvatn6hmzv7tch54snhfm0f78swgsxkfflfg8swl55qv";
    let refusal = alpha.fails(&format!(
        "backup pair -o pair.age -r {recipient} --volumes stop"
    ));
    refusal.assert_contains("would lose quorum");
    refusal.assert_lacks("plan: stop");
    beta.fails("run orderer-add")
        .assert_contains("orderer-add org=NAME");
    let add = "run orderer-add org=pordb name=orderer0";
    beta.run(add).assert_contains(add);
    beta.run("diff pair");
    sign(add);
    sign(add);
    beta.run(add)
        .assert_contains("orderer0.pordb is a consenter");
    alpha.write_file(
        "beta.yaml",
        &beta.run("export pair --party beta --reach cluster"),
    );
    alpha.run("join -f beta.yaml");
    let status = alpha.run("status pair");
    status.assert_contains("orderer0.porder");
    status.assert_contains("beta-orderer0.pordb");
    beta.fails("stop orderer0.pordb")
        .assert_contains("2 must run; this leaves 1");
    let remove = "run orderer-remove orderer0.pordb";
    sign(remove);
    beta.run("stop orderer0.pordb --allow-quorum-loss");
    beta.run(remove)
        .assert_contains("removed orderer orderer0.pordb");
    // After beta has removed its orderers, the next apply must not add the default ordering organization.
    let objects = beta.run("apply pair --orgs ptwo --dry-run=server");
    objects.assert_contains("statefulset.apps/pair-peer0");
    objects.assert_lacks("statefulset.apps/pair-orderer");
    alpha
        .run("run channel-update shared batchTimeout=3s")
        .assert_contains("updated channel");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_second_party_comes_into_the_channel_and_signs_in_a_home_of_its_own() {
    let front = Front::of(plane(), "pair");
    let (alpha, beta) = (
        Operator::new(plane(), "fabricalpha").await,
        Operator::new(plane(), "fabricbeta").await,
    );
    let base = "--stack fabric --peers 1 --channel shared --chaincode kv=example/kv:1 --wait";
    alpha.run(&format!(
        "create pair {base} --orgs pone --orderer-org porder --orderers 1"
    ));
    let from_alpha = alpha.run("export pair --party alpha --reach cluster");
    from_alpha.assert_lacks("PRIVATE");
    from_alpha.assert_contains("orderer0.porder.svc:7050");

    // The joining party receives the channel's block, and runs no orderers.
    beta.write_file("alpha.yaml", &from_alpha);
    let (code, out, said) = beta.output(&format!(
        "join -f alpha.yaml {base} --orgs ptwo --orderer-org pordb"
    ));
    assert_eq!(code, Some(0), "{out}\n{said}");
    said.assert_contains("are not members yet");
    let status = beta.run("status pair -o json");
    status.assert_contains("peer0.ptwo");
    status.assert_lacks(r#""kind": "orderer""#);

    // The second party's export contains its organization and the same channel.
    let from_beta = beta.run("export pair --party beta --reach cluster");
    let configured = |text: &str| {
        let tree: Value = serde_yaml::from_str(text).unwrap();
        tree["spec"]["configured"]["channel/shared"].clone()
    };
    assert_eq!(configured(&from_alpha), configured(&from_beta));
    assert!(!configured(&from_alpha).is_null());

    // The first party imports that export, and its own objects do not change.
    alpha.write_file("beta.yaml", &from_beta);
    let sets = alpha.of_chain("apps", "StatefulSet").await;
    alpha.run("join -f beta.yaml");
    assert_eq!(alpha.of_chain("apps", "StatefulSet").await, sets);
    // The new organization can now be added. At this point, the first party's signature is enough.
    let said = alpha.fails("run channel-add-org shared org=nobody --chain pair");
    said.assert_contains("ptwo");
    alpha.run("run channel-add-org shared org=ptwo --chain pair");
    let (code, out, said) = beta.output("run bring-up --chain pair");
    assert_eq!(code, Some(0), "{out}\n{said}");
    out.assert_contains("to MAJORITY Endorsement");
    let seen = picture(&front.ledger(), "shared");
    let members = ["PoneMSP", "PtwoMSP"].map(|msp_id| (msp_id.to_owned(), true));
    assert_eq!(seen.members, members.into());
    assert_eq!(seen.nodes.len(), 3, "{seen:?}");

    let mut sent = Vec::new();
    beta.run("run chaincode-deploy kv --chain pair");
    for _ in 0..2 {
        beta.run("run chaincode-deploy kv --chain pair");
        let seen = picture(&front.ledger(), "shared");
        let approved = seen.lifecycle.contains("approval/PtwoMSP/kv/1");
        assert!(approved, "{seen:?}");
        assert_eq!(seen.raised, [(("kv".to_owned(), 1), 1)].into());
    }

    // An invocation that both parties must endorse: alpha proposes it, beta endorses it, and alpha submits it.
    alpha.run(r#"run chaincode-invoke kv --chain pair call=["add","n","1"]"#);
    let proposal = carry(&alpha, &beta, "kv-invoke-", &mut sent);
    beta.run(&format!(
        "run chaincode-endorse shared --chain pair --file {proposal}"
    ));
    let endorsed = carry(&beta, &alpha, "-PtwoMSP.pb", &mut sent);
    let finish = format!("run chaincode-endorse shared --chain pair --file {endorsed}");
    for _ in 0..2 {
        alpha.run(&finish);
        let said = beta.run(r#"run chaincode-query kv --chain pair call=["get","n"]"#);
        assert_eq!(said.trim(), "1");
    }

    // Beta replaces its key without alpha's signature.
    beta.run("rotate User1@ptwo");

    // An update that both parties must sign: one party signs it, and the other submits it.
    let sequence = picture(&front.ledger(), "shared").sequence;
    let wish = alpha
        .command("run channel-update shared --chain pair")
        .arg(r#"policies={"Endorsement":"ANY Endorsement"}"#)
        .output()
        .unwrap();
    assert!(wish.status.success(), "{wish:?}");
    let open = carry(&alpha, &beta, "shared-update.pb", &mut sent);
    let alone = format!("run channel-submit shared --chain pair --file {open}");
    let said = alpha.fails(&alone);
    said.assert_contains("still missing: PtwoMSP");
    let said = beta.run(&format!(
        "run channel-sign shared --chain pair --file {open}"
    ));
    said.assert_contains("signed by PtwoMSP");
    let signed = carry(&beta, &alpha, ".pb", &mut sent);
    let both = format!("{alone} --file {signed}");
    for party in [&beta, &alpha] {
        party.run(&both);
        let seen = picture(&front.ledger(), "shared");
        assert_eq!(seen.sequence, sequence + 1);
    }
    // Beta still has the update file from alpha. The command must not overwrite that file, and writes the second update under another name.
    let (code, out, said) = beta.output("run channel-update shared batchTimeout=1s");
    assert_eq!(code, Some(0), "{said}");
    said.assert_contains("shared-update.pb was not replaced");
    out.assert_contains(&format!("--file shared-config-{}-", sequence + 2));
    // After this update, one endorsement is enough.
    alpha.run(r#"run chaincode-invoke kv --chain pair call=["add","n","1"]"#);
    let said = beta.run(r#"run chaincode-query kv --chain pair call=["get","n"]"#);
    assert_eq!(said.trim(), "2");

    assert_probes_use_unique_ids(&front, &beta);
    add_and_remove_orderer(&alpha, &beta);

    // No file that the parties exchanged contains a private key.
    let secrets = secrets(&alpha, "pair").await;
    assert!(secrets.len() > 20, "{}", secrets.len());
    sent.extend([from_alpha.into_bytes(), from_beta.into_bytes()]);
    assert_eq!(sent.len(), 6);
    for bytes in sent {
        assert!(!secrets.iter().any(|secret| tells(&bytes, secret)));
    }
}
