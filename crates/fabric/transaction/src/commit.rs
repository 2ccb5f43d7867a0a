//! Determines whether a transaction was committed, and whether it is valid.

use fabric_proto::peer::{FilteredBlock, TxValidationCode};
use thiserror::Error;

use crate::failure::Verdict;

/// The block and validation result of a committed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The block number.
    pub block: u64,
    /// The numeric [`TxValidationCode`] that the peer assigned.
    pub code: i32,
}

/// The error for a transaction that is in a block but failed validation, and so changed nothing.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("the transaction is invalid: {} ({code}): {}", name(*.code), explanation(*.code))]
pub struct InvalidTransaction {
    /// The numeric [`TxValidationCode`].
    pub code: i32,
}

impl InvalidTransaction {
    /// Returns how the caller should handle the error. After a read conflict, the caller can retry with a new proposal. If the transaction
    /// duplicates a committed transaction, the caller needs to do nothing.
    pub fn verdict(&self) -> Verdict {
        match TxValidationCode::try_from(self.code) {
            Ok(TxValidationCode::MvccReadConflict | TxValidationCode::PhantomReadConflict) => {
                Verdict::TryAgain
            }
            Ok(TxValidationCode::DuplicateTxid) => Verdict::Done,
            _ => Verdict::GiveUp,
        }
    }
}

/// Finds a transaction in a block. If a resubmitted transaction appears twice, returns the valid copy.
pub fn find(block: &FilteredBlock, tx_id: &str) -> Option<Committed> {
    let mine = || {
        block
            .filtered_transactions
            .iter()
            .filter(|transaction| transaction.txid == tx_id)
    };
    mine()
        .find(|transaction| transaction.tx_validation_code == 0)
        .or_else(|| mine().next())
        .map(|transaction| Committed {
            block: block.number,
            code: transaction.tx_validation_code,
        })
}

/// Fails unless the validation code marks the transaction as valid.
pub fn check(code: i32) -> Result<(), InvalidTransaction> {
    if code == TxValidationCode::Valid as i32 {
        Ok(())
    } else {
        Err(InvalidTransaction { code })
    }
}

/// Returns the name of a validation code, as Fabric's tools print it.
pub fn name(code: i32) -> &'static str {
    TxValidationCode::try_from(code).map_or("UNKNOWN", TxValidationCode::name)
}

/// Explains a validation code for users.
pub fn explanation(code: i32) -> &'static str {
    use TxValidationCode as Code;
    let Ok(code) = Code::try_from(code) else {
        return "unknown validation code, from a newer Fabric release";
    };
    match code {
        Code::Valid => "it changed the state",
        Code::NilEnvelope => "its envelope is empty",
        Code::BadPayload => "its payload cannot be decoded",
        Code::BadCommonHeader => "its header is invalid",
        Code::BadCreatorSignature => {
            "its signature is invalid, or the signer is not a member of the channel"
        }
        Code::InvalidEndorserTransaction => "it cannot be decoded as a transaction",
        Code::InvalidConfigTransaction => "its configuration cannot be applied",
        Code::UnsupportedTxPayload => "peers do not support its type",
        Code::BadProposalTxid => "its ID is not the hash of its nonce and creator",
        Code::DuplicateTxid => "a transaction with this ID is already in a block",
        Code::EndorsementPolicyFailure => {
            "too few organizations endorsed it, or not the organizations that the endorsement policy requires; a lifecycle \
             commit uses the channel's LifecycleEndorsement policy"
        }
        Code::MvccReadConflict => "another transaction changed a key that it read; try again",
        Code::PhantomReadConflict => {
            "another transaction changed a key range that it read; try again"
        }
        Code::UnknownTxType => "its type is unknown",
        Code::TargetChainNotFound => "the peer does not know its channel",
        Code::MarshalTxError => "it cannot be re-encoded",
        Code::NilTxaction => "it has no action",
        Code::ExpiredChaincode => "the chaincode was upgraded after the endorsement; try again",
        Code::ChaincodeVersionConflict => {
            "a different version of the chaincode is now instantiated"
        }
        Code::BadHeaderExtension => "its header does not specify a chaincode",
        Code::BadChannelHeader => "its channel header is invalid",
        Code::BadResponsePayload => "the endorsed response payload cannot be decoded",
        Code::BadRwset => "the endorsed read-write set cannot be decoded",
        Code::IllegalWriteset => "it writes data that this chaincode is not allowed to write",
        Code::InvalidWriteset => "its write set is malformed",
        Code::InvalidChaincode => "the chaincode is not defined on the channel",
        Code::NotValidated => "the peer has not validated it yet",
        Code::InvalidOtherReason => "see the peer's log for the reason",
    }
}

#[cfg(test)]
mod tests {
    use fabric_proto::peer::FilteredTransaction;

    use super::*;

    fn block(transactions: &[(&str, i32)]) -> FilteredBlock {
        FilteredBlock {
            channel_id: "c".to_owned(),
            number: 4,
            filtered_transactions: transactions
                .iter()
                .map(|(txid, code)| FilteredTransaction {
                    txid: (*txid).to_owned(),
                    r#type: 3,
                    tx_validation_code: *code,
                })
                .collect(),
        }
    }

    #[test]
    fn a_transaction_is_found_by_its_id() {
        let block = block(&[("aa", 0), ("ab", 11), ("aa", 9)]);
        assert_eq!(find(&block, "aa"), Some(Committed { block: 4, code: 0 }));
        assert_eq!(find(&block, "ab"), Some(Committed { block: 4, code: 11 }));
        assert_eq!(find(&block, "a"), None);
    }

    #[test]
    fn codes_have_the_names_of_the_field_and_a_meaning() {
        assert_eq!(name(10), "ENDORSEMENT_POLICY_FAILURE");
        assert_eq!(name(254), "NOT_VALIDATED");
        assert_eq!(name(99), "UNKNOWN");
        assert!(check(0).is_ok());
        let error = check(11).unwrap_err();
        assert_eq!(error.verdict(), Verdict::TryAgain);
        assert!(error.to_string().contains("MVCC_READ_CONFLICT (11)"));
        assert_eq!(check(9).unwrap_err().verdict(), Verdict::Done);
        assert_eq!(check(10).unwrap_err().verdict(), Verdict::GiveUp);
    }
}
