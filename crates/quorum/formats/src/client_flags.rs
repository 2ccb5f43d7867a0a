//! Builds the GoQuorum command line with the flag names of each version.
//!
//! Flags changed twice. Version 21.4 added `--http.*` and `--ws.*` to replace `--rpc*` and `--ws*`. Version 22.1 removed `--wsapi`,
//! `--wsport`, `--minerthreads` and similar flags, and exits if it gets them. The flags are in the same order as in qubernetes.

use crate::version::Version;

/// The consensus settings that are passed as flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsensusFlags {
    /// Istanbul and QBFT.
    Istanbul {
        /// Seconds between blocks. `None` if the genesis file sets the period (`ibft`, `qbft`).
        block_period: Option<u64>,
        /// The round timeout in milliseconds. `None` if the genesis file sets it, or to use the client's default of 10 seconds.
        request_timeout: Option<u64>,
    },
    /// Clique.
    Clique,
    /// Raft.
    Raft {
        /// The port of the Raft transport.
        port: u16,
        /// Milliseconds between blocks. Defaults to 50.
        block_time: Option<u64>,
        /// The Raft ID that an existing member assigned to this node. Set only when the node joins a running network.
        join_raft_id: Option<u16>,
    },
}

/// The startup settings of a node's client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientFlags {
    /// The directory for chain data and keys.
    pub data_dir: String,
    /// The consensus flags.
    pub consensus: ConsensusFlags,
    /// The network ID, which usually equals the chain ID.
    pub network_id: u64,
    /// The log level, from 0 to 5. Qubernetes sets 9, which acts as 5.
    pub verbosity: u8,
    /// Whether to accept only the peers in `permissioned-nodes.json`.
    pub permissioned: bool,
    /// The password file of the first account. If set, the client unlocks that account.
    pub password_file: Option<String>,
    /// The port of JSON-RPC over HTTP.
    pub http_port: u16,
    /// The port of JSON-RPC over WebSocket.
    pub ws_port: u16,
    /// Whether to enable the WebSocket server. Qubernetes sets its port but never enables it.
    pub ws: bool,
    /// The comma-separated API namespaces of the WebSocket server. Defaults to the HTTP namespaces.
    pub ws_apis: Option<String>,
    /// The port for peer connections.
    pub p2p_port: u16,
    /// Whether to serve metrics on port 6060.
    pub metrics: bool,
    /// Extra arguments, appended last.
    pub extra: Vec<String>,
}

/// Returns the value of the environment variable `PRIVATE_CONFIG`: the privacy manager's socket, or `ignore` if the node has no privacy
/// manager.
#[must_use]
pub const fn private_config(socket: Option<&str>) -> &str {
    match socket {
        Some(socket) => socket,
        None => "ignore",
    }
}

impl ConsensusFlags {
    const fn api(self) -> &'static str {
        match self {
            Self::Istanbul { .. } => "istanbul",
            Self::Clique => "clique",
            Self::Raft { .. } => "raft",
        }
    }

    fn arguments(self, names: FlagNames) -> Vec<String> {
        let mut flags = words("--gcmode archive");
        match self {
            Self::Raft {
                port,
                block_time,
                join_raft_id,
            } => {
                flags.extend(words("--raft --raftport"));
                flags.push(port.to_string());
                flags.push("--raftdnsenable".to_owned());
                for (flag, value) in [
                    ("--raftblocktime", block_time),
                    ("--raftjoinexisting", join_raft_id.map(u64::from)),
                ] {
                    if let Some(value) = value {
                        flags.extend([flag.to_owned(), value.to_string()]);
                    }
                }
            }
            Self::Istanbul {
                block_period,
                request_timeout,
            } => {
                for (flag, value) in [
                    ("--istanbul.blockperiod", block_period),
                    ("--istanbul.requesttimeout", request_timeout),
                ] {
                    if let Some(value) = value {
                        flags.extend([flag.to_owned(), value.to_string()]);
                    }
                }
                flags.extend(sealing(names));
            }
            Self::Clique => flags.extend(sealing(names)),
        }
        flags
    }
}

