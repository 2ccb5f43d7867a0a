// Reads the chain ID through Multicall3.
import assert from 'node:assert/strict';

import { createPublicClient, http, parseAbi } from 'viem';

const address = '0xcA11bde05977b3631167028862bE2a173976CA11';
const contracts = [{ address, abi: parseAbi(['function getChainId() view returns (uint256)']), functionName: 'getChainId' }];
const client = createPublicClient({ transport: http(process.env.ETH_RPC_URL) });
assert.deepEqual(await client.multicall({ contracts, multicallAddress: address, allowFailure: false }), [BigInt(process.env.ETH_CHAIN_ID)]);
