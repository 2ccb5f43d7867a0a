name: client_custom
version: 1.1.0
summary: an Ethereum client with your own image and flags
license: Apache-2.0
stack: evm
role: client
series: [v1]
images:
  client: quorumengineering/quorum:24.4.1
resources: {requests: {cpu: 125m, memory: 1Gi}}
ports:
  - {name: rpc, number: 8545, reach: clients, purpose: rpc}
  - {name: ws, number: 8546, reach: clients, purpose: ws}
  - {name: p2p, number: 30303, reach: peers, purpose: p2p}
  - {name: rpc-proxy, number: 8555, reach: pod, purpose: rpc-proxy, operators: [stack]}
options:
  chainId: {type: integer, minimum: 1, x-chain-fixed: true, description: "chain ID (default: derived from the chain's name)"}
  verbosity: {type: integer, minimum: 0, maximum: 5, default: 3, description: log level}
keys:
  node: {type: secp256k1, replaceable: true}
# The stack provides the genesis file, the funded accounts, the peer list and the RPC proxy.
needs: [stack, {role: stack, phase: configure, from: configure}]
on: {configure: [chain]}
facts:
  node:
    nodeId: "{{ keys.node.publicKey[2:] }}"
    nodeAddress: "{{ keys.node.publicKey | ethaddress }}"
    # GoQuorum keeps a peer's host name only if the URL has `raftport`.
    enode: "enode://{{ keys.node.publicKey[2:] }}@{{ subject.endpoints.p2p.service }}:30303?discport=0&raftport=50401"
    consensus: [qbft]
    roles: []
    dataFolders: [geth]
    genesisOverrides:
      config:
        chainId: "{{ options.chainId | default(none) }}"
        isQuorum: true
        transitions: [{block: 0, contractsizelimit: 32, miner.gaslimit: 100000000}]
  chain:
    chainId: "{{ facts('stack').chainId }}"
    networkId: "{{ facts('stack').chainId }}"
    genesisHash: "{{ facts('stack').genesisHash }}"
    rpcNamespace: istanbul
