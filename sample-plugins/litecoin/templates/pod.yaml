kind: Pod
spec:
  containers:
    - name: litecoind
      image: {{ images.litecoind }}
      command: [litecoind, -datadir=/data, -conf=/etc/litecoin.conf]
      readinessProbe: {tcpSocket: {port: rpc}, periodSeconds: 2}
      # The node serves requests until the Services have dropped its pod.
      lifecycle: {preStop: {sleep: {seconds: 5}}}
      mounts:
        - {path: /data, volume: data}
        - {path: /etc/litecoin.conf, file: litecoin.conf}
