kind: Pod
spec:
  containers:
    - name: anvil
      image: {{ images.anvil }}
      command: [anvil, --host=0.0.0.0, --state=/data/state.json, --state-interval=5]
      readinessProbe: {tcpSocket: {port: rpc}, periodSeconds: 2}
      mounts:
        - {path: /data, volume: data}
        - {path: /data/state.json, file: state.json, delivery: seed-once}
