import { resolve } from 'node:path';

import testRunner from '@nomicfoundation/hardhat-node-test-runner';
import viem from '@nomicfoundation/hardhat-viem';
import solc from 'solc/package.json' with { type: 'json' };

// The scenario writes this file from the guide.
import documented from './networks.js';

export default {
  plugins: [testRunner, viem],
  solidity: { version: solc.version, path: resolve('node_modules/solc/soljson.js'), settings: { evmVersion: process.env.FOUNDRY_EVM_VERSION } },
  ...documented,
};
