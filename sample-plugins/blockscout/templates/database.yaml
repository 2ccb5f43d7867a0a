{% if subject.kind == "addon.db" %}
kind: Pod
spec:
  containers:
    - name: postgres
      image: {{ images.postgres }}
      args: [-c, max_connections=200]
      env:
        - {name: POSTGRES_USER, value: blockscout}
        - {name: POSTGRES_DB, value: blockscout}
        # PostgreSQL must own its directory, and the root of a volume belongs to root.
        - {name: PGDATA, value: /var/lib/postgresql/data/17}
      ports: [{name: db, containerPort: 5432}]
      resources:
        requests: {cpu: 100m, memory: 512Mi}
        limits: {cpu: "2", memory: 2Gi}
      readinessProbe:
        exec: {command: [pg_isready, -h, 127.0.0.1, -U, blockscout]}
        timeoutSeconds: 5
      volumeMounts: [{name: shm, mountPath: /dev/shm}]
      mounts:
        - {path: /var/lib/postgresql/data, volume: data}
        - {env: POSTGRES_PASSWORD, key: db-password}
  volumes:
    - {name: shm, emptyDir: {medium: Memory, sizeLimit: 256Mi}}
{% endif %}
