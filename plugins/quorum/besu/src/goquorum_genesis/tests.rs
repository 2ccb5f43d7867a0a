use super::*;
use crate::tests::consensus;

fn file(config: &Value) -> Value {
    json!({"config": config, "alloc": {}, "difficulty": "0x1", "gasLimit": "0xE0000000"})
}

fn translated(file: &Value) -> Result<Value, String> {
    let text = translate(&file.to_string(), &consensus("qbft"));
    let text = text.map_err(|faults| faults[0].message.clone())?;
    Ok(serde_json::from_str::<Value>(&text).unwrap()["config"].take())
}

#[test]
fn transitions_stand_under_qbft_and_the_largest_contract_holds_for_all_blocks() {
    let contract = format!("0x{:040x}", 0x8888);
    let given = file(&json!({
        "chainId": 7, "istanbulBlock": 0, "isQuorum": true, "txnSizeLimit": 64,
        "qbft": {
            "blockperiodseconds": 5, "epochlength": 100, "requesttimeoutseconds": 10, "policy": 0,
            "validatorcontractaddress": format!("0x{:040x}", 0), "blockReward": "0x0",
        },
        "transitions": [
            {"block": 0, "contractsizelimit": 32, "blockPeriodSeconds": 3},
            {"block": 50, "contractsizelimit": 64},
            {"block": 90, "blockperiodseconds": 2, "emptyblockperiodseconds": 60},
            {"block": 90, "validatorselectionmode": "contract", "validatorcontractaddress": contract},
        ],
    }));
    let expected = json!({
        "chainId": 7, "istanbulBlock": 0, "contractSizeLimit": 65536,
        "qbft": {"blockperiodseconds": 3, "epochlength": 100, "requesttimeoutseconds": 10},
        "transitions": {"qbft": [{
            "block": 90, "blockperiodseconds": 2, "emptyblockperiodseconds": 60, "xemptyblockperiodseconds": 60,
        }, {
            "block": 91, "validatorselectionmode": "contract", "validatorcontractaddress": contract,
        }]},
    });
    assert_eq!(translated(&given), Ok(expected));
}

#[test]
fn a_file_of_qubernetes_gets_its_periods_from_the_consensus() {
    let given = file(&json!({
        "chainId": 7, "maxCodeSizeConfig": [{"block": 0, "size": 32}],
        "istanbul": {"epoch": 500, "policy": 0, "ceil2Nby3Block": 0},
        "transitions": [{"block": 80, "algorithm": "qbft"}],
    }));
    let expected = json!({
        "chainId": 7, "contractSizeLimit": 32768,
        "ibft": {"blockperiodseconds": 1, "epochlength": 500},
        "qbft": {"startblock": 80, "blockperiodseconds": 2, "epochlength": 500, "requesttimeoutseconds": 4},
    });
    assert_eq!(translated(&given), Ok(expected));
}

#[test]
fn a_chain_that_cannot_go_on_is_refused_with_the_reason() {
    let mut small = file(&json!({"qbft": {}}));
    small["gasLimit"] = json!("0x47b760");
    let listed = json!([{"block": 9, "validators": [format!("0x{:040x}", 1)]}]);
    for (given, reason) in [
        (small, "gas limit of 4700000"),
        (
            file(&json!({"ibft": {}})),
            "Besu cannot produce istanbul blocks",
        ),
        (file(&json!({"clique": {}})), "neither qbft nor istanbul"),
        (file(&json!({"qbft": {"blockReward": "10"}})), "blockReward"),
        (
            file(&json!({"qbft": {}, "transitions": listed})),
            "`validators`",
        ),
    ] {
        let message = translated(&given).unwrap_err();
        assert!(message.contains(reason), "{message}");
    }
}
