name: cometbft
version: 0.1.0
summary: CometBFT with its example key-value application
license: Apache-2.0
role: stack
series: ["0.38"]
nodes: {default: 4}
images: {cometbft: "cometbft/cometbft:v0.38.25"}
resources: {requests: {cpu: 100m, memory: 256Mi}}
ports:
  - {name: p2p, number: 26656, reach: peers}
  - {name: rpc, number: 26657, reach: clients}
volumes: [{name: data, size: 10Gi}]
options:
  blockTime: {type: integer, minimum: 1, maximum: 30, default: 1, description: seconds between blocks}
keys:
  node: {type: ed25519}
  validator: {type: ed25519}
facts:
  node:
    nodeId: "{{ (keys.node.publicKey | hexdecode | sha256)[:40] }}"
    validatorKey: "{{ keys.validator.publicKey | hexdecode | b64encode }}"
quorum: more-than-two-thirds
blockTimeout: "{{ options.blockTime + 20 }}"
requests:
  height: {path: /status, pointer: /result/sync_info/latest_block_height}
  caughtUp: {path: /status, pointer: /result/sync_info/catching_up, equals: false}
  peers: {path: /net_info, pointer: /result/peers, id: /node_info/id}
  send:
    method: broadcast_tx_sync
    params: {tx: "{{ ('kubectl-chain-test=' ~ nonce) | b64encode }}"}
    pointer: /result/hash
  receipt: {path: "/tx?hash=0x{{ transaction }}", pointer: /result/height}
connect:
  endpoints: {rpc: {port: rpc, scheme: http}}
  variables: {RPC_URL: "{{ urls.rpc }}", CHAIN_ID: "{{ chain.name }}"}
