//! Tests changing the addresses of nodes in a running network.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Exec, Failure, Http, Response};
use fabric_channel::model::Consensus;
use fabric_channel::read::channel_model;
use fabric_rehearsal::driver::Responder;

use super::*;

/// Returns spec entries for nodes that have an external host name in their certificates. If `published` is true, the nodes also use that
/// name as their address.
fn nodes(orderers: u32, published: bool) -> Value {
    let node = |name: String| {
        if published {
            json!({"name": name, "host": format!("{name}.example:443")})
        } else {
            json!({"name": name, "sans": [format!("{name}.example")]})
        }
    };
    let all: Vec<Value> = (0..orderers)
        .map(|number| node(format!("orderer{number}")))
        .collect();
    let org = json!({"name": "org1", "peers": [node("peer0".to_owned())]});
    json!({"orderers": all, "orgs": [org], "channels": [{"name": "mychannel"}]})
}

/// Returns the channel's consenter addresses, orderer endpoints and anchor peers.
fn known(ledger: &Ledger) -> [Vec<String>; 3] {
    let root = ledger.chain("mychannel").unwrap().root().clone();
    let model = channel_model("mychannel", &root).unwrap();
    let consenters: Vec<String> = match model.orderer.unwrap().consensus {
        Consensus::Etcdraft { consenters, .. } => consenters
            .iter()
            .map(|consenter| format!("{}:{}", consenter.host, consenter.port))
            .collect(),
        Consensus::Bft { consenters, .. } => consenters
            .iter()
            .map(|consenter| format!("{}:{}", consenter.host, consenter.port))
            .collect(),
        _ => Vec::new(),
    };
    let orgs = &model.organizations;
    let mut endpoints: Vec<String> = orgs.iter().flat_map(|org| org.endpoints.clone()).collect();
    endpoints.sort();
    let anchors = orgs.iter().flat_map(|org| &org.anchor_peers);
    let anchors = anchors.map(|anchor| format!("{}:{}", anchor.host, anchor.port));
    [consenters, endpoints, anchors.collect()]
}

fn notes(network: &mut Network, ledger: &mut Ledger) -> String {
    let first = "orderer/orderer0.orderer";
    let report = run_operation(network, ledger, "orderer-status", first, &json!({}));
    report
        .notes
        .iter()
        .map(|note| note.message.as_str())
        .collect()
}

#[test]
fn channels_learn_addresses_one_orderer_at_a_time() {
    for (release, kind, count) in [
        (Release::V2_5, Orderers::Raft, 3),
        (Release::V3_1, Orderers::Bft, 4),
    ] {
        let (mut network, mut ledger) = brought_up(Spec::new(release, kind, &nodes(count, false)));
        let none = json!({});
        let blocks = ledger.blocks();
        let update = |network: &mut Network, ledger: &mut Ledger| {
            run_operation(network, ledger, "address-update", "chain", &none)
        };
        update(&mut network, &mut ledger);
        assert_eq!(ledger.blocks(), blocks, "{kind:?}");
        assert_eq!(notes(&mut network, &mut ledger), "");

        network.change(&nodes(count, true)).unwrap();
        let told = notes(&mut network, &mut ledger);
        told.assert_contains("kubectl chain run address-update");
        let report = update(&mut network, &mut ledger);
        // The certificates already include the new host names, so no node reconnects. The new addresses take effect only after a
        // restart.
        let told = format!("{:?}", report.notes);
        let times = told.matches("only after a restart").count();
        assert_eq!(times, usize::try_from(count).unwrap(), "{told}");
        let wanted: Vec<String> = (0..count)
            .map(|number| format!("orderer{number}.example:443"))
            .collect();
        let anchors = vec!["peer0.example:443".to_owned()];
        assert_eq!(
            known(&ledger),
            [wanted.clone(), wanted, anchors],
            "{kind:?}"
        );
        // Expect one config block for each orderer, and one for the anchor peer.
        let made = u64::from(count) + 1;
        assert_eq!(ledger.blocks(), blocks + made, "{kind:?}");
        assert_eq!(notes(&mut network, &mut ledger), "");
        update(&mut network, &mut ledger);
        assert_eq!(ledger.blocks(), blocks + made, "{kind:?}");
        assert!(network.warnings.is_empty(), "{:?}", network.warnings);
        is_clean(&ledger, "moved");
    }
}

