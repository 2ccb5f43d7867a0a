use chain_plugin_sdk::{Act, Failure, Outcome, Response, Turn};
use quorum_service::{CHAIN, CONSENSUS, fixture};

use super::failure::decode;
use super::*;

/// The example of Solidity's documentation, under "Error handling".
const NOT_ENOUGH: &str = "0x08c379a0\
    0000000000000000000000000000000000000000000000000000000000000020\
    000000000000000000000000000000000000000000000000000000000000001a\
    4e6f7420656e6f7567682045746865722070726f76696465642e000000000000";

/// Runs the operation on two nodes, of which node0 is down, and returns the result and the warnings. `answers` maps a method, or a
/// method and its second parameter, to node1's result. A result with a `message` is an error.
fn run(answers: &Value) -> (Value, usize) {
    let consensus = json!({"kind": "qbft", "blockPeriodMs": 1000, "identity": "node", "members": [],
        "genesis": {"difficulty": "", "mixHash": "", "extraData": ""}});
    let host = fixture::host(2).fact(CHAIN, CONSENSUS, &consensus);
    let request = fixture::request("stack", NAME, CHAIN, &json!({"id": "0x01"}));
    let mut operation = start(fixture::topology(2, 0), &request, &host).unwrap();
    let (mut outcomes, mut height) = (Vec::new(), 9);
    let mut respond = |call: &Value| {
        let method = call["method"].as_str().unwrap();
        let exact = answers.get(format!(
            "{method} {}",
            call["params"][1].as_str().unwrap_or_default()
        ));
        let mut result = exact.unwrap_or(&answers[method]).clone();
        if method == "eth_getBlockByNumber" {
            height += 1;
            result = json!({"number": format!("{height:#x}"), "baseFeePerGas": "0x7"});
        }
        let key = if result.get("message").is_some() {
            "error"
        } else {
            "result"
        };
        json!({"id": call["id"], key: result})
    };
    loop {
        let steps = match operation.next(std::mem::take(&mut outcomes)) {
            Turn::Steps(steps) => steps,
            Turn::Done(report) => {
                return (
                    serde_json::from_str(&report.table).unwrap(),
                    report.notes.len(),
                );
            }
            Turn::Failed(why) => panic!("{why:?}"),
        };
        for step in steps {
            let body = match &step.act {
                Act::Http(_) if step.on == "node/node0" => Err(Failure {
                    kind: "refused".to_owned(),
                    message: String::new(),
                }),
                Act::Http(http) => Ok(match serde_json::from_slice(&http.body).unwrap() {
                    Value::Array(calls) => calls.iter().map(&mut respond).collect(),
                    call => respond(&call),
                }),
                _ => Ok(Value::Null),
            };
            let answer = body.map(|body| Response {
                code: 200,
                body: body.to_string().into_bytes(),
                more: "{}".to_owned(),
            });
            outcomes.push(Outcome { at_ms: 0, answer });
        }
    }
}

#[test]
fn revert_data_is_decoded() {
    assert_eq!(decode(NOT_ENOUGH), r#"Error("Not enough Ether provided.")"#);
    assert_eq!(
        decode(&format!("0x4e487b71{:064x}", 0x12)),
        "Panic(0x12): division by zero"
    );
    assert_eq!(decode("0x82b42900"), "custom error 0x82b42900");
    assert_eq!(decode("0x"), "the contract gave no reason");
    for malformed in [
        &NOT_ENOUGH[..150],
        &format!("0x08c379a0{}", "ff".repeat(64)),
    ] {
        assert!(decode(malformed).starts_with("custom error 0x08c379a0 with"));
    }
}

#[test]
fn a_receipt_is_explained() {
    let mined = |status: &str, used: u64, estimate: u64| {
        let (result, warnings) = run(&json!({
            "eth_getTransactionReceipt": {"blockNumber": "0x5", "status": status, "gasUsed": format!("{used:#x}")},
            "eth_getTransactionByHash": {"from": "0xa", "gas": "0xc350"},
            "eth_estimateGas": format!("{estimate:#x}"),
            "eth_call 0x4": "0x",
            "eth_call 0x5": {"message": "execution reverted", "data": NOT_ENOUGH},
        }));
        assert_eq!(
            (warnings, &result["block"], &result["pendingOn"]),
            (0, &json!(5), &json!([]))
        );
        result
    };
    assert_eq!(mined("0x1", 50_000, 0)["status"], "committed");
    let reverted = mined("0x0", 49_000, 50_000);
    assert_eq!(
        (&reverted["status"], &reverted["revertData"]),
        (&json!("reverted"), &json!(NOT_ENOUGH))
    );
    assert_eq!(mined("0x0", 50_000, 0)["status"], "out-of-gas");
    let nested = mined("0x0", 49_500, 70_000);
    assert_eq!(
        nested["message"],
        "ran out of gas in block 5: its limit is 50000, but it needs about 70000"
    );
}

#[test]
fn a_waiting_transaction_is_explained() {
    for (nonce, price, balance, status) in [
        (1, 9, 99, "replaced"),
        (2, 9, 99, "pending"),
        (3, 9, 99, "pending"),
        (4, 9, 99, "missing-nonce"),
        (2, 6, 99, "low-price"),
        (2, 8, 99, "low-price"),
        (2, 9, 89, "low-balance"),
    ] {
        let hex = |number: u32| format!("{number:#x}");
        let (result, warnings) = run(&json!({
            "eth_getTransactionByHash": {"from": "0xa", "nonce": hex(nonce), "gasPrice": hex(price), "gas": "0xa"},
            "eth_getTransactionCount": "0x2",
            "eth_getTransactionCount pending": "0x3",
            "eth_getBalance": hex(balance),
            "eth_gasPrice": "0x9",
        }));
        assert_eq!(result["status"], status, "{result}");
        assert_eq!(result["missingNonce"], json!((nonce == 4).then_some(3)));
        assert_eq!((&result["pendingOn"], warnings), (&json!(["node1"]), 1));
    }
    let (result, _) = run(&json!({}));
    assert_eq!(
        (&result["status"], &result["unreachable"]),
        (&json!("unknown"), &json!(["node0"]))
    );
}
