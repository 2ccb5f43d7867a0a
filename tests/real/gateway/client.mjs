// The Fabric client of the suite: the Gateway SDK behind JSON-RPC on the loopback interface.
// It prints its address when it listens, and exits when its standard input closes.
import { createHash, createPrivateKey, randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';

import grpc from '@grpc/grpc-js';
import { connect, signers } from '@hyperledger/fabric-gateway';
import protos from '@hyperledger/fabric-protos';

const { common, gateway, msp, orderer, peer } = protos;

let settings;
const connections = new Map();

const sha256 = (bytes) => createHash('sha256').update(bytes).digest();
const hex = (bytes) => Buffer.from(bytes).toString('hex');

// Returns the gRPC channel to a node. A node has a new address after each restart of its port-forward.
function channelTo({ address, serverName }) {
  const known = connections.get(serverName);
  if (known?.address === address && known.roots === settings.tlsRoots) return known.client;
  // A connection with older roots may still have transactions in flight.
  if (known?.address !== address) known?.client.close();
  const client = new grpc.Client(address, grpc.credentials.createSsl(Buffer.from(settings.tlsRoots)), {
    'grpc.ssl_target_name_override': serverName,
    'grpc.max_reconnect_backoff_ms': 1000,
    // A peer that loses power does not close the connection.
    'grpc.keepalive_time_ms': 10000,
    'grpc.keepalive_timeout_ms': 10000,
    'grpc.keepalive_permit_without_calls': 1,
    'grpc.enable_http_proxy': 0,
  });
  connections.set(serverName, { address, client, roots: settings.tlsRoots });
  return client;
}

function stub(Service, target) {
  return new Service('', grpc.credentials.createInsecure(), { channelOverride: channelTo(target).getChannel() });
}

function contractAt(target) {
  const { identity, signer, channel, chaincode } = { ...settings, ...target };
  return connect({ client: channelTo(target), identity, signer }).getNetwork(channel).getContract(chaincode);
}

// Reads blocks from the node's own ledger. `first` and `last` are block numbers; the default `last` is the newest block.
async function* deliver(target, first, last) {
  const position = (number) =>
    number === undefined
      ? new orderer.SeekPosition().setNewest(new orderer.SeekNewest())
      : new orderer.SeekPosition().setSpecified(new orderer.SeekSpecified().setNumber(number));
  const seek = new orderer.SeekInfo().setStart(position(first)).setStop(position(last));
  seek.setBehavior(orderer.SeekInfo.SeekBehavior.FAIL_IF_NOT_READY);
  const channelHeader = new common.ChannelHeader().setType(common.HeaderType.DELIVER_SEEK_INFO).setChannelId(settings.channel);
  channelHeader.setTimestamp(new globalThis.proto.google.protobuf.Timestamp().setSeconds(Math.floor(Date.now() / 1000)));
  const creator = new msp.SerializedIdentity().setMspid(settings.identity.mspId).setIdBytes(settings.identity.credentials);
  const signatureHeader = new common.SignatureHeader().setCreator(creator.serializeBinary()).setNonce(randomBytes(24));
  const header = new common.Header().setChannelHeader(channelHeader.serializeBinary());
  header.setSignatureHeader(signatureHeader.serializeBinary());
  const payload = new common.Payload().setHeader(header).setData(seek.serializeBinary()).serializeBinary();

  const Service = target.kind === 'orderer' ? orderer.AtomicBroadcastClient : peer.DeliverClient;
  const stream = stub(Service, target).deliver({ deadline: target.deadline });
  stream.end(new common.Envelope().setPayload(payload).setSignature(await settings.signer(sha256(payload))));
  for await (const response of stream) {
    if (response.hasBlock()) yield response.getBlock();
    else if (response.getStatus() !== common.Status.SUCCESS) throw new Error(`deliver: status ${response.getStatus()}`);
  }
}

const payloadsOf = (block) =>
  block
    .getData()
    .getDataList_asU8()
    .map((envelope) => common.Payload.deserializeBinary(common.Envelope.deserializeBinary(envelope).getPayload_asU8()));

async function configAt(target) {
  let index, config;
  for await (const block of deliver(target)) {
    const metadata = common.Metadata.deserializeBinary(block.getMetadata().getMetadataList_asU8()[0]);
    index = common.OrdererBlockMetadata.deserializeBinary(metadata.getValue_asU8()).getLastConfig().getIndex();
  }
  for await (const block of deliver(target, index, index)) {
    config = common.ConfigEnvelope.deserializeBinary(payloadsOf(block)[0].getData_asU8()).getConfig();
  }
  return config;
}

// Calls the peer's endorser directly, because the gateway may pass a query on to another peer.
async function endorse(target, args) {
  const proposal = contractAt(target).newProposal(args[0], { arguments: args.slice(1) });
  const signed = gateway.ProposedTransaction.deserializeBinary(proposal.getBytes()).getProposal();
  signed.setSignature(await settings.signer(proposal.getDigest()));
  const endorser = stub(peer.EndorserClient, target);
  const reply = await promisify(endorser.processProposal).call(endorser, signed, { deadline: target.deadline });
  if (reply.getResponse().getStatus() !== 200) throw new Error(reply.getResponse().getMessage());
  return { id: proposal.getTransactionId(), signed, reply };
}

const methods = {
  configure({ mspId, certificate, key, ...rest }) {
    const identity = { mspId, credentials: Buffer.from(certificate) };
    settings = { ...rest, identity, signer: signers.newPrivateKeySigner(createPrivateKey(key)) };
    return true;
  },

  // Returns the transaction ID once the peer has committed the transaction as valid.
  async submit(target, args) {
    const options = { deadline: target.deadline };
    const transientData = args[0] === 'putPrivate' ? { value: args.pop() } : undefined;
    const transaction = await contractAt(target).newProposal(args[0], { arguments: args.slice(1), transientData }).endorse(options);
    const status = await (await transaction.submit(options)).getStatus(options);
    if (!status.successful) throw new Error(`transaction is invalid in block ${status.blockNumber}: code ${status.code}`, { cause: status.code });
    return status.transactionId;
  },

  query: async (target, args) => Buffer.from((await endorse(target, args)).reply.getResponse().getPayload_asU8()).toString(),

  // Returns the ID and the hex payload of a transaction that calls a system chaincode.
  async endorseSystemCall(target) {
    const { id, signed, reply } = await endorse({ ...target, chaincode: 'qscc' }, ['GetChainInfo', settings.channel]);
    const proposal = peer.Proposal.deserializeBinary(signed.getProposalBytes_asU8());
    const header = common.Header.deserializeBinary(proposal.getHeader_asU8());
    const endorsed = new peer.ChaincodeEndorsedAction().setProposalResponsePayload(reply.getPayload_asU8());
    endorsed.addEndorsements(reply.getEndorsement());
    const call = new peer.ChaincodeActionPayload().setChaincodeProposalPayload(proposal.getPayload_asU8()).setAction(endorsed);
    const action = new peer.TransactionAction().setHeader(header.getSignatureHeader_asU8()).setPayload(call.serializeBinary());
    const data = new peer.Transaction().setActionsList([action]).serializeBinary();
    return { id, payload: hex(new common.Payload().setHeader(header).setData(data).serializeBinary()) };
  },

  // Returns the orderer's status code.
  async broadcast(target, [text]) {
    const payload = Buffer.from(text, 'hex');
    const stream = stub(orderer.AtomicBroadcastClient, target).broadcast({ deadline: target.deadline });
    stream.end(new common.Envelope().setPayload(payload).setSignature(await settings.signer(sha256(payload))));
    return (await stream.toArray())[0].getStatus();
  },

  async validationCode(target, [id]) {
    const { reply } = await endorse({ ...target, chaincode: 'qscc' }, ['GetTransactionByID', settings.channel, id]);
    return peer.ProcessedTransaction.deserializeBinary(reply.getResponse().getPayload_asU8()).getValidationcode();
  },

  async blocks(target, args) {
    const blocks = [];
    for await (const block of deliver(target, Number(args?.[0] ?? 0))) {
      // Only peers validate transactions. On an orderer, the list of codes is empty.
      const codes = block.getMetadata().getMetadataList_asU8()[common.BlockMetadataIndex.TRANSACTIONS_FILTER] ?? [];
      const transactions = payloadsOf(block)
        .filter((_, index) => !codes[index])
        .map((payload) => common.ChannelHeader.deserializeBinary(payload.getHeader().getChannelHeader_asU8()).getTxId());
      blocks.push({ hash: hex(sha256(block.getHeader().serializeBinary())), transactions });
    }
    return blocks;
  },

  // Counts the Raft consenters in the newest config block.
  async consenters(target) {
    const value = (await configAt(target)).getChannelGroup().getGroupsMap().get('Orderer').getValuesMap().get('ConsensusType');
    const metadata = orderer.ConsensusType.deserializeBinary(value.getValue_asU8()).getMetadata_asU8();
    return orderer.etcdraft.ConfigMetadata.deserializeBinary(metadata).getConsentersList().length;
  },

  trusts: async (target, [certificate]) => Buffer.from((await configAt(target)).serializeBinary()).includes(certificate),

  installed: (target) => methods.query({ ...target, channel: '', chaincode: '_lifecycle' }, ['QueryInstalledChaincodes', '']),
};

const server = createServer(async (request, response) => {
  try {
    const { method, params } = await json(request);
    response.end(JSON.stringify({ result: await methods[method](...params) }));
  } catch (error) {
    const details = Array.isArray(error.details) ? error.details.map((detail) => `; ${detail.address}: ${detail.message}`) : [];
    // The gateway has no error code for this case.
    const noLeader = error.message.includes('no orderers could successfully process transaction');
    const policyFailure = error.cause === peer.TxValidationCode.ENDORSEMENT_POLICY_FAILURE;
    response.end(JSON.stringify({ error: { message: error.message + details.join(''), noLeader, policyFailure } }));
  }
});
server.keepAliveTimeout = 0;
server.listen(0, '127.0.0.1', () => console.log(`127.0.0.1:${server.address().port}`));
process.stdin.on('end', () => process.exit()).resume();
