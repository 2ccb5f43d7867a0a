// Subscribes to blocks over many connections to ETH_WS_URL. Prints a line when each has got a block, and exits when one closes.
//
// usage: node subscribers.mjs COUNT

import { WebSocketProvider } from 'ethers';

const blocks = [];
for (let count = Number(process.argv[2]); count > 0; count--) {
    const provider = new WebSocketProvider(process.env.ETH_WS_URL);
    provider.websocket.addEventListener('close', () => process.exit(1));
    await provider.getNetwork();
    blocks.push(new Promise((resolve) => provider.on('block', resolve)));
}
await Promise.all(blocks);
console.log('subscribed');
