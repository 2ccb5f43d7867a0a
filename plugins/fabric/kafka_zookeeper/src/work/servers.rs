//! Queries and changes brokers and `ZooKeeper` members by running commands in their containers.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{Act, Diagnostics, Exec, Failure, Host, Topology};
use fabric_service::fault::refuse_with;
use fabric_service::{Network, kind, port};
use plugin_pods::operation::step;

use crate::config::Member;
use crate::topics::{self, Topic};
use crate::{KAFKA, ZOOKEEPER, ensemble};

/// The timeout for a direct request to a server, in milliseconds.
const SERVER_TIMEOUT_MS: u32 = 10_000;
/// The timeout for a Kafka tool, in milliseconds. Each tool starts a JVM.
const TOOL_TIMEOUT_MS: u32 = 60_000;

/// A script that sends the `ZooKeeper` commands `srvr` and `conf` to a member. A running member answers even if it is not serving requests.
/// A member that is still waiting in `join.sh` does not accept the connection.
const STATUS_SCRIPT: &str = "for word in srvr conf; do
	exec 3<>/dev/tcp/127.0.0.1/2181 || exit
	printf $word >&3
	cat <&3
done";
/// Prints the member list that a member was started with.
const MEMBER_LIST_SCRIPT: &str = "grep ^server /conf/zoo.cfg";
/// Takes host names as arguments, and prints each host on which `ZooKeeper` is listening.
const PORT_CHECK_SCRIPT: &str = r#"for host; do
	timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/2181"' "$host" 2>/dev/null && echo "$host"
done
true"#;
/// Does nothing. It succeeds only if the container exists.
const NO_OP_SCRIPT: &str = "true";
/// The preamble for Kafka's tools. It makes them log to stderr and use less memory than the broker in the same container.
const TOOL_ENVIRONMENT: &str = "unset KAFKA_LOG4J_OPTS
export KAFKA_HEAP_OPTS=-Xmx128M PATH=$PATH:/opt/kafka/bin
";
/// Prints the brokers' default `min.insync.replicas` and the description of all topics, in the format that [`topics::read`] expects.
const DESCRIBE_TOPICS_SCRIPT: &str =
    "sed -n 's/^min.insync.replicas=/default: /p' /etc/hyperledger/kafka/server.properties
exec kafka-topics.sh --zookeeper \"$1\" --describe";
/// Reassigns partitions according to the JSON on standard input.
const REASSIGN_SCRIPT: &str = "cat >/tmp/reassignment.json
exec kafka-reassign-partitions.sh --zookeeper \"$1\" --reassignment-json-file /tmp/reassignment.json --execute";
/// Sets `min.insync.replicas` on the given topics.
const SET_MIN_IN_SYNC_SCRIPT: &str = r#"connect=$1 copies=$2
shift 2
for topic; do
	kafka-configs.sh --zookeeper "$connect" --entity-type topics --entity-name "$topic" \
		--alter --add-config "min.insync.replicas=$copies" || exit
done"#;

/// The error code for a user who may not execute commands in pods.
pub const UNREACHABLE: &str = "unreachable";

/// A Kafka broker or a `ZooKeeper` member.
#[derive(Debug, Clone)]
pub struct Server {
    /// The subject ID.
    pub subject: String,
    /// The name used in messages.
    pub name: String,
    /// The `broker.id` of a broker, or the `myid` of a member.
    pub number: u32,
}

/// All brokers and `ZooKeeper` members of a chain.
#[derive(Debug)]
pub struct Servers {
    /// The chain's name.
    pub chain: String,
    /// The `ZooKeeper` members.
    pub members: Vec<Server>,
    /// The Kafka brokers.
    pub brokers: Vec<Server>,
    /// The `ZooKeeper` members that were removed from the chain, but are still listed in the configuration of the other members.
    pub departed: Vec<Member>,
    /// Whether any broker or member was added after the initial ones.
    pub have_grown: bool,
    /// The `initLimit` line that a member reports if it has the newest member list.
    init_limit: String,
    /// The `ZooKeeper` connection string for Kafka's tools.
    connect: String,
}

/// The state that a member reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberState {
    /// The member has no pod.
    Absent,
    /// The member is not part of the ensemble yet.
    Silent,
    /// The member is serving requests.
    Serves {
        /// Whether the member has the newest member list.
        knows_all: bool,
    },
}

