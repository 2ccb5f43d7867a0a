kind: Pod
spec:
  containers:
    - name: storage
      image: {{ images.storage }}
      # The controller starts only after the stack's script has registered this service.
      command: [sh, /opt/cita-cloud/run.sh, --name, storage, --, storage, run, -p, "50003"]
      workingDir: /data
      readinessProbe:
        exec: {command: [bash, -c, "</dev/tcp/127.0.0.1/50003"]}
        timeoutSeconds: 5
      mounts:
        - {path: /data, volume: data}
        - {path: /data/storage-log4rs.yaml, file: storage-log4rs.yaml, delivery: seed-start}
        - {path: /opt/cita-cloud/run.sh, file: run.sh, role: stack, subject: chain}
        - {path: /run/chain, volume: run}
