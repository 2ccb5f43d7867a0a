// Tests of the proxy's scripts, with a stand-in for nginx's request object. Run them with `node --test`.

import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'rpc-proxy-'));
const warmUpFile = path.join(folder, 'warm-up');
test.after(() => fs.rmSync(folder, { recursive: true }));
let loads = 0;

// Loads a script with its own variables, from a copy that keeps all files in the test's folder.
async function load(name, variables = {}) {
    Object.assign(process.env, { RPC_APIS: 'eth,net', MIN_PEERS: '1', SIGNING: '', ONLY_RPC_APIS: '', ...variables });
    return (await import(`${path.join(folder, name)}?${loads++}`)).default;
}

for (const name of fs.readdirSync(import.meta.dirname).filter((file) => file.endsWith('.js'))) {
    const source = fs.readFileSync(new URL(name, import.meta.url), 'utf8');
    fs.writeFileSync(path.join(folder, name), source.replaceAll(/\/tmp\/|\/etc\/rpc-clients\//g, `${folder}/`));
}
fs.writeFileSync(path.join(folder, 'package.json'), '{"type": "module"}');
fs.writeFileSync(path.join(folder, 'peers'), '{}');

const exact = await load('filter.js', { ONLY_RPC_APIS: 'true' });
const closed = await load('filter.js', { ONLY_RPC_APIS: 'true', RPC_APIS: '' });
const withoutSigning = await load('filter.js', { SIGNING: 'refused' });
const filter = await load('filter.js');
const readiness = await load('readiness.js');
const keys = await load('keys.js');

// Returns the body that reaches the client, or the status of a refusal.
function forwarded(requestText, method = 'POST', port = '8555', script = filter) {
    let result;
    const r = { method, requestText, headersOut: {}, variables: { filtered_body: '', server_port: port } };
    script.handle(Object.assign(r, {
        return: (status) => (result = status),
        internalRedirect: () => (result = r.variables.filtered_body),
    }));
    return result;
}

async function isReady(results, probe = readiness.handle) {
    let status;
    const answer = (call) => ({ id: call.id, result: results[call.method] });
    await probe({
        return: (code) => (status = code),
        subrequest: async (_, { body }) => ({ status: 200, responseText: JSON.stringify(JSON.parse(body).map(answer)) }),
    });
    return status === 200;
}

test('the port of the node refuses only administrative methods', () => {
    const reaches = (method) => JSON.parse(forwarded(JSON.stringify({ method }), 'POST', '8545')).method === method;
    const allowed = 'eth_call txpool_status admin_peers debug_traceTransaction qbft_getValidatorsByBlockNumber raft_cluster personal_sign';
    const refused = 'admin_addPeer admin_exportChain debug_setHead debug_standardTraceBlockToFile miner_stop istanbul_propose clique_discard'
        + ' qbft_proposeValidatorVote ibft_discardValidatorVote raft_removePeer personal_lockAccount perm_addAccountsToAllowlist'
        + ' unknown_get constructor_name quorumExtension_extendContract';
    assert.deepEqual(`${allowed} ${refused}`.split(' ').filter(reaches), allowed.split(' '));
});

test('a locked node signs on no port', () => {
    const allowed = ['eth_call', 'eth_sendRawTransaction', 'eth_sendRawPrivateTransaction'];
    const refused = 'eth_sendTransaction eth_sendTransactionAsync eth_sign eth_signTransaction eth_resend personal_sendTransaction admin_addPeer';
    for (const port of ['8545', '8555']) {
        const reaches = (method) => JSON.parse(forwarded(JSON.stringify({ method }), 'POST', port, withoutSigning)).method === method;
        assert.deepEqual([...allowed, ...refused.split(' ')].filter(reaches), allowed);
    }
});

test('a node with its own list serves nothing else on any port', () => {
    const reaches = (script) => (text) => forwarded(text, 'POST', '8545', script) === text;
    const texts = ['{"method":"eth_call"}', '{"query":"{block{number}}"}', '{"method":"admin_peers"}', '{"method":"txpool_status"}'];
    assert.deepEqual(texts.filter(reaches(exact)), texts.slice(0, 2));
    assert.deepEqual(texts.filter(reaches(closed)), []);
});

test('a key is valid as a bearer token and in the URL, until it is revoked', () => {
    const digest = crypto.createHash('sha256').update('secret').digest('hex');
    const check = (Authorization, key) => keys.digest({ headersIn: { Authorization }, variables: { arg_key: key } });
    fs.writeFileSync(path.join(folder, 'digests'), `${digest}\n`);
    assert.deepEqual([check('Bearer secret'), check(undefined, 'secret'), check('Bearer other', 'secret')], [digest, digest, digest]);
    assert.deepEqual([check(), check('Bearer other'), check(undefined, digest), check(undefined, '')], ['', '', '', '']);
    fs.writeFileSync(path.join(folder, 'digests'), '');
    assert.equal(check('Bearer secret'), '');
    assert.equal(keys.otherArguments({ variables: { args: 'a=1&KEY=secret&monkey=2' } }), 'a=1&monkey=2');
});

test('while a peer is missing, a validator refuses the log queries that may be large', async (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: 1e12 });
    process.env.LIMIT_LOGS = 'true';
    fs.writeFileSync(warmUpFile, '0');
    // The blocks 100 to 102 are full.
    const history = (count, last) => ({ gasUsedRatio: Array.from({ length: count }, (_, back) => Number(last - back >= 100 && last - back <= 102)) });
    const result = ({ method, params }) => (method === 'eth_feeHistory' ? history(...params.map(Number)) : { number: '0x5000', gasLimit: '0x5f5e100' });
    const isAnswered = (...filters) => new Promise((resolve) => filter.handle({
        method: 'POST', headersOut: {}, variables: {},
        requestText: JSON.stringify(filters.map((range) => ({ method: 'eth_getLogs', params: [range] }))),
        subrequest: async (_, { body }) => ({ status: 200, responseText: JSON.stringify(JSON.parse(body).map((call) => ({ id: call.id, result: result(call) }))) }),
        return: () => resolve(false),
        internalRedirect: () => resolve(true),
    }));
    const [all, full] = [{ fromBlock: 'earliest' }, { fromBlock: '0x64', toBlock: '0x64' }];
    const after = async (seconds, peers) => {
        t.mock.timers.tick(seconds * 1000);
        await isReady({ net_peerCount: peers, eth_blockNumber: Date.now() });
        return isAnswered(all);
    };
    assert.deepEqual([await after(0, '0x3'), await after(1, '0x2')], [true, false]);
    assert.equal(await isAnswered({ fromBlock: '0x0', toBlock: '0x800' }), false);
    assert.equal(await isAnswered(full, full), false);
    for (const small of [full, {}, { fromBlock: '0x66', toBlock: '0x2000' }]) {
        assert.equal(await isAnswered(small), true);
    }
    assert.deepEqual([await after(5, '0x3'), await after(30, '0x3')], [false, true]);
    assert.deepEqual([await after(1, '0x2'), await after(590, '0x2'), await after(60, '0x2')], [false, false, true]);
});