impl Servers {
    /// Collects the brokers and members from the topology.
    pub fn of(all: Topology, host: &dyn Host) -> Result<Self, Diagnostics> {
        let network = Network::new(all)?;
        let server = |subject: &chain_plugin_sdk::Subject, number: u32| Server {
            subject: subject.id.clone(),
            name: subject.name.clone(),
            number,
        };
        let members = network.of_kind(kind::ZOOKEEPER);
        let brokers = network.of_kind(kind::KAFKA);
        let connect: Vec<String> = network
            .of_kind(kind::ZOOKEEPER)
            .map(|member| {
                let (host, port) = network.address(member, port::ZOOKEEPER)?;
                Ok(format!("{host}:{port}"))
            })
            .collect::<Result<_, Diagnostics>>()?;
        Ok(Self {
            chain: network.topology.chain.clone(),
            members: members
                .map(|member| server(member, ensemble::number(member)))
                .collect(),
            brokers: brokers
                .map(|broker| server(broker, broker.ordinal))
                .collect(),
            departed: ensemble::departed(&network, host),
            have_grown: ensemble::have_grown(&network, host),
            init_limit: format!(
                "initLimit={}",
                ensemble::config(&network, host)?.init_limit()
            ),
            connect: connect.join(","),
        })
    }

    /// Runs a script with arguments in a server's container.
    async fn run(
        &self,
        runner: &StepRunner,
        (server, container): (&str, &str),
        script: &str,
        args: &[String],
        stdin: Vec<u8>,
        timeout_ms: u32,
    ) -> Result<String, Failure> {
        let mut command = vec!["bash", "-c", script, "bash"];
        command.extend(args.iter().map(String::as_str));
        let exec = Exec {
            container: container.to_owned(),
            command: command.into_iter().map(ToOwned::to_owned).collect(),
            stdin,
            tty: false,
        };
        let step = step(server, "", timeout_ms, Act::Exec(exec));
        let response = runner.act(step).await.answer?;
        let said = String::from_utf8_lossy(&response.body).into_owned();
        if response.code == 0 {
            return Ok(said);
        }
        let more: serde_json::Value = serde_json::from_str(&response.more).unwrap_or_default();
        let stderr = more.get("stderr").and_then(serde_json::Value::as_str);
        let mut lines = stderr.unwrap_or_default().lines().chain(said.lines());
        let why = lines.rfind(|line| !line.trim().is_empty());
        Err(Failure {
            kind: "failed".to_owned(),
            message: why.unwrap_or("no reason was reported").to_owned(),
        })
    }

    /// Queries the state of one member.
    pub async fn member_state(
        &self,
        runner: &StepRunner,
        member: &str,
    ) -> Result<MemberState, Failure> {
        let at = (member, ZOOKEEPER);
        match self
            .run(
                runner,
                at,
                STATUS_SCRIPT,
                &[],
                Vec::new(),
                SERVER_TIMEOUT_MS,
            )
            .await
        {
            Ok(said) if said.contains("Mode: ") => Ok(MemberState::Serves {
                knows_all: said.lines().any(|line| line == self.init_limit),
            }),
            Ok(_) => Ok(MemberState::Silent),
            Err(failure) => match failure.kind.as_str() {
                "not-found" => Ok(MemberState::Absent),
                "forbidden" => Err(failure),
                _ => Ok(MemberState::Silent),
            },
        }
    }

    /// Queries the state of all members concurrently.
    pub async fn member_states(
        &self,
        runner: &StepRunner,
    ) -> Result<Vec<(&Server, MemberState)>, Diagnostics> {
        let checks = self.members.iter().map(|member| async move {
            let state = self.member_state(runner, &member.subject).await;
            Ok((member, state.map_err(|failure| self.unreachable(&failure))?))
        });
        join_all(checks.collect::<Vec<_>>())
            .await
            .into_iter()
            .collect()
    }

    /// Returns the error for a user who may not execute commands in pods.
    pub fn unreachable(&self, failure: &Failure) -> Diagnostics {
        let message = format!(
            "cannot query the brokers and ZooKeeper servers of chain {}: {}",
            self.chain, failure.message
        );
        refuse_with(
            UNREACHABLE,
            "",
            message,
            "you need a Role that allows `create` on `pods/exec`",
        )
    }

    /// Returns the member list from the first member that responds, or `None` if no member responds.
    pub async fn listed_members(&self, runner: &StepRunner) -> Option<Vec<Member>> {
        for member in &self.members {
            let at = (member.subject.as_str(), ZOOKEEPER);
            if let Ok(said) = self
                .run(
                    runner,
                    at,
                    MEMBER_LIST_SCRIPT,
                    &[],
                    Vec::new(),
                    SERVER_TIMEOUT_MS,
                )
                .await
            {
                return Some(said.lines().filter_map(read_member).collect());
            }
        }
        None
    }

