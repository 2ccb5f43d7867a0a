kind: Pod
spec:
  containers:
    - name: storage
      image: {{ images.storage }}
      command: [storage, run, -c, /etc/storage/config.toml]
      workingDir: /data
      readinessProbe:
        exec: {command: [grpc-health-probe, "-addr=localhost:50003"]}
      mounts:
        - {path: /etc/storage/config.toml, file: config.toml}
        - {path: /data, volume: data}
