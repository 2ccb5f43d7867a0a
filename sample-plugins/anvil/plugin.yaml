name: anvil
version: 1.0.0
summary: a one-node Ethereum development chain
license: Apache-2.0
role: stack
nodes: {max: 1}
images: {anvil: "ghcr.io/foundry-rs/foundry:v1.7.1"}
resources: {requests: {cpu: 50m, memory: 128Mi}}
ports: [{name: rpc, number: 8545, reach: clients}]
volumes: [{name: data, size: 1Gi}]
keys:
  account: {type: secp256k1, kinds: [chain]}
requests:
  height: {method: eth_blockNumber}
  send: # Anvil signs for its well-known first account.
    method: eth_sendTransaction
    params:
      - from: "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
        to: "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266"
  receipt: {method: eth_getTransactionReceipt, params: ["{{ transaction }}"], pointer: /result/blockNumber}
connect:
  endpoints: {rpc: {port: rpc, scheme: http}}
  variables:
    ETH_RPC_URL: "{{ urls.rpc }}"
    ETH_FROM: "{{ keys.account.publicKey | ethaddress }}"
  credentials: {PRIVATE_KEY: account}
