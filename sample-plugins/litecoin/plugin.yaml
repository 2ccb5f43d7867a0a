name: litecoin
version: 0.1.0
summary: Litecoin Core in regression test mode
license: Apache-2.0
role: stack
series: ["0.21"]
nodes: {default: 3}
images: {litecoind: "litecoinproject/litecoin-core:0.21.5.5"}
resources: {requests: {cpu: 50m, memory: 256Mi}}
ports:
  - {name: p2p, number: 19444, reach: peers}
  - {name: rpc, number: 19443, reach: clients}
volumes: [{name: data, size: 2Gi}]
keys:
  password: {type: password, kinds: [chain]}
  miner: {type: secp256k1, kinds: [chain]}
facts:
  chain:
    # Base58Check of the version byte and the public key's HASH160.
    address: >-
      {% set payload = '6f' ~ (keys.miner.publicKey | hexdecode | sha256 | hexdecode | ripemd160) -%}
      {{ (payload ~ (payload | hexdecode | sha256 | hexdecode | sha256)[:8]) | hexdecode | b58encode }}
requests:
  headers: {Authorization: "Basic {{ ('chain:' ~ secrets.password) | b64encode }}"}
  height: {method: getblockcount}
  peers: {method: getconnectioncount}
  # A block's reward can be spent after 100 more blocks.
  setup:
    - {name: height, method: getblockcount}
    - method: generatetoaddress
      params: ["{{ [101 - results.height, 0] | max }}", "{{ facts('stack', 'chain').address }}"]
  # Any node can run the test, so the test creates its own wallet.
  send:
    - {method: createwallet, params: {wallet_name: miner, load_on_startup: true}, ignoreError: already exists}
    - method: importprivkey
      path: /wallet/miner
      params: # The wallet import format (WIF)
        - >-
          {% set payload = 'ef' ~ secrets.miner -%}
          {{ (payload ~ (payload | hexdecode | sha256 | hexdecode | sha256)[:8]) | hexdecode | b58encode }}
    - name: transaction
      method: sendtoaddress
      path: /wallet/miner
      params: ["{{ facts('stack', 'chain').address }}", 0.01]
    - {method: generatetoaddress, params: [1, "{{ facts('stack', 'chain').address }}"]}
  receipt: {method: gettransaction, path: /wallet/miner, params: ["{{ transaction }}"], pointer: /result/blockheight}
connect:
  endpoints: {rpc: {port: rpc, scheme: http}}
  variables:
    RPC_URL: "{{ urls.rpc }}"
    RPC_USER: chain
    MINER_ADDRESS: "{{ facts('stack', 'chain').address }}"
  credentials: {RPC_PASSWORD: password, MINER_KEY: miner}