    /// Returns the hosts of the given members that are still listening, one per line.
    pub async fn listening_hosts(
        &self,
        runner: &StepRunner,
        who: &[Member],
    ) -> Result<String, Failure> {
        let hosts: Vec<String> = who.iter().map(|member| member.host.clone()).collect();
        let mut last = None;
        for member in &self.members {
            let at = (member.subject.as_str(), ZOOKEEPER);
            let timeout = TOOL_TIMEOUT_MS;
            match self
                .run(runner, at, PORT_CHECK_SCRIPT, &hosts, Vec::new(), timeout)
                .await
            {
                Ok(said) => return Ok(said.trim().to_owned()),
                Err(failure) => last = Some(failure),
            }
        }
        Err(last.unwrap_or(Failure {
            kind: "not-found".to_owned(),
            message: "no ZooKeeper server has a pod".to_owned(),
        }))
    }

    /// Returns the brokers that have a pod.
    pub async fn running_brokers(&self, runner: &StepRunner) -> Result<Vec<&Server>, Diagnostics> {
        let checks = self.brokers.iter().map(|broker| async move {
            let at = (broker.subject.as_str(), KAFKA);
            let answer = self
                .run(runner, at, NO_OP_SCRIPT, &[], Vec::new(), SERVER_TIMEOUT_MS)
                .await;
            (broker, answer)
        });
        let mut up = Vec::new();
        for (broker, answer) in join_all(checks.collect::<Vec<_>>()).await {
            match answer {
                Err(failure) if failure.kind == "forbidden" => {
                    return Err(self.unreachable(&failure));
                }
                Err(failure) if failure.kind == "not-found" => {}
                _ => up.push(broker),
            }
        }
        Ok(up)
    }

    /// Runs a Kafka tool in each broker's container in turn, until one attempt succeeds.
    async fn tool(
        &self,
        runner: &StepRunner,
        up: &[&Server],
        script: &str,
        args: &[String],
        stdin: &[u8],
    ) -> Result<String, String> {
        let script = format!("{TOOL_ENVIRONMENT}{script}");
        let mut all = vec![self.connect.clone()];
        all.extend_from_slice(args);
        let seconds = u32::try_from(args.len()).unwrap_or(u32::MAX);
        let timeout = TOOL_TIMEOUT_MS.saturating_add(seconds.saturating_mul(SERVER_TIMEOUT_MS));
        let mut why = "no broker has a pod".to_owned();
        for broker in up {
            let at = (broker.subject.as_str(), KAFKA);
            let stdin = stdin.to_vec();
            match self.run(runner, at, &script, &all, stdin, timeout).await {
                Ok(said) => return Ok(said),
                Err(failure) => why = format!("{}: {}", broker.name, failure.message),
            }
        }
        Err(why)
    }

    /// Describes all topics.
    pub async fn topics(&self, runner: &StepRunner, up: &[&Server]) -> Result<Vec<Topic>, String> {
        let said = self
            .tool(runner, up, DESCRIBE_TOPICS_SCRIPT, &[], &[])
            .await?;
        Ok(topics::read(&said))
    }

    /// Starts a partition reassignment. Does nothing if another reassignment is in progress.
    pub async fn reassign(
        &self,
        runner: &StepRunner,
        up: &[&Server],
        file: &[u8],
    ) -> Result<(), String> {
        let said = self.tool(runner, up, REASSIGN_SCRIPT, &[], file).await?;
        let begun = ["Successfully started", "existing assignment running"];
        if begun.iter().any(|phrase| said.contains(phrase)) {
            return Ok(());
        }
        // The tool exits with 0 even on failure, so look for the error in its output.
        let why = said.lines().find(|line| line.contains("failed"));
        Err(why.or(said.lines().next()).unwrap_or_default().to_owned())
    }

    /// Sets `min.insync.replicas` on the given topics.
    pub async fn set_min_in_sync(
        &self,
        runner: &StepRunner,
        up: &[&Server],
        copies: usize,
        topics: &[String],
    ) -> Result<(), String> {
        let mut args = vec![copies.to_string()];
        args.extend_from_slice(topics);
        self.tool(runner, up, SET_MIN_IN_SYNC_SCRIPT, &args, &[])
            .await
            .map(drop)
    }

    /// Returns the IDs of all brokers.
    pub fn ids(&self) -> BTreeSet<u32> {
        self.brokers.iter().map(|broker| broker.number).collect()
    }
}

/// Parses a line such as `server.1=demo-zookeeper0.home:2888:3888`.
fn read_member(line: &str) -> Option<Member> {
    let (id, address) = line.strip_prefix("server.")?.split_once('=')?;
    Some(Member {
        id: id.trim().parse().ok()?,
        host: address.split(':').next()?.to_owned(),
    })
}