/// Whether a version has the old or the new names of the renamed flags.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FlagNames {
    Old,
    New,
}

impl ClientFlags {
    /// Returns the arguments for a client of this version, without the program name.
    #[must_use]
    pub fn arguments(&self, version: &Version) -> Vec<String> {
        let names = if *version >= Version::new(21, 4, 0) {
            FlagNames::New
        } else {
            FlagNames::Old
        };
        let mut flags = vec!["--datadir".to_owned(), self.data_dir.clone()];
        flags.extend(self.consensus.arguments(names));
        if self.password_file.is_some() && *version >= Version::new(2, 6, 0) {
            flags.push("--allow-insecure-unlock".to_owned());
        }
        if self.permissioned {
            flags.push("--permissioned".to_owned());
        }
        flags.extend(words("--nodiscover --nat=none --verbosity"));
        flags.push(self.verbosity.to_string());
        flags.push("--networkid".to_owned());
        flags.push(self.network_id.to_string());
        if self.password_file.is_some() {
            flags.extend(words("--unlock 0"));
        }
        flags.push("--emitcheckpoints".to_owned());
        flags.extend(self.servers(version, names));
        flags.push("--port".to_owned());
        flags.push(self.p2p_port.to_string());
        if self.metrics {
            flags.extend(words("--metrics --metrics.expensive --pprof"));
            flags.push(match names {
                FlagNames::Old => "--pprofaddr=0.0.0.0".to_owned(),
                FlagNames::New => "--pprof.addr=0.0.0.0".to_owned(),
            });
        }
        flags.extend(self.extra.iter().cloned());
        if let Some(file) = &self.password_file {
            flags.extend(["--password".to_owned(), file.clone()]);
        }
        flags
    }

    /// Returns the comma-separated API namespaces that JSON-RPC serves.
    #[must_use]
    pub fn apis(&self, version: &Version) -> String {
        let base = if *version >= Version::new(22, 1, 0) {
            "admin,eth,debug,miner,net,txpool,personal,web3,quorum"
        } else {
            "admin,db,eth,debug,miner,net,shh,txpool,personal,web3,quorum"
        };
        format!("{base},{}", self.consensus.api())
    }

    fn servers(&self, version: &Version, names: FlagNames) -> Vec<String> {
        let (http, ws) = match names {
            FlagNames::Old => (
                ["--rpc", "--rpcaddr", "--rpcport", "--rpcapi"],
                ["--wsaddr", "--wsapi", "--wsport"],
            ),
            FlagNames::New => (
                ["--http", "--http.addr", "--http.port", "--http.api"],
                ["--ws.addr", "--ws.api", "--ws.port"],
            ),
        };
        let [on, address, port, api] = http.map(str::to_owned);
        let [ws_address, ws_api, ws_port] = ws.map(str::to_owned);
        let any = || "0.0.0.0".to_owned();
        let apis = self.apis(version);
        let mut flags = vec![on, address, any(), port, self.http_port.to_string()];
        flags.extend([api, apis.clone()]);
        if self.ws {
            flags.extend(["--ws".to_owned(), ws_address, any()]);
        }
        let ws_apis = self.ws_apis.clone().unwrap_or(apis);
        flags.extend([ws_api, ws_apis, ws_port, self.ws_port.to_string()]);
        flags
    }
}

