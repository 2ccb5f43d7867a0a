//! Validates the transactions of a block: creator, endorsements and read versions.

use fabric_channel::read::capability_names;
use fabric_channel::tree::APPLICATION;
use fabric_proto::Message as _;
use fabric_proto::common::Envelope;
use fabric_proto::peer::{
    ApplicationPolicy, ApplicationPolicyKind, ChaincodeAction, ChaincodeActionPayload,
    ChaincodeData, ChaincodeProposalPayload, CommitChaincodeDefinitionArgs,
    ProposalResponsePayload, Transaction, TxValidationCode as Code,
};

use super::chain::{Chain, LIFECYCLE, LSCC, ReadWriteSet, StateKey};
use super::member::{Role, VerifiedIdentity};
use super::message::{Audit, DecodedEnvelope, check_tx_id, invocation, proposal_hash};
use super::policy::{is_satisfied, is_signature_policy_satisfied};

impl Chain {
    /// Validates a transaction and returns its read-write set. The error holds the validation code and the reason.
    pub(super) fn validate(
        &self,
        decoded: &DecodedEnvelope,
        envelope: &Envelope,
        now_ms: u64,
        audit: &mut Audit,
    ) -> Result<ReadWriteSet, (Code, String)> {
        check_tx_id(&decoded.channel, &decoded.signature)
            .map_err(|reason| (Code::BadProposalTxid, reason))?;
        let creator = self
            .verify_identity(&decoded.signature.creator, now_ms)
            .and_then(|who| {
                audit.verify_signature(&who, &envelope.payload, &envelope.signature)?;
                Ok(who)
            })
            .map_err(|reason| (Code::BadCreatorSignature, reason))?;
        let bad = |reason: String| (Code::InvalidEndorserTransaction, reason);
        let transaction =
            Transaction::decode(decoded.data.as_slice()).map_err(|error| bad(error.to_string()))?;
        let [action] = transaction.actions.as_slice() else {
            return Err(bad("expected one action".to_owned()));
        };
        if action.header != decoded.header.signature_header {
            return Err(bad("the action is of another proposal".to_owned()));
        }
        let payload = ChaincodeActionPayload::decode(action.payload.as_slice())
            .map_err(|error| bad(error.to_string()))?;
        let proposal =
            ChaincodeProposalPayload::decode(payload.chaincode_proposal_payload.as_slice())
                .map_err(|error| bad(error.to_string()))?;
        if !proposal.transient_map.is_empty() {
            return Err(bad("private input stands in the transaction".to_owned()));
        }
        let (chaincode, _) = invocation(&proposal).map_err(bad)?;
        let endorsed = payload
            .action
            .ok_or_else(|| bad("nothing is endorsed".to_owned()))?;
        let response =
            ProposalResponsePayload::decode(endorsed.proposal_response_payload.as_slice())
                .map_err(|error| (Code::BadResponsePayload, error.to_string()))?;
        if response.proposal_hash != proposal_hash(&decoded.header, &proposal) {
            return Err(bad("another proposal was endorsed".to_owned()));
        }
        let outcome = ChaincodeAction::decode(response.extension.as_slice())
            .map_err(|error| (Code::BadResponsePayload, error.to_string()))?;
        let read_write_set = ReadWriteSet::decode(&outcome.results)
            .ok_or((Code::BadRwset, "invalid read-write set".to_owned()))?;
        let policy = |reason: String| (Code::EndorsementPolicyFailure, reason);
        let mut endorsers = Vec::new();
        for one in &endorsed.endorsements {
            let who = self
                .verify_identity(&one.endorser, now_ms)
                .map_err(policy)?;
            let message = [
                endorsed.proposal_response_payload.as_slice(),
                one.endorser.as_slice(),
            ]
            .concat();
            audit
                .verify_signature(&who, &message, &one.signature)
                .map_err(policy)?;
            endorsers.push(who);
        }
        if endorsers.is_empty() {
            return Err(policy("nobody endorsed".to_owned()));
        }
        let mut namespaces: Vec<&StateKey> =
            read_write_set.writes.iter().map(|write| &write.0).collect();
        // If the transaction writes nothing, check the endorsement policy of its own chaincode. A read-only transaction needs endorsements
        // too.
        let own = (chaincode, String::new());
        if namespaces.is_empty() {
            namespaces.push(&own);
        }
        for state_key in namespaces {
            if state_key.0 != own.0 {
                let text = format!("{} writes into {}", own.0, state_key.0);
                return Err((Code::IllegalWriteset, text));
            }
            self.endorsed(state_key, &creator, &endorsers)
                .map_err(policy)?;
        }
        for (state_key, version) in &read_write_set.reads {
            if self.state.get(state_key).map(|entry| entry.1) != *version {
                let text = format!("{}/{} was changed meanwhile", state_key.0, state_key.1);
                return Err((Code::MvccReadConflict, text));
            }
        }
        Ok(read_write_set)
    }

