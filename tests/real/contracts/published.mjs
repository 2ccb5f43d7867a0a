// Uses the published URLs of `connect --user CLIENT` with ethers, viem and cast, and checks that each is refused without the key.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { FetchRequest, JsonRpcProvider, WebSocketProvider } from 'ethers';
import { createPublicClient, http, webSocket } from 'viem';

const { ETH_RPC_URL: rpc, ETH_WS_URL: ws, RPC_API_KEY: key, ETH_CHAIN_ID: id } = process.env;
// This variable overrides the flag of cast.
delete process.env.FOUNDRY_ETH_RPC_URL;
const bare = (url) => url.split('?')[0];
const headers = { Authorization: `Bearer ${key}` };
const viem = (transport) => createPublicClient({ transport }).getChainId();
const cast = (url) => spawnSync(`${import.meta.dirname}/node_modules/.bin/cast`, ['chain-id', '--rpc-url', url]).stdout.toString().trim();

const withHeader = new FetchRequest(bare(rpc));
withHeader.setHeader('Authorization', headers.Authorization);
for (const provider of [new JsonRpcProvider(rpc), new JsonRpcProvider(withHeader), new WebSocketProvider(ws)]) {
    await new Promise((resolve) => provider.once('block', resolve));
    await assert.rejects(provider.send('admin_nodeInfo', []));
}
for (const transport of [http(rpc), http(bare(rpc), { fetchOptions: { headers } }), webSocket(ws)]) {
    assert.equal(await viem(transport), Number(id));
}
assert.deepEqual([cast(rpc), cast(ws)], [id, id]);

for (const refused of [bare, (url) => `${url}0`]) {
    await assert.rejects(new JsonRpcProvider(refused(rpc), 1, { staticNetwork: true }).getBlockNumber(), /401/);
    await assert.rejects(viem(http(refused(rpc))), /401|invalid API key/);
    await assert.rejects(viem(webSocket(refused(ws), { reconnect: false, retryCount: 0 })));
    assert.deepEqual([cast(refused(rpc)), cast(refused(ws))], ['', '']);
}
process.exit(0);