fn sealing(names: FlagNames) -> Vec<String> {
    words(match names {
        FlagNames::Old => "--syncmode full --mine --minerthreads 1",
        FlagNames::New => "--syncmode full --mine --miner.threads 1",
    })
}

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dropped_flags::replace_dropped_flags;

    fn flags(consensus: ConsensusFlags) -> ClientFlags {
        ClientFlags {
            data_dir: "D".to_owned(),
            consensus,
            network_id: 1000,
            verbosity: 9,
            permissioned: true,
            password_file: Some("P".to_owned()),
            http_port: 8545,
            ws_port: 8546,
            ws: false,
            ws_apis: None,
            p2p_port: 30303,
            metrics: false,
            extra: vec!["--own".to_owned()],
        }
    }

    fn line(flags: &ClientFlags, version: &str) -> String {
        flags.arguments(&version.parse().unwrap()).join(" ")
    }

    #[test]
    fn an_old_client_gets_the_line_of_the_original() {
        let istanbul = flags(ConsensusFlags::Istanbul {
            block_period: Some(3),
            request_timeout: None,
        });
        let apis = "admin,db,eth,debug,miner,net,shh,txpool,personal,web3,quorum,istanbul";
        assert_eq!(
            line(&istanbul, "2.7.0"),
            format!(
                "--datadir D --gcmode archive --istanbul.blockperiod 3 --syncmode full --mine \
                 --minerthreads 1 --allow-insecure-unlock --permissioned --nodiscover --nat=none \
                 --verbosity 9 --networkid 1000 --unlock 0 --emitcheckpoints --rpc --rpcaddr 0.0.0.0 \
                 --rpcport 8545 --rpcapi {apis} --wsapi {apis} --wsport 8546 --port 30303 --own \
                 --password P"
            )
        );
        assert!(!line(&istanbul, "2.5.0").contains("insecure"));
    }

    #[test]
    fn a_new_client_gets_no_flag_that_is_gone() {
        let mut qbft = flags(ConsensusFlags::Istanbul {
            block_period: None,
            request_timeout: None,
        });
        qbft.metrics = true;
        qbft.ws = true;
        let line = line(&qbft, "24.4.1");
        for gone in [
            "--minerthreads",
            "--wsapi",
            "--wsport",
            "--rpc",
            "pprofaddr",
            "shh",
            "blockperiod",
        ] {
            assert!(!line.contains(gone), "{gone}");
        }
        for there in [
            "--miner.threads 1",
            "--http --http.addr 0.0.0.0 --http.port 8545",
            "--ws --ws.addr 0.0.0.0 --ws.api",
            "--metrics --metrics.expensive --pprof --pprof.addr=0.0.0.0",
        ] {
            assert!(line.contains(there), "{there}");
        }
    }

    #[test]
    fn no_release_gets_a_flag_that_it_dropped() {
        for version in [
            "2.6.0", "2.7.0", "20.10.0", "21.1.0", "21.4.0", "21.7.0", "21.10.2", "22.1.0",
            "22.4.0", "22.4.4", "22.7.6", "24.4.1",
        ] {
            let version = version.parse().unwrap();
            for consensus in [
                ConsensusFlags::Istanbul {
                    block_period: Some(3),
                    request_timeout: Some(20_000),
                },
                ConsensusFlags::Clique,
                ConsensusFlags::Raft {
                    port: 50401,
                    block_time: Some(50),
                    join_raft_id: Some(5),
                },
            ] {
                let mut flags = flags(consensus);
                (flags.metrics, flags.ws) = (true, true);
                let (_, changes) = replace_dropped_flags(&flags.arguments(&version), &version);
                assert_eq!(changes, [], "{version}");
            }
        }
    }

    #[test]
    fn raft_neither_mines_nor_forgets_its_id() {
        let raft = flags(ConsensusFlags::Raft {
            port: 50401,
            block_time: None,
            join_raft_id: Some(5),
        });
        let line = line(&raft, "20.10.0");
        assert!(line.contains("--raft --raftport 50401 --raftdnsenable --raftjoinexisting 5"));
        assert!(line.contains("quorum,raft") && !line.contains("--mine"));
    }

    #[test]
    fn without_a_password_nothing_is_unlocked() {
        let mut clique = flags(ConsensusFlags::Clique);
        clique.password_file = None;
        let line = line(&clique, "24.4.1");
        assert!(!line.contains("unlock") && !line.contains("--password"));
        assert_eq!(private_config(None), "ignore");
    }
}
