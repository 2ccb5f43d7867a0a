//! The brokers and the ensemble as operations reach them: by programs in their containers.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{Act, Diagnostics, Exec, Failure, Host, Topology};
use fabric_service::fault::refuse_with;
use fabric_service::{Network, kind, port};
use plugin_pods::operation::step;

use crate::config::Member;
use crate::topics::{self, Topic};
use crate::{KAFKA, ZOOKEEPER, ensemble};

/// Longest wait for an answer of a server itself, in milliseconds.
const SERVER_TIMEOUT_MS: u32 = 10_000;
/// Longest wait for one of Kafka's tools, each of which starts a Java machine, in milliseconds.
const TOOL_TIMEOUT_MS: u32 = 60_000;

/// Asks a member for `srvr` and `conf`. One that does not serve says so; one that waits in `join.sh` does not listen.
const STATUS_SCRIPT: &str = "for word in srvr conf; do
	exec 3<>/dev/tcp/127.0.0.1/2181 || exit
	printf $word >&3
	cat <&3
done";
/// Prints the list of members with which a member was started.
const MEMBER_LIST_SCRIPT: &str = "grep ^server /conf/zoo.cfg";
/// Prints those of its arguments, host names, at which a `ZooKeeper` listens.
const PORT_CHECK_SCRIPT: &str = r#"for host; do
	timeout 3 bash -c 'exec 3<>"/dev/tcp/$0/2181"' "$host" 2>/dev/null && echo "$host"
done
true"#;
/// Does nothing: whether it runs shows whether there is a container.
const NO_OP_SCRIPT: &str = "true";
/// Comes before each of Kafka's tools: they log to stderr, and take less memory than the broker beside which they run.
const TOOL_ENVIRONMENT: &str = "unset KAFKA_LOG4J_OPTS
export KAFKA_HEAP_OPTS=-Xmx128M PATH=$PATH:/opt/kafka/bin
";
/// Prints the brokers' own `min.insync.replicas` and the description of all topics, as [`topics::read`] takes them.
const DESCRIBE_TOPICS_SCRIPT: &str =
    "sed -n 's/^min.insync.replicas=/default: /p' /etc/hyperledger/kafka/server.properties
exec kafka-topics.sh --zookeeper \"$1\" --describe";
/// Moves partitions as the file says that comes on standard input.
const REASSIGN_SCRIPT: &str = "cat >/tmp/reassignment.json
exec kafka-reassign-partitions.sh --zookeeper \"$1\" --reassignment-json-file /tmp/reassignment.json --execute";
/// Sets how many copies of some topics must have a message.
const SET_MIN_IN_SYNC_SCRIPT: &str = r#"connect=$1 copies=$2
shift 2
for topic; do
	kafka-configs.sh --zookeeper "$connect" --entity-type topics --entity-name "$topic" \
		--alter --add-config "min.insync.replicas=$copies" || exit
done"#;

/// The code of the error for a user who may not run programs in pods.
pub const UNREACHABLE: &str = "unreachable";

/// A broker or a member.
#[derive(Debug, Clone)]
pub struct Server {
    /// Id of its subject.
    pub subject: String,
    /// Its name.
    pub name: String,
    /// The broker's id, or the member's number.
    pub number: u32,
}

/// All of them.
#[derive(Debug)]
pub struct Servers {
    /// The chain's name.
    pub chain: String,
    /// The members.
    pub members: Vec<Server>,
    /// The brokers.
    pub brokers: Vec<Server>,
    /// Members that were removed and are still on the others' lists.
    pub departed: Vec<Member>,
    /// Whether some of them came later than others.
    pub have_grown: bool,
    /// How a member that has the newest list shows that.
    init_limit: String,
    /// Where tools find the ensemble.
    connect: String,
}

/// The state of a member, as it answers itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberState {
    /// There is no such pod.
    Absent,
    /// It has no part in the ensemble yet.
    Silent,
    /// It serves.
    Serves {
        /// Whether it has the newest list of members.
        knows_all: bool,
    },
}

