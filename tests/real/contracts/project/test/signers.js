import assert from 'node:assert/strict';
import { test } from 'node:test';

import { network } from 'hardhat';
import { generatePrivateKey } from 'viem/accounts';

const { viem } = await network.create();
const client = await viem.getPublicClient({ pollingInterval: 500 });

async function commit(sending) {
  const receipt = await client.waitForTransactionReceipt({ hash: await sending, timeout: 30_000 });
  console.log(`transaction ${receipt.transactionHash}`);
}

test('ten signers have funds', async () => {
  const counter = await viem.deployContract('Counter');
  const signers = await viem.getWalletClients();
  assert.equal(new Set(signers.map(({ account }) => account.address)).size, 10);
  await Promise.all(signers.map(({ account }) => commit(counter.write.increment({ account, value: 10n ** 18n }))));
  assert.equal(await counter.read.count(), 10n);
});

test('gas is free for an account without funds', async () => {
  const connection = await network.create({ override: { accounts: [generatePrivateKey()] } });
  const [signer] = await connection.viem.getWalletClients();
  assert.equal(await client.getBalance(signer.account), 0n);
  await commit(signer.sendTransaction({ to: signer.account.address }));
});
