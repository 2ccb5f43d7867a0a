//! Finds the keys of a genesis file that the client does not read. The lists follow Besu 26.8 and GoQuorum 24.4.1.

use serde_json::Value;

use super::Client;

/// The genesis file settings that a client reads. Each entry has the path of a JSON object and the lowercase keys that the client reads in
/// that object.
type KnownKeys = &'static [(&'static [&'static str], &'static str)];

const BESU: KnownKeys = &[
    (
        &[""],
        "alloc basefeepergas blobgasused coinbase config difficulty excessblobgas extradata gaslimit gastarget mixhash \
         nonce parentbeaconblockroot parenthash slotnumber timestamp",
    ),
    (
        &["config."],
        "amsterdamtime arrowglacierblock berlinblock blobschedule bpo1time bpo2time bpo3time bpo4time bpo5time \
         builderdepositrequestcontractaddress builderexitrequestcontractaddress byzantiumblock cancuntime chainid \
         checkpoint clique consolidationrequestcontractaddress constantinopleblock constantinoplefixblock \
         contractsizelimit daoforkblock depositcontractaddress discovery eccurve eip150block eip158block ethash \
         evmstacksize experimentaleipstime fixedbasefee fixeddifficulty futureeipstime grayglacierblock homesteadblock \
         ibft ibft2 istanbulblock londonblock mergenetsplitblock muirglacierblock osakatime petersburgblock praguetime \
         qbft shanghaitime terminalblockhash terminalblocknumber terminaltotaldifficulty transitions \
         withdrawalrequestcontractaddress zerobasefee",
    ),
    (
        &["config.qbft.", "config.ibft2."],
        "blockperiodseconds blockreward duplicatemessagelimit emptyblockperiodseconds epochlength futuremessageslimit \
         futuremessagesmaxdistance gossipedhistorylimit messagequeuelimit miningbeneficiary pertxgaslimit \
         requesttimeoutseconds xblockperiodmilliseconds xemptyblockperiodseconds",
    ),
    (&["config.qbft."], "startblock validatorcontractaddress"),
];

const GOQUORUM: KnownKeys = &[
    (
        &[""],
        "alloc coinbase config difficulty extradata gaslimit gasused mixhash nonce number parenthash timestamp",
    ),
    (
        &["config."],
        "berlinblock byzantiumblock catalystblock chainid clique constantinopleblock daoforkblock daoforksupport \
         eip150block eip150hash eip155block eip158block enablegaspriceblock ethash ewasmblock homesteadblock ibft ismps \
         isquorum istanbul istanbulblock maxcodesize maxcodesizechangeblock maxcodesizeconfig muirglacierblock \
         petersburgblock privacyenhancementsblock privacyprecompileblock qbft qip714block transitions txnsizelimit \
         yolov3block",
    ),
    (
        &["config.qbft.", "config.ibft."],
        "blockperiodseconds ceil2nby3block emptyblockperiodseconds epochlength policy requesttimeoutseconds \
         validatorcontractaddress",
    ),
    (
        &["config.qbft."],
        "beneficiarymode blockreward maxrequesttimeoutseconds miningbeneficiary validators validatorselectionmode",
    ),
    (
        &["config.istanbul."],
        "ceil2nby3block epoch policy testqbftblock",
    ),
    (&["config.clique."], "allowedfutureblocktime epoch period"),
];

/// Returns the dotted paths of the keys that the client ignores.
pub fn find(genesis: &Value, client: Client) -> Vec<String> {
    let known = match client {
        Client::Besu => BESU,
        Client::GoQuorum => GOQUORUM,
    };
    let mut unread = Vec::new();
    collect(genesis, "", known, &mut unread);
    unread
}

fn collect(object: &Value, path: &str, known: KnownKeys, unread: &mut Vec<String>) {
    let lower = path.to_ascii_lowercase();
    let keys: Vec<&str> = known
        .iter()
        .filter(|(paths, _)| paths.contains(&lower.as_str()))
        .flat_map(|(_, keys)| keys.split_whitespace())
        .collect();
    if keys.is_empty() {
        return;
    }
    for (key, value) in object.as_object().into_iter().flatten() {
        if keys
            .iter()
            .any(|candidate| candidate.eq_ignore_ascii_case(key))
        {
            collect(value, &format!("{path}{key}."), known, unread);
        } else {
            unread.push(format!("{path}{key}"));
        }
    }
}