#[test]
fn address_update_and_renewal_keep_each_others_state() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &nodes(3, false));
    let (mut network, mut ledger) = brought_up(spec);
    network.change(&nodes(3, true)).unwrap();
    let none = json!({});
    run_operation(&mut network, &mut ledger, "address-update", "chain", &none);
    for operation in ["cert-renew", "address-update"] {
        run_operation(&mut network, &mut ledger, operation, "chain", &none);
        let state = network.state("orderer/orderer0.orderer", "stack").unwrap();
        assert_eq!(state["knownAs"], "orderer0.example:443", "{operation}");
        assert!(state["replaced"][0].is_string(), "{operation}: {state}");
    }
}

/// A simulated network in which the other consenters cannot reach the first orderer at its external address.
struct Unreachable(Ledger);

impl Responder for Unreachable {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        let mut response = self.0.http(node, port, http)?;
        let moved = known(&self.0)[0][0] == "orderer0.example:443";
        if http.path == "/metrics" && moved {
            let text = String::from_utf8_lossy(&response.body);
            let all = "consensus_etcdraft_active_nodes{channel=\"mychannel\"} 3";
            let fewer = "consensus_etcdraft_active_nodes{channel=\"mychannel\"} 2";
            response.body = text.replace(all, fewer).into_bytes();
        }
        Ok(response)
    }

    fn sleep(&mut self, ms: u32) {
        self.0.sleep(ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.0.clock_ms())
    }
}

#[test]
fn an_orderer_that_others_do_not_reach_is_put_back() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &nodes(3, false));
    let (mut network, ledger) = brought_up(spec);
    let before = known(&ledger);
    network.change(&nodes(3, true)).unwrap();
    let mut apart = Unreachable(ledger);
    let (none, faults) = (json!({}), Faults::none());
    let what = ("address-update", "chain");
    let ended = run(
        &mut network,
        &mut apart,
        what.0,
        what.1,
        &none,
        &[],
        &faults,
    );
    let text = format!("{:?}", ended.unwrap_err());
    for part in [
        "2 of the channel's consenters are active",
        "reverted to orderer0.orderer:7050",
    ] {
        text.assert_contains(part);
    }
    let mut after = known(&apart.0);
    // Sort the orderer endpoints before comparing, because their order does not matter.
    after[1].sort();
    assert_eq!(after, before);
    assert!(network.log.remembered.is_empty());
}

#[test]
fn a_name_that_a_certificate_has_not_is_refused_first() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &nodes(3, false));
    let (mut network, mut ledger) = brought_up(spec);
    let mut kinds = nodes(3, true);
    kinds["orderers"][2]["host"] = json!("elsewhere.example:443");
    network.change(&kinds).unwrap();
    let blocks = ledger.blocks();
    let what = ("address-update", "chain");
    let (none, faults) = (json!({}), Faults::none());
    let ended = done(&mut network, &mut ledger, what.0, what.1, &none, &faults);
    let text = format!("{:?}", ended.unwrap_err());
    text.assert_contains("elsewhere.example");
    text.assert_contains("cert-renew orderer only=orderer2");
    assert_eq!(ledger.blocks(), blocks);
}

/// A simulated network whose pods can resolve host names in the `example` domain, and can reach those hosts on port 443.
pub struct Routes(pub Ledger);

impl Responder for Routes {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        self.0.http(node, port, http)
    }

    fn exec(&mut self, _: &str, exec: &Exec) -> Result<Response, Failure> {
        let [host, port] = exec.command.last_chunk().unwrap();
        let code = match (host.split_once('.').unwrap().1, port.as_str()) {
            ("example", "443" | "") => 0,
            ("example", _) => 21,
            _ => 20,
        };
        Ok(Response {
            code,
            ..chain_rehearsal::done()
        })
    }

    fn sleep(&mut self, ms: u32) {
        self.0.sleep(ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.0.clock_ms())
    }
}

