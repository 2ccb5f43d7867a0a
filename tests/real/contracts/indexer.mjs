// Emits 500,000 events through `connect`, or asks HTTP or WebSocket URLs in turn for all events, as an indexer does.
//
// usage: node indexer.mjs emit
//        node indexer.mjs query SECONDS URL,...

import { JsonRpcProvider, Wallet, WebSocketProvider } from 'ethers';

const [action, seconds, list] = process.argv.slice(2);
if (action === 'emit') {
    // This creation code emits 20,000 events with three topics and one word of data.
    const data = '0x614e205b80808060206000a3600190038060035700';
    const provider = new JsonRpcProvider(process.env.ETH_RPC_URL);
    const wallet = new Wallet(process.env.PRIVATE_KEYS.split(',')[9], provider);
    for (let nonce = await wallet.getNonce(), left = 25; left > 0; left--) {
        await wallet.sendTransaction({ data, nonce: nonce++, gasLimit: 40_000_000, gasPrice: 0, type: 0 });
        while (Number(await provider.send('eth_getTransactionCount', [wallet.address, 'latest'])) < nonce) {
            await new Promise((resolve) => setTimeout(resolve, 500));
        }
    }
} else {
    const urls = list.split(',');
    const body = '{"jsonrpc":"2.0","id":1,"method":"eth_getLogs","params":[{"fromBlock":"0x0","toBlock":"latest"}]}';
    const request = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body };
    const overHttp = (url, signal) => fetch(url, { ...request, signal }).then((response) => response.text());
    const overWebSocket = (url, signal) => {
        const provider = new WebSocketProvider(url, 1, { staticNetwork: true });
        return new Promise((resolve, reject) => {
            provider.websocket.on('error', reject).on('close', (code) => reject(new Error(`closed with ${code}`)));
            signal.onabort = () => reject(signal.reason);
            provider.send('eth_getLogs', JSON.parse(body).params).then((logs) => resolve(JSON.stringify(logs)), reject);
        }).finally(() => provider.websocket.terminate());
    };
    for (const end = Date.now() + seconds * 1000; Date.now() < end;) {
        const start = Date.now();
        const url = urls.shift();
        urls.push(url);
        const answer = (url.startsWith('ws') ? overWebSocket : overHttp)(url, AbortSignal.timeout(10_000));
        const text = await answer.catch(String);
        console.log(`${url}: ${Date.now() - start} ms, ${text.length} bytes: ${text.slice(0, 80).split('\n').join('')}`);
        await new Promise((resolve) => setTimeout(resolve, 2000));
    }
}
