// Keeps a client's retries from taking down one validator after another. One log query can exhaust the heap of Besu, and the Service
// then sends the retry to the next node. So while a peer is missing, a validator answers only the log queries that are certainly small.
// The proxy does not read WebSocket and GraphQL requests. It refuses those connections, but only if the peer has run out of heap.

import fs from 'fs';
import client from './client.js';

// Holds the full number of peers, the time since which one is missing, the last height, the end of the refusals, and whether a heap was
// exhausted.
const PEERS_FILE = '/tmp/peers';

// A peer that has reconnected needs this long to take part in the consensus again.
const REJOIN_MS = 30000;

// After this time, a missing peer counts as removed.
const REMOVED_MS = 600000;

// The gas of some blocks bounds the size of their logs.
const MAX_GAS = 1e8;
const MAX_BLOCKS = 10240;
const BLOCKS_PER_CALL = 1024;

const REFUSAL = 'limit exceeded: while a node is down, a validator answers only small log queries; query fewer blocks, or retry later';

function peers() {
    return JSON.parse(fs.readFileSync(PEERS_FILE, 'utf8'));
}

// A peer counts as missing until a block follows its return, because the chain may have halted without it.
function notePeers(count, height) {
    const known = peers();
    const now = Date.now();
    const since = known.missingSince || now;
    const isMissing = count < known.count || (known.missingSince && height === known.height);
    const state = isMissing && now - since < REMOVED_MS
        ? { count: known.count, height, missingSince: since, limitedUntil: now + REJOIN_MS }
        : { count, limitedUntil: known.limitedUntil };
    state.isExhausted = known.isExhausted && now < known.limitedUntil;
    fs.writeFileSync(PEERS_FILE, JSON.stringify(state));
}

// Handles the report of a node that is running out of heap. The report arrives before the node disconnects.
function noteExhaustion(r) {
    const state = Object.assign(peers(), { limitedUntil: Date.now() + REJOIN_MS, isExhausted: true });
    fs.writeFileSync(PEERS_FILE, JSON.stringify(state));
    r.return(204);
}

// Returns a value that is true for nginx while a node recovers from an exhausted heap.
function isExhausted() {
    const state = peers();
    return state.isExhausted && Date.now() < state.limitedUntil ? '1' : '';
}

function isQuery(call) {
    return Boolean(call) && (call.method === 'eth_getLogs' || call.method === 'eth_getFilterLogs');
}

// Whether the calls must pass `areSmall`.
function areLimited(calls) {
    return process.env.LIMIT_LOGS === 'true' && calls.some(isQuery) && Date.now() < peers().limitedUntil;
}

// Returns the first and the last block of a query. The range of a stored filter is unknown.
function range(call, head) {
    const filter = call.method === 'eth_getLogs' ? (call.params || [])[0] || {} : { fromBlock: 'earliest' };
    const number = (tag) => (/^earliest$/i.test(tag) ? 0 : Math.min(head, tag && Number(tag) >= 0 ? Number(tag) : head));
    return [filter.fromBlock === 0 ? 0 : number(filter.fromBlock), number(filter.toBlock)];
}

async function areSmall(r, calls) {
    const block = (await client.batch(r, [['eth_getBlockByNumber', 'latest', false]]))[0];
    const ranges = calls.filter(isQuery).map((call) => range(call, Number(block.number)));
    const blocks = ranges.reduce((sum, ends) => sum + Math.max(0, ends[1] - ends[0] + 1), 0);
    if (blocks <= 1 || blocks > MAX_BLOCKS) {
        return blocks <= 1;
    }
    const hex = (number) => `0x${number.toString(16)}`;
    const histories = [];
    ranges.forEach((ends) => {
        for (let last = ends[1]; last >= ends[0]; last -= BLOCKS_PER_CALL) {
            histories.push(['eth_feeHistory', hex(Math.min(BLOCKS_PER_CALL, last - ends[0] + 1)), hex(last), []]);
        }
    });
    const add = (sum, history) => history.gasUsedRatio.reduce((total, ratio) => total + ratio, sum);
    return (await client.batch(r, histories)).reduce(add, 0) * Number(block.gasLimit) <= MAX_GAS;
}

// Returns the response to a refused call.
function refusal(call) {
    return { jsonrpc: '2.0', id: call && call.id, error: { code: -32005, message: REFUSAL } };
}

export default { notePeers, noteExhaustion, isExhausted, areLimited, areSmall, refusal };
