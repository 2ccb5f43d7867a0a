// Sends the proxy's own requests to the client.

// Returns the results in the order of the calls, with `undefined` for a call that failed.
async function batch(r, calls) {
    const requests = calls.map((call, id) => ({ jsonrpc: '2.0', id, method: call[0], params: call.slice(1) }));
    const reply = await r.subrequest('/rpc-proxy/client', { method: 'POST', body: JSON.stringify(requests) });
    if (reply.status >= 500) {
        throw new Error('the client does not respond');
    }
    // A client that requires authentication refuses the whole batch.
    const responses = reply.status === 200 ? [].concat(JSON.parse(reply.responseText)) : [];
    return requests.map((request) => (responses.find((response) => response.id === request.id) || {}).result);
}

export default { batch };
