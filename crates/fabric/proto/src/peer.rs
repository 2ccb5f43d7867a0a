//! Messages between clients and peers: proposals, transactions, the chaincode lifecycle and block delivery.
//!
//! From `peer/*.proto`, `peer/lifecycle/lifecycle.proto`, `orderer/ab.proto` and `common/ledger.proto`.
//!
//! As in the `.proto` files, some fields hold a nested message as `Vec<u8>`. Never re-encode them, because signatures and hashes cover
//! the exact bytes. If a peer message and an orderer message share a name, the orderer's type has the prefix `Orderer`.

mod answers;
mod channels;
mod collections;
mod delivery;
mod gateway;
mod legacy;
mod lifecycle;
mod proposals;
mod transactions;

pub use answers::{
    ChaincodeAction, ChaincodeEvent, Endorsement, ProposalResponse, ProposalResponsePayload,
    Response,
};
pub use channels::{
    BlockchainInfo, BootstrappingSnapshotInfo, ChannelInfo, ChannelQueryResponse,
    JoinBySnapshotStatus,
};
pub use collections::{
    ApplicationPolicy, ApplicationPolicyKind, CollectionConfig, CollectionConfigKind,
    CollectionConfigPackage, CollectionPolicyConfig, CollectionPolicyKind, StaticCollectionConfig,
};
pub use delivery::{
    BroadcastResponse, DeliverResponse, DeliverResponseKind, FilteredBlock, FilteredTransaction,
    OrdererDeliverResponse, OrdererDeliverResponseKind, SeekBehavior, SeekErrorResponse, SeekInfo,
    SeekPosition, SeekPositionKind, SeekSpecified,
};
pub use gateway::{
    AnyErrorDetail, EndorseRequest, EndorseResponse, ErrorDetail, GatewayStatus, SubmitRequest,
};
pub use legacy::{ChaincodeData, ChaincodeDeploymentSpec, ChaincodeInfo, ChaincodeQueryResponse};
pub use lifecycle::{
    ApproveChaincodeDefinitionForMyOrgArgs, ChaincodeSource, ChaincodeSourceKind,
    CheckCommitReadinessArgs, CheckCommitReadinessResult, CommitChaincodeDefinitionArgs,
    DefinedChaincode, InstallChaincodeArgs, InstalledChaincode, InstalledReference,
    InstalledReferences, LocalPackage, Mismatches, QueryApprovedChaincodeDefinitionArgs,
    QueryApprovedChaincodeDefinitionResult, QueryChaincodeDefinitionArgs,
    QueryChaincodeDefinitionResult, QueryChaincodeDefinitionsResult, QueryInstalledChaincodesArgs,
    QueryInstalledChaincodesResult,
};
pub use proposals::{
    ChaincodeHeaderExtension, ChaincodeId, ChaincodeInput, ChaincodeInvocationSpec,
    ChaincodeProposalPayload, ChaincodeSpec, ChaincodeType, Proposal, SignedProposal,
};
pub use transactions::{
    ChaincodeActionPayload, ChaincodeEndorsedAction, ProcessedTransaction, Transaction,
    TransactionAction, TxValidationCode,
};

/// A message without fields.
#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)]
pub struct Empty {}
