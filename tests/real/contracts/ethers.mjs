// Deploys and calls a contract with ethers, using the variables of `kubectl chain connect`.
// Arguments: the output folder of compile.mjs, and the name of the contract.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

import { ContractFactory, JsonRpcProvider, Wallet, WebSocketProvider, parseEther } from 'ethers';

const [folder, name] = process.argv.slice(2);
const { ETH_RPC_URL, ETH_WS_URL, ETH_CHAIN_ID, ETH_FROM, PRIVATE_KEY } = process.env;

const provider = new JsonRpcProvider(ETH_RPC_URL);
provider.pollingInterval = 500;
const wallet = new Wallet(PRIVATE_KEY, provider);
assert.equal(wallet.address, ETH_FROM);
assert.equal((await provider.getNetwork()).chainId, BigInt(ETH_CHAIN_ID));

// `wait` throws if the transaction was reverted.
async function commit(sending) {
  const receipt = await (await sending).wait();
  console.log(`committed a transaction of type ${receipt.type} in block ${receipt.blockNumber}, gas price ${receipt.gasPrice}`);
  assert.equal(receipt.fee, 0n);
  return receipt;
}

const checks = {
  async Token(token) {
    const recipient = Wallet.createRandom().address;
    await commit(token.mint(wallet.address, 7));
    const transfer = await commit(token.transferFrom(wallet.address, recipient, 7, { type: 2 }));
    assert.deepEqual([...transfer.logs[0].args], [wallet.address, recipient, 7n]);
    assert.equal(await token.ownerOf(7), recipient);
    assert.equal(await token.tokenURI(7), 'token:7');

    // The account has funds, and the gas limit is above the cap that Osaka sets by default.
    await commit(wallet.sendTransaction({ to: recipient, value: parseEther('1'), gasLimit: 2 ** 24 + 1 }));
    const socket = new WebSocketProvider(ETH_WS_URL);
    await new Promise((resolve) => socket.once('block', resolve));
    assert.equal(await socket.getBalance(recipient), parseEther('1'));
  },

  async Opcodes(opcodes) {
    await commit(opcodes.count(0xff));
    assert.equal(await opcodes.leadingZeros(), 248n);
  },
};

const read = (extension) => readFileSync(join(folder, `${name}.${extension}`), 'utf8');
const contract = await new ContractFactory(read('abi'), read('bin'), wallet).deploy();
await commit(contract.deploymentTransaction());
await checks[name](contract);
// An open WebSocket would keep the process running.
process.exit();