test('WebSocket closes only while a node recovers from an exhausted heap', async (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: 2e12 });
    const logs = await load('logs.js');
    const after = (seconds, peers, height = Date.now() + seconds * 1000) => {
        t.mock.timers.tick(seconds * 1000);
        logs.notePeers(peers, height);
        return logs.isExhausted();
    };
    assert.deepEqual([after(0, 3), after(1, 2), after(20, 3), after(60, 3)], ['', '', '', '']);
    logs.noteExhaustion({ return: () => {} });
    assert.deepEqual([after(1, 3), after(10, 2), after(25, 2), after(25, 3), after(10, 3)], ['1', '1', '1', '1', '']);
    assert.equal(after(1, 2), '');
    logs.noteExhaustion({ return: () => {} });
    const halted = [after(1, 2, 7), after(25, 3, 7), after(25, 3, 7), after(25, 3, 8), after(10, 3, 9)];
    assert.deepEqual(halted, ['1', '1', '1', '1', '']);
});

test('an allowed request keeps its text', () => {
    const text = '{"id": 18446744073709551615, "method": "eth_blockNumber"}';
    assert.equal(forwarded(text), text);
});

test('a batch loses only the methods that are not allowed', () => {
    const calls = JSON.parse(forwarded('[{"id":1,"method":"net_version"},{"id":2,"method":"admin_peers"}]'));
    assert.deepEqual(calls.map((call) => [call.id, call.method]), [[1, 'net_version'], [2, 'disabled:admin_peers']]);
});

test('no spelling of another method reaches the client', () => {
    for (const text of [
        '{"METHOD":"admin_peers"}',
        '{"method":"eth_call","Method":"admin_peers"}',
        '{"method":"admin_peers","method":null}',
        '{"m\\u0065thod":"\\u0061dmin_peers"}',
        '{"method":"ethx_call"}',
    ]) {
        assert.match(JSON.parse(forwarded(text)).method, /^disabled:/, text);
    }
    assert.equal(forwarded('{"method":"eth_call"}{"method":"admin_peers"}'), 400);
    assert.equal(forwarded('{"method":"admin_peers"}', 'GET'), '');
});

test('a started node is ready once it has the blocks of its peers', async () => {
    fs.writeFileSync(warmUpFile, '');
    const connected = { admin_peers: [{ protocols: { eth: { head: '0x01' } } }] };
    assert.equal(await isReady({ admin_peers: [] }), false);
    assert.equal(await isReady(connected), false);
    assert.equal(await isReady({ ...connected, eth_getBlockTransactionCountByHash: '0x0' }), true);
    assert.equal(await isReady({ admin_peers: [] }), true);
});

test('after the warm-up, only a node that is catching up is unready', async () => {
    fs.writeFileSync(warmUpFile, String(Date.now() - 1));
    const behind = { eth_syncing: { currentBlock: '0x1', highestBlock: '0x4' } };
    assert.equal(await isReady({ ...behind, net_peerCount: '0x1' }), false);
    assert.equal(await isReady({ ...behind, net_peerCount: '0x0' }), true);
});

test('a node that is far behind stays unready while it looks for another peer to sync from', async () => {
    fs.writeFileSync(warmUpFile, '0');
    const connected = { net_peerCount: '0x1', admin_peers: [{ protocols: { eth: { head: '0x01' } } }] };
    assert.equal(await isReady({ ...connected, eth_syncing: { currentBlock: '0x1', highestBlock: '0x400' } }), false);
    assert.equal(await isReady({ net_peerCount: '0x0', admin_peers: [] }), false);
    assert.equal(await isReady(connected), false);
    assert.equal(await isReady({ ...connected, eth_getBlockTransactionCountByHash: '0x0' }), true);
});

test('a node is alive unless it syncs without progress, even without lag or peers', async () => {
    const isAlive = (currentBlock, net_peerCount = '0x1') =>
        isReady({ eth_syncing: currentBlock && { currentBlock, highestBlock: '0x20' }, net_peerCount }, readiness.alive);
    const results = [];
    for (const state of [[false], [false], ['0x1'], ['0x1'], ['0x2'], ['0x2', '0x0'], ['0x20'], ['0x20'], [false]]) {
        results.push(await isAlive(...state));
    }
    assert.deepEqual(results, [true, true, true, false, true, false, true, false, true]);
});
