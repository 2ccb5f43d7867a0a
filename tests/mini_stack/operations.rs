//! Tests operations and hooks against mock pods: the requests that they send, and the state that they store.

use super::*;
use chain_diagnostic::Diagnose as _;
use chain_rehearsal::TextAssertions as _;

/// The mock pods of a chain. The pods listed in `living` answer with the text `seat 17`. The field `remembered` records the state that the
/// operation stores. The pod named in `hanging` does not answer until the operation has stored some state.
struct Pods {
    words: SampleNames,
    living: BTreeSet<String>,
    hanging: Option<String>,
    said: Mutex<Vec<String>>,
    remembered: Mutex<Option<(String, String, Value)>>,
    spoke: Mutex<Option<TlsSettings>>,
}

impl StepExecutor for Pods {
    async fn exec(
        &self,
        on: &Subject,
        container: &str,
        command: &[String],
        _stdin: &[u8],
        _tty: bool,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        assert_eq!(container, self.words.translate("chorus"));
        let line = format!("{}: {}", on.id, command.join(" "));
        self.said.lock().unwrap().push(line);
        if self.hanging.as_ref() == Some(&on.id) {
            let remembered = async {
                while self.remembered.lock().unwrap().is_none() {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            };
            let waited = tokio::time::timeout(Duration::from_secs(20), remembered).await;
            assert!(waited.is_ok(), "one that hangs holds up the others");
        }
        if self.living.contains(&on.id) {
            return Ok(streams(0, b"seat 17\n".to_vec(), b""));
        }
        Err(Failure {
            kind: "timeout".to_owned(),
            message: "no answer".to_owned(),
        })
    }

    async fn http(
        &self,
        _on: &Subject,
        _port: u16,
        request: &Http,
        tls: Option<TlsSettings>,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        *self.spoke.lock().unwrap() = tls;
        Ok(Response {
            code: 200,
            ..streams(0, request.body.clone(), b"")
        })
    }

    async fn logs(
        &self,
        _on: &Subject,
        _container: &str,
        _since_ms: u64,
        _limit: u32,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        unreachable!("it reads no logs")
    }

    async fn wait(
        &self,
        _on: &Subject,
        _condition: &Value,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        unreachable!("it waits for nothing")
    }

    async fn remember(&self, on: &Subject, key: &str, state: Value) -> Result<Response, Failure> {
        let all = (on.id.clone(), key.to_owned(), state);
        *self.remembered.lock().unwrap() = Some(all);
        Ok(done())
    }

    async fn amend(&self, _patch: Value) -> Result<Response, Failure> {
        unreachable!("it leaves the spec alone")
    }

    async fn renew(&self, _on: &Subject, _items: &[String]) -> Result<Response, Failure> {
        unreachable!("it makes nothing again")
    }

    fn now_ms(&self) -> u64 {
        NOW
    }

    fn says(&self, _on: &Subject, _text: &str) {}
}

/// Calls the `before-add` hook for a new node, and returns the state that the hook stores. Only the nodes listed in `living` answer
/// requests.
pub(super) fn join(
    words: SampleNames,
    node: &str,
    living: &[&str],
    hanging: Option<&str>,
    resolved: &Resolved,
    outcome: &Outcome,
) -> Result<(String, String, Value), String> {
    let (service, operation) = hooks(&resolved.services, "before-add").next().unwrap();
    assert_eq!(service.role, words.translate("chorus"));
    let pods = Pods {
        words,
        living: living.iter().map(|node| words.translate(node)).collect(),
        hanging: hanging.map(|node| words.translate(node)),
        said: Mutex::default(),
        remembered: Mutex::default(),
        spoke: Mutex::default(),
    };
    let topology = expand::topology(resolved, outcome.subjects.clone());
    let start = OperationCall {
        service,
        services: &resolved.services,
        operation,
        subject: node,
        args: json!({}),
        files: Vec::new(),
        seed: [0; 32],
        secrets: Secrets::default(),
    };
    let scene = OperationScope {
        topology: &topology,
        public: &outcome.public,
        head: None,
        granted: &BTreeMap::new(),
        consents: &consent(words),
    };
    let driven = wait_for(run_operation(start, &scene, &runtime(), &pods));
    let id = outcome.public.facts[node][&words.translate("talker")]["id"].clone();
    let asked = format!(
        "{} join {}",
        words.translate("pebble"),
        id.as_str().unwrap()
    );
    for line in pods.said.lock().unwrap().iter() {
        line.assert_ends_with(&asked);
    }
    driven.map_err(|fault| fault.with_hints())?;
    Ok(pods.remembered.into_inner().unwrap().unwrap())
}

#[test]
fn an_operation_speaks_as_a_node_by_a_key_that_no_guest_sees() {
    for words in BOTH {
        let (runtime, run_inputs) = (runtime(), run_inputs(words));
        let granted = BTreeMap::new();
        let store = MemoryStore::new("demo");
        let prepared = form(words, 3, &store, &setting(&runtime, &run_inputs, &granted));
        let head = wait_for(store.load_head()).unwrap().unwrap().head;
        let resolved = resolved(words, 3);
        let service = service(&resolved, &words.translate("talker"));
        let node = prepared
            .outcome
            .subjects
            .iter()
            .find(|subject| subject.kind == "node")
            .unwrap();
        let topology = expand::topology(&resolved, prepared.outcome.subjects.clone());
        let consents = consent(words);
        let scene = OperationScope {
            topology: &topology,
            public: &prepared.outcome.public,
            head: Some(&head),
            granted: &granted,
            consents: &consents,
        };
        let greet = |operation: &Operation| {
            let secrets = wait_for(Secrets::of_operation(
                &store,
                &head,
                &prepared.outcome.public,
                &topology.subjects,
                &SecretsUser {
                    service,
                    operation,
                    subject: &node.id,
                    consents: &consents,
                },
            ))
            .unwrap();
            let pods = Pods {
                words,
                living: BTreeSet::new(),
                hanging: None,
                said: Mutex::default(),
                remembered: Mutex::default(),
                spoke: Mutex::default(),
            };
            let start = OperationCall {
                service,
                services: &resolved.services,
                operation,
                subject: &node.id,
                args: json!({}),
                files: Vec::new(),
                seed: [0; 32],
                secrets,
            };
            let done = wait_for(run_operation(start, &scene, &runtime, &pods));
            (
                done.map_err(|fault| fault.with_hints()),
                pods.spoke.into_inner().unwrap(),
            )
        };
        let operation = service
            .plugin
            .descriptor
            .operations
            .iter()
            .find(|operation| operation.name == "greet");
        let operation = operation.unwrap().clone();
        let (report, spoke) = greet(&operation);
        assert_eq!(report.unwrap().text, "hello");
        let listed = &head.subjects[&node.id].vaults[0];
        let vault =
            wait_for(store.read_vault(ClusterNamespace::home(&node.namespace), &node.id, listed))
                .unwrap();
        let key = (
            words.translate("talker"),
            words.translate("talker"),
            "seed".to_owned(),
        );
        let identity = spoke.unwrap().identity.unwrap();
        assert_eq!(identity.key, vault.items[&key].bytes);

        // An operation cannot use a secret that its descriptor does not declare.
        let (report, spoke) = greet(&Operation {
            secrets: Vec::new(),
            ..operation
        });
        let fault = report.map(|_| ()).unwrap_err();
        fault.assert_contains("secret `seed` of");
        fault.assert_contains("`secrets`");
        assert!(spoke.is_none());
    }
}
