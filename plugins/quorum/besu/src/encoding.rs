//! The hook that chooses the BFT message encoding when nodes change. Its goal is that validators with different Besu versions can always
//! read each other's messages.
//!
//! The hook sets `bftEncoding: transitional` before the first restart. It asks the host for a second call after the rollout, and removes
//! the value in that call. The version of another operator's node can make the hook refuse a change, but never causes a restart.

mod path;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::change::{ChooseArguments, NodeArguments, NodeChange};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, warning};
use quorum_formats::besu_releases::{self, Encoding, Feature};
use quorum_formats::version::Version;
use quorum_service::Nodes;
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::network::NetworkView;
use quorum_service::operation::report;
use quorum_service::probe::ChainProbe;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use self::path::{Loss, Target, Validator};
use crate::options::{BftEncoding, DEFAULT_IMAGE, Options};

/// The name of the hook.
pub const NAME: &str = "choose-encoding";

const OPTION: &str = "bftEncoding";
const VERSION: &str = "version";

/// Returns the descriptor entry of the hook.
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "choose the encoding with which all validators understand each other".to_owned(),
        hook: "choose-options".to_owned(),
        args: NodeArguments::schema(),
        offline: true,
        ..Operation::default()
    }
}

/// Starts the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let change = Change::new(&request.args, &request.options)?;
    if !change.needs_survey() {
        let chosen = json!({"options": change.stale_version()});
        return Ok(AsyncOperation::ready(report("", &chosen, Vec::new())));
    }
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let running = change
            .nodes
            .iter()
            .filter(|node| !node.change.is_stopped && !change.is_offline);
        let running = running.map(|node| node.change.id.as_str());
        let states = probe.states(&runner, running).await;
        let view = NetworkView::observe(&runner, &probe, &states).await;
        change.decide(&probe.nodes, &change.validators(&view, probe.is_shared()))
    }))
}

/// One of this party's nodes.
struct Node {
    change: NodeChange,
    /// The node's options after the change.
    options: Options,
    /// The BFT message encoding that the node used after the last completed rollout.
    applied: Encoding,
}

impl Node {
    fn has_new_image(&self) -> bool {
        self.change.previous_image.as_ref() != Some(&self.change.image)
    }

    fn version(&self) -> Option<Version> {
        self.options.release(&self.change.image)
    }

    /// Returns the encoding that the node gets while `bftEncoding` is not `transitional`.
    fn plain_encoding(&self) -> Encoding {
        let flag = self.options.pinned_encoding().unwrap_or(false);
        Encoding::of(self.version().as_ref(), Some(flag))
    }
}

/// The parts of a change to the chain that affect Besu versions.
struct Change {
    nodes: Vec<Node>,
    options: Options,
    /// Whether the option `bftEncoding` has changed since the last revision.
    has_new_option: bool,
    /// Whether the user has specified the Besu version in this command, with a flag or in the chain file.
    states_version: bool,
    may_restart: bool,
    allow_quorum_loss: bool,
    /// Whether the change goes to an output folder, so that nothing observes its rollout.
    is_offline: bool,
}

impl Change {
    fn new(arguments: &str, options: &str) -> Result<Self, Diagnostics> {
        let invalid = || fault_at::<serde_json::Error>("args", "");
        let choose: ChooseArguments = serde_json::from_str(arguments).map_err(invalid())?;
        let arguments: NodeArguments = serde_json::from_str(arguments).map_err(invalid())?;
        let mut shared: Map<String, Value> = serde_json::from_str(options).map_err(invalid())?;
        shared.remove("genesis");
        let read = |options: &Value| Options::deserialize(options).unwrap_or_default();
        let (before, applied) = (read(&choose.before), read(&choose.applied));
        let nodes = arguments.nodes.into_iter().map(|change| {
            let mut options = shared.clone();
            options.extend(change.options.clone());
            let image = change.previous_image.as_ref().unwrap_or(&change.image);
            Node {
                options: read(&options.into()),
                applied: Encoding::of(
                    applied.release(image).as_ref(),
                    Some(applied.writes_legacy()),
                ),
                change,
            }
        });
        let nodes = nodes.collect();
        let options = read(&shared.into());
        Ok(Self {
            nodes,
            has_new_option: before.bft_encoding != options.bft_encoding,
            options,
            states_version: arguments.given.iter().any(|option| option == VERSION),
            may_restart: arguments.may_restart,
            allow_quorum_loss: choose.allow_quorum_loss,
            is_offline: choose.offline,
        })
    }

    fn is_transitional(&self) -> bool {
        self.options.bft_encoding == Some(BftEncoding::Transitional)
    }

