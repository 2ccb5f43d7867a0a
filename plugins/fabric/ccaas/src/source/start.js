
// Serves the chaincode at the address that peers dial. Replaces the function of the same name that dials a peer.
module.exports.start = (chaincode) => {
    const {readFileSync} = require('fs');
    const {CHAINCODE_ID, CHAINCODE_SERVER_ADDRESS, CHAINCODE_TLS_KEY, CHAINCODE_TLS_CERT} = process.env;
    const server = module.exports.server(chaincode, {
        ccid: CHAINCODE_ID,
        address: CHAINCODE_SERVER_ADDRESS,
        tlsProps: CHAINCODE_TLS_KEY && {key: readFileSync(CHAINCODE_TLS_KEY), cert: readFileSync(CHAINCODE_TLS_CERT)},
        'grpc.max_send_message_length': -1,
        'grpc.max_receive_message_length': -1,
    });
    server.start();
    return server;
};
