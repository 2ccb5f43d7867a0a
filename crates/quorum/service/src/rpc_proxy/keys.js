// Checks the API key of a request to a published port.

import crypto from 'crypto';
import fs from 'fs';

// Holds the SHA-256 digest of each valid key. The kubelet updates the file while the proxy runs.
const DIGESTS_FILE = '/etc/rpc-clients/digests';

// Returns the digest of the request's key, or an empty string if the key is missing or invalid.
function digest(r) {
    const bearer = /^Bearer +(\S+)$/i.exec(r.headersIn.Authorization || '');
    const given = [r.variables.arg_key || '', bearer ? bearer[1] : ''].filter(Boolean);
    const valid = fs.readFileSync(DIGESTS_FILE, 'utf8').split('\n');
    return given.map((key) => crypto.createHash('sha256').update(key).digest('hex')).find((found) => valid.includes(found)) || '';
}

// Returns the query string without the key, which the client must not get.
function otherArguments(r) {
    return (r.variables.args || '').split('&').filter((pair) => !/^key=/i.test(pair)).join('&');
}

export default { digest, otherArguments };