    fn needs_survey(&self) -> bool {
        let mut encodings = self.nodes.iter().map(Node::plain_encoding);
        let first = encodings.next();
        let is_mixed = encodings.any(|encoding| Some(encoding) != first);
        self.nodes.iter().any(|node| node.change.is_changed)
            || (self.may_restart && (is_mixed || self.is_transitional()))
    }

    /// Returns a change that removes the option `version` once all image tags contain a version. A leftover value would wrongly apply
    /// to a later image whose tag has no version.
    fn stale_version(&self) -> BTreeMap<&'static str, Value> {
        let is_named = |node: &Node| besu_releases::of_image(&node.change.image).is_some();
        let is_stale = self.options.version.is_some()
            && self.nodes.iter().any(Node::has_new_image)
            && self.nodes.iter().all(is_named);
        BTreeMap::from_iter(is_stale.then_some((VERSION, Value::Null)))
    }

    /// Returns the validators of all operators. If no node responds, assumes that every node may be a validator.
    fn validators(&self, view: &NetworkView, is_shared: bool) -> Vec<Validator> {
        let is_blind = view.voters().next().is_none();
        let votes = |id: &str| is_blind || view.member(id).is_some_and(|member| member.votes);
        let foreign = |id: &str| Validator {
            id: id.to_owned(),
            before: view.client(id).map(|client| client.encoding),
            version: view.client(id).map(|client| client.version.clone()),
            runs: true,
            counts: view.mismatch(id).is_none_or(|found| !found.is_certain),
            target: None,
        };
        let own = self.nodes.iter().filter(|node| votes(&node.change.id));
        let own = own.map(|node| {
            let seen = foreign(&node.change.id);
            let running = seen.version.clone().filter(|_| !node.has_new_image());
            Validator {
                before: seen.before.or(Some(node.applied)),
                runs: seen.before.is_some() || (is_blind && !node.change.is_stopped),
                target: Some(Target {
                    version: running.or_else(|| node.version()),
                    pinned: node.options.pinned_encoding(),
                }),
                ..seen
            }
        });
        let others = view.voters().filter(|voter| !voter.is_own);
        let others = others.map(|voter| foreign(&voter.id));
        let unseen = (is_blind && is_shared).then(|| foreign("another operator's validator"));
        own.chain(others).chain(unseen).collect()
    }

    fn decide(&self, nodes: &Nodes, validators: &[Validator]) -> Result<Report, Diagnostics> {
        let (own, foreign): (Vec<Validator>, Vec<Validator>) =
            (validators.iter().cloned()).partition(|validator| validator.target.is_some());
        let (current, wanted) = (self.is_transitional(), path::best_flag(validators));
        let mut warnings = self.check_stated_versions(nodes, validators, wanted)?;
        let restarts_anyway = self.has_new_option
            || self.nodes.iter().all(|node| {
                node.has_new_image()
                    || node.change.is_stopped
                    || node.plain_encoding() <= Encoding::Current
            });
        let is_own_decision = if wanted {
            path::best_flag(&own)
        } else {
            foreign.is_empty() && self.may_restart
        };
        let flag = if restarts_anyway || is_own_decision {
            wanted
        } else {
            current
        };
        if let Some(loss) = path::first_loss(validators, flag) {
            let (message, hint) = self.explain(nodes, validators, &loss, flag != wanted);
            if !self.allow_quorum_loss {
                return Err(refuse_with("encoding", "", message, hint));
            }
            warnings.push(warning("encoding", "", message));
        }
        let is_temporary = flag && foreign.is_empty() && !path::is_needed_at_the_end(validators);
        let mut options = self.stale_version();
        if self.is_offline {
            // Only the user learns when the rollout has ended, so choose a value that no later command removes.
            let is_needed =
                (flag || current) && self.options.bft_encoding != Some(BftEncoding::Legacy);
            options.extend(is_needed.then(|| (OPTION, json!(BftEncoding::Legacy))));
            let text = if is_needed {
                "use the legacy BFT encoding while old and new validators run together; after the rollout, set `bftEncoding: auto`"
            } else {
                ""
            };
            return Ok(report(text, &json!({"options": options}), warnings));
        }
        // Set or clear the option explicitly. If the hook once chose a value, the host keeps that value even when a later chain file omits
        // the option.
        if flag || current {
            options.insert(OPTION, json!(flag.then_some(BftEncoding::Transitional)));
        }
        let text = match (current, flag) {
            (_, true) if is_temporary => {
                "use the legacy BFT encoding while old and new validators run together; the nodes then restart again without it"
            }
            (false, true) => "use the legacy BFT encoding, which other validators may need",
            (true, false) => "stop using the legacy BFT encoding, which no validator needs",
            _ => "",
        };
        let chosen = json!({"options": options, "again": is_temporary});
        Ok(report(text, &chosen, warnings))
    }

    /// Checks the images whose Besu version is unknown. Fails if the choice of encoding depends on such a version. Returns only a warning
    /// if it does not.
    fn check_stated_versions(
        &self,
        nodes: &Nodes,
        validators: &[Validator],
        flag: bool,
    ) -> Result<Diagnostics, Diagnostics> {
        let newest = Encoding::of(None, Some(false));
        let is_at_stake = validators.iter().any(|validator| {
            let before = validator
                .before
                .filter(|before| *before <= Encoding::Current);
            before.is_some() || (validator.target.is_some() && validator.before != Some(newest))
        });
        let mut warnings = Diagnostics::new();
        for node in &self.nodes {
            let (id, image) = (&node.change.id, &node.change.image);
            if besu_releases::of_image(image).is_some() || node.change.previous_image.is_none() {
                continue;
            }
            let state = |version: &str| {
                let apply = nodes.chain_command("apply");
                format!(
                    "state the version: {apply} --client-image {image} --client-version {version}"
                )
            };
            if node.has_new_image() && !self.states_version {
                let message = format!("the tag of {image} names no Besu version");
                if is_at_stake && !self.allow_quorum_loss {
                    let message =
                        format!("{message}, and the validators' message encoding depends on it");
                    return Err(refuse_with("encoding", "", message, state("VERSION")));
                }
                let assumed = node.version();
                let assumed =
                    assumed.map_or("the newest".to_owned(), |version| version.to_string());
                let message = format!("{message}; assuming {assumed}");
                warnings = vec![warning("encoding", "", message).hint(state("VERSION"))];
            }
            // Compare the assumed Besu version with the version that the node runs. If the running version is too old for the legacy
            // encoding flag, Besu would exit.
            let seen = validators.iter().find(|validator| validator.id == *id);
            let running = seen.and_then(|validator| validator.version.as_ref());
            let knows_flag = |version: Option<&Version>| Feature::BothEncodings.is_in(version);
            if let Some(running) = running.filter(|_| flag && !node.has_new_image())
                && knows_flag(Some(running)) != knows_flag(node.version().as_ref())
            {
                let message = format!(
                    "{} runs Besu {running}, which neither its tag nor the option `version` names",
                    nodes.name(id)
                );
                let hint = state(&running.to_string());
                return Err(refuse_with("encoding", "", message, hint));
            }
        }
        Ok(warnings)
    }

    /// Returns the message and the hint for a change that would leave the validators with incompatible encodings. `lacks_consent` is true
    /// if switching the encoding would avoid this, but would need the user's consent to restart more nodes.
    fn explain(
        &self,
        nodes: &Nodes,
        validators: &[Validator],
        loss: &Loss<'_>,
        lacks_consent: bool,
    ) -> (String, String) {
        let target = loss.changed.target.as_ref();
        let version = target.and_then(|target| target.version.as_ref());
        let besu = |version: Option<&Version>| {
            version.map_or("an unknown version".to_owned(), |version| {
                format!("Besu {version}")
            })
        };
        let message = format!(
            "the change can halt the chain: {} with {} {} not exchange consensus messages with {}, which runs {}",
            nodes.name(&loss.changed.id),
            besu(version),
            if loss.is_certain { "could" } else { "might" },
            nodes.describe(&loss.other.id),
            besu(loss.other.version.as_ref()),
        );
        let apply = nodes.chain_command("apply");
        let first = Feature::BothEncodings.first_release();
        let hint = if lacks_consent {
            format!(
                "to let all nodes restart with the right encoding, first run: {apply} --client-bft-encoding {}",
                if self.is_transitional() {
                    "auto"
                } else {
                    "legacy"
                }
            )
        } else if Feature::BothEncodings.is_in(version) {
            format!(
                "remove --{} from `extraArgs` and `env`, and let `apply` choose the encoding: {apply} --client-bft-encoding auto",
                besu_releases::LEGACY_FLAG
            )
        } else {
            let image = self.nodes.first().map_or("", |node| &node.change.image);
            let repository = image
                .split('@')
                .next()
                .and_then(|name| name.rsplit_once(':'));
            let repository = repository.map_or(image, |(repository, _)| repository);
            let tag = DEFAULT_IMAGE.rsplit(':').next().unwrap_or_default();
            let command = nodes.command(&format!("set image client={repository}:{tag}"));
            let is_alone = validators.iter().all(|other| other.target.is_some());
            let stopped = if is_alone {
                "stop the chain for the upgrade, or "
            } else {
                ""
            };
            format!("{stopped}use Besu {first} or later, which understands all versions: {command}")
        };
        (message, hint)
    }
}