#[test]
fn an_address_that_cannot_lead_to_its_node_is_refused_first() {
    let spec = Spec::new(Release::V3_1, Orderers::Bft, &nodes(4, false));
    let (mut network, ledger) = brought_up(spec);
    let blocks = ledger.blocks();
    let mut pods = Routes(ledger);
    let mut update = |kinds: &Value, pods: &mut Routes| {
        network.change(kinds).unwrap();
        let (none, faults) = (json!({}), Faults::none());
        run(
            &mut network,
            pods,
            "address-update",
            "chain",
            &none,
            &[],
            &faults,
        )
    };
    for (place, host, told) in [
        (
            "/orderers/3/host",
            "orderer3.exampel:443",
            "orderer3.exampel, which does not resolve in the pod of orderer0.orderer",
        ),
        (
            "/orderers/1/host",
            "orderer1.example:444",
            "orderer1.example:444, which does not accept connections from the pod of orderer2.orderer",
        ),
        (
            "/orderers/2/host",
            "orderer1.example:443",
            "is already used by orderer1.orderer",
        ),
        (
            "/orgs/0/peers/0/host",
            "peer0.exampel:443",
            "an anchor peer of org1 has the address peer0.exampel, which does not resolve",
        ),
    ] {
        let mut kinds = nodes(4, true);
        *kinds.pointer_mut(place).unwrap() = json!(host);
        let faults = update(&kinds, &mut pods).unwrap_err();
        assert!(faults[0].message.contains(told), "{faults:?}");
        assert_eq!(pods.0.blocks(), blocks, "{host}");
    }
    let report = update(&nodes(4, true), &mut pods).unwrap();
    let told = format!("{:?}", report.notes);
    told.assert_lacks("only after a restart");
    assert_eq!(pods.0.blocks(), blocks + 5);
}

#[test]
fn a_peer_is_known_by_its_host_once_its_certificate_has_that() {
    let spec = Spec::new(Release::V2_5, Orderers::Raft, &nodes(1, false));
    let (mut network, mut ledger) = brought_up(spec);
    for (host, shown) in [
        ("elsewhere.example:443", "peer0.org1:7051"),
        ("peer0.example:443", "peer0.example:443"),
    ] {
        let mut kinds = nodes(1, false);
        kinds["orgs"][0]["peers"][0]["host"] = json!(host);
        network.change(&kinds).unwrap();
        let (peer, none) = ("peer/peer0.org1", json!({}));
        let report = run_operation(&mut network, &mut ledger, "peer-status", peer, &none);
        report.table.assert_contains(shown);
    }
}

/// A simulated network in which requests to nodes time out, and pods cannot resolve any host name.
struct Nameless;

impl Responder for Nameless {
    fn http(&mut self, _: &str, _: &str, _: &Http) -> Result<Response, Failure> {
        Err(Failure {
            kind: "timeout".to_owned(),
            message: "no answer".to_owned(),
        })
    }

    fn exec(&mut self, _: &str, _: &Exec) -> Result<Response, Failure> {
        Ok(Response {
            code: 20,
            ..chain_rehearsal::done()
        })
    }
}

#[test]
fn a_network_that_does_not_come_up_tells_the_host_that_leads_nowhere() {
    let (mut network, _) = brought_up(Spec::new(Release::V2_5, Orderers::Raft, &nodes(1, true)));
    let (none, faults) = (json!({}), Faults::none());
    let ended = run(
        &mut network,
        &mut Nameless,
        "bring-up",
        "chain",
        &none,
        &[],
        &faults,
    );
    let text = format!("{:?}", ended.unwrap_err());
    for part in ["no answer", "orderer0.example, which does not resolve"] {
        text.assert_contains(part);
    }
}
