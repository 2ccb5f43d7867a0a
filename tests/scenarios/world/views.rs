//! Breaks a node while its pod stays ready, and compares what `status`, `doctor` and the dashboard report about the chain.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::Value;

use super::World;
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{is_ready, items, text};
use crate::scenarios::wait_until;
use crate::support::dashboard::Dashboard;

impl World {
    /// Disconnects a node, or makes it lag far behind the other nodes. Does nothing if that would halt the chain.
    pub(super) fn break_node(&mut self, node: &str, isolates: bool) -> Vec<Outcome> {
        let (network, member) = (self.network(), self.chain.member(node));
        let mut network = network.lock().unwrap();
        if self.now.pods.get(node).is_some_and(is_ready) && network.has_quorum_without(&member) {
            if isolates {
                network.isolated.insert(member);
            } else {
                network.hold_back(&member);
            }
            self.count("broken node");
        }
        Vec::new()
    }

    /// Checks that `status`, `doctor` and the dashboard agree on whether the chain can commit. Also checks that none of them counts an
    /// inactive voter.
    pub(super) fn compare_views(&mut self) -> Checked {
        let plain = self.document("status -o json");
        let (probed, doctor) = (
            self.document("status --probe -o json"),
            self.document("doctor -o json"),
        );
        let (has_quorum, spare, broken) = {
            let network = self.network();
            let network = network.lock().unwrap();
            (
                network.has_quorum(),
                network.spare_voters(),
                network.broken(),
            )
        };
        let state = |view: &Value| text(&view["commits"]["state"]).to_owned();
        let page = self.dashboard(|page| state(page) != "unknown" || state(&doctor) == "unknown");
        let states = [&probed, &doctor, &page].map(state);
        require!(
            "views",
            states.iter().all(|other| *other == states[0])
                && [&states[0], "unknown"].contains(&&*state(&plain))
                && (has_quorum || states[0] != "yes"),
            "status says {}; status --probe, doctor and the dashboard say {states:?}",
            state(&plain)
        );
        for node in broken {
            require!(
                "diagnosis",
                items(&doctor["findings"]).any(|finding| text(&finding["message"]).contains(&node)),
                "doctor does not name {node}"
            );
        }
        for tolerance in [
            &plain["faultTolerance"],
            &probed["faultTolerance"],
            &page["tolerance"],
        ] {
            require!(
                "spare",
                tolerance["voters"].as_u64().unwrap_or(0) <= spare as u64,
                "{spare} voters are spare, but a view has {tolerance}"
            );
        }
        Ok(())
    }

    pub fn document(&mut self, line: &str) -> Value {
        self.run(&format!("{line} > view.json"));
        let document = std::fs::read(self.user.home.path().join("view.json")).unwrap();
        let document: Value = serde_json::from_slice(&document).unwrap();
        let listed = items(&document["items"]).find(|chain| chain["name"] == *self.name);
        listed.unwrap_or(&document).clone()
    }

    /// Polls the dashboard until its data about the chain satisfies the predicate (`is_complete`), and returns that data.
    pub fn dashboard(&self, is_complete: impl Fn(&Value) -> bool) -> Value {
        let dashboard = Dashboard::start(&self.user);
        let url = url::Url::parse(&dashboard.url).unwrap();
        let mut chain = Value::Null;
        wait_until("the dashboard has a verdict", || {
            let mut stream = TcpStream::connect(url.authority()).unwrap();
            let (path, host) = (url.path(), url.authority());
            write!(
                stream,
                "GET {path}state HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"
            )
            .unwrap();
            let mut response = String::new();
            stream.read_to_string(&mut response).unwrap();
            let state: Value =
                serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
            let found = items(&state["chains"]).find(|chain| chain["name"] == *self.name);
            chain = found.cloned().unwrap_or_default();
            !chain.is_null() && is_complete(&chain)
        });
        chain
    }
}
