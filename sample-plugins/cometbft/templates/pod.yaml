kind: Pod
spec:
  containers:
    - name: cometbft
      image: {{ images.cometbft }}
      command: [cometbft, start]
      env: [{name: CMTHOME, value: /node}]
      readinessProbe: {httpGet: {path: /health, port: rpc}, periodSeconds: 2}
      # The node serves requests until the Services have dropped its pod.
      lifecycle: {preStop: {sleep: {seconds: 5}}}
      mounts:
        - {path: /node/data, volume: data}
        # The validator's last vote prevents double signing, so it stays on the volume.
        - {path: /node/data/priv_validator_state.json, file: last_vote.json, delivery: seed-once}
        - {path: /node/config/config.toml, file: config.toml}
        - {path: /node/config/genesis.json, file: genesis.json}
        - {path: /node/config/node_key.json, file: node_key.json}
        - {path: /node/config/priv_validator_key.json, file: validator_key.json}
