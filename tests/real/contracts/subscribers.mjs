// Subscribes to blocks over many connections to ETH_WS_URL. Prints a line when each has got a block, and exits when one closes.
//
// usage: node subscribers.mjs COUNT

import { WebSocketProvider } from 'ethers';

// All connections open first, because each would otherwise wait behind the notifications of the earlier ones.
const providers = [];
for (let count = Number(process.argv[2]); count > 0; count--) {
    const provider = new WebSocketProvider(process.env.ETH_WS_URL);
    provider.websocket.addEventListener('close', ({ code }) => {
        console.error(`one of ${providers.length} connections closed with code ${code} after ${process.uptime().toFixed()} s`);
        process.exit(1);
    });
    await provider.getNetwork();
    providers.push(provider);
}
await Promise.all(providers.map((provider) => new Promise((resolve) => provider.on('block', resolve))));
console.log('subscribed');
