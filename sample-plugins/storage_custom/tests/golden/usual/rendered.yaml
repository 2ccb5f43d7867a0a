node/node0:
  facts:
    config:
      storage_opendal:
        storage_port: 50003
    grpcPort: 50003
  files:
    config.toml: |
      [storage_opendal]
      domain = "test-chain-node0"
      storage_port = 50003
      l1_capacity = 500
      enable_metrics = false
  mounts:
  - storage:/etc/storage/config.toml = config.toml of storage about node/node0 (mounted)
  - storage:/data = volume data (mounted)
  pod:
  - spec:
      containers:
      - command:
        - storage
        - run
        - -c
        - /etc/storage/config.toml
        image: registry.devops.rivtower.com/cita-cloud/storage_opendal:v6.7.3
        name: storage
        readinessProbe:
          exec:
            command:
            - grpc-health-probe
            - -addr=localhost:50003
        workingDir: /data