    /// Checks that the endorsers satisfy the policy for writing this key.
    pub(super) fn endorsed(
        &self,
        state_key: &StateKey,
        creator: &VerifiedIdentity,
        by: &[VerifiedIdentity],
    ) -> Result<(), String> {
        let root = self.root();
        let who = || {
            let all: Vec<&str> = by.iter().map(|endorser| endorser.msp_id.as_str()).collect();
            all.join(", ")
        };
        let (namespace, key) = (state_key.0.as_str(), state_key.1.as_str());
        if namespace == LIFECYCLE {
            if let Some(rest) = key.strip_prefix("approval/") {
                let org = rest.split('/').next().unwrap_or_default();
                if creator.msp_id == org && by.iter().any(|endorser| endorser.msp_id == org) {
                    return Ok(());
                }
                return Err(format!("approval of {org} endorsed by {}", who()));
            }
            return if is_satisfied(root, "/Channel/Application/LifecycleEndorsement", by) {
                Ok(())
            } else {
                Err(format!("LifecycleEndorsement not satisfied by {}", who()))
            };
        }
        let capabilities = root
            .groups
            .get(APPLICATION)
            .map(capability_names)
            .unwrap_or_default();
        if namespace == "qscc" && capabilities.iter().all(|name| name.starts_with("V1_")) {
            return Ok(());
        }
        if namespace == LSCC {
            // The default instantiation policy requires an administrator of any member organization.
            return if is_satisfied(
                root,
                "/Channel/Application/Admins",
                std::slice::from_ref(creator),
            ) || creator.roles.contains(&Role::Admin)
            {
                Ok(())
            } else {
                Err("instantiated by somebody who is no administrator".to_owned())
            };
        }
        let state_key = (LIFECYCLE.to_owned(), format!("definition/{namespace}"));
        let defined = self.state.get(&state_key);
        let instantiated = self.state.get(&(LSCC.to_owned(), namespace.to_owned()));
        if let (None, Some((bytes, _))) = (defined, instantiated) {
            let data =
                ChaincodeData::decode(bytes.as_slice()).map_err(|error| error.to_string())?;
            return match data.policy {
                None => Ok(()),
                Some(policy) if is_signature_policy_satisfied(&policy, by) => Ok(()),
                Some(_) => Err(format!("policy of {namespace} not satisfied by {}", who())),
            };
        }
        let Some((bytes, _)) = defined else {
            return Err(format!("chaincode {namespace} is not defined"));
        };
        let definition = CommitChaincodeDefinitionArgs::decode(bytes.as_slice())
            .map_err(|error| error.to_string())?;
        let policy = ApplicationPolicy::decode(definition.validation_parameter.as_slice())
            .map_err(|error| error.to_string())?;
        let enough = match policy.r#type {
            Some(ApplicationPolicyKind::SignaturePolicy(policy)) => {
                is_signature_policy_satisfied(&policy, by)
            }
            Some(ApplicationPolicyKind::ChannelConfigPolicyReference(path)) => {
                is_satisfied(root, &path, by)
            }
            None => is_satisfied(root, "/Channel/Application/Endorsement", by),
        };
        if enough {
            Ok(())
        } else {
            Err(format!("policy of {namespace} not satisfied by {}", who()))
        }
    }
}