impl Servers {
    /// Reads the topology.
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
            .map(|it| {
                let (host, port) = network.address(it, port::ZOOKEEPER)?;
                Ok(format!("{host}:{port}"))
            })
            .collect::<Result<_, Diagnostics>>()?;
        Ok(Self {
            chain: network.topology.chain.clone(),
            members: members.map(|it| server(it, ensemble::number(it))).collect(),
            brokers: brokers.map(|it| server(it, it.ordinal)).collect(),
            departed: ensemble::departed(&network, host),
            have_grown: ensemble::have_grown(&network, host),
            init_limit: format!(
                "initLimit={}",
                ensemble::config(&network, host)?.init_limit()
            ),
            connect: connect.join(","),
        })
    }

    /// Runs a script in the container of a server, with arguments.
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
        let why = lines.rfind(|it| !it.trim().is_empty());
        Err(Failure {
            kind: "failed".to_owned(),
            message: why.unwrap_or("no reason was reported").to_owned(),
        })
    }

    /// Asks one member for its state.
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
                knows_all: said.lines().any(|it| it == self.init_limit),
            }),
            Ok(_) => Ok(MemberState::Silent),
            Err(failure) => match failure.kind.as_str() {
                "not-found" => Ok(MemberState::Absent),
                "forbidden" => Err(failure),
                _ => Ok(MemberState::Silent),
            },
        }
    }

    /// Asks all members for their state, at the same time.
    pub async fn member_states(
        &self,
        runner: &StepRunner,
    ) -> Result<Vec<(&Server, MemberState)>, Diagnostics> {
        let checks = self.members.iter().map(|member| async move {
            let state = self.member_state(runner, &member.subject).await;
            Ok((member, state.map_err(|it| self.unreachable(&it))?))
        });
        join_all(checks.collect::<Vec<_>>())
            .await
            .into_iter()
            .collect()
    }

    /// The error of an operation that may not run programs in pods.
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

    /// The members with which the ensemble was started, from the first one that answers; `None` if none does.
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

    /// The hosts of those members that still listen, one a line.
    pub async fn listening_hosts(
        &self,
        runner: &StepRunner,
        who: &[Member],
    ) -> Result<String, Failure> {
        let hosts: Vec<String> = who.iter().map(|it| it.host.clone()).collect();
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

    /// The brokers that have a pod.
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

    /// Runs one of Kafka's tools beside the first broker where that works.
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

    /// All topics.
    pub async fn topics(&self, runner: &StepRunner, up: &[&Server]) -> Result<Vec<Topic>, String> {
        let said = self
            .tool(runner, up, DESCRIBE_TOPICS_SCRIPT, &[], &[])
            .await?;
        Ok(topics::read(&said))
    }

    /// Begins to move partitions; nothing is begun while others are moved.
    pub async fn reassign(
        &self,
        runner: &StepRunner,
        up: &[&Server],
        file: &[u8],
    ) -> Result<(), String> {
        let said = self.tool(runner, up, REASSIGN_SCRIPT, &[], file).await?;
        let begun = ["Successfully started", "existing assignment running"];
        if begun.iter().any(|it| said.contains(it)) {
            return Ok(());
        }
        // The tool ends well whatever happens.
        let why = said.lines().find(|it| it.contains("failed"));
        Err(why.or(said.lines().next()).unwrap_or_default().to_owned())
    }

    /// Sets how many copies of some topics must have a message.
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

    /// The ids of all brokers.
    pub fn ids(&self) -> BTreeSet<u32> {
        self.brokers.iter().map(|it| it.number).collect()
    }
}

/// `server.1=demo-zookeeper0.home:2888:3888`.
fn read_member(line: &str) -> Option<Member> {
    let (id, address) = line.strip_prefix("server.")?.split_once('=')?;
    Some(Member {
        id: id.trim().parse().ok()?,
        host: address.split(':').next()?.to_owned(),
    })
}
