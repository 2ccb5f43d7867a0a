name: storage_json_logs
version: 1.0.0
summary: SQLite storage that logs JSON to standard output
license: Apache-2.0
stack: cita-cloud
role: storage
series: [v4.0.0]
# The plugin can replace storage_sqlite on a running chain.
dataFormat: storage_sqlite
images:
  storage: citacloud/storage_sqlite:v4.0.0
architectures: {citacloud/: [amd64]}
ports: [{name: storage, number: 50003, reach: pod}]
resources: {requests: {cpu: 20m, memory: 32Mi}}
options:
  logLevel: {type: string, enum: [error, warn, info, debug, trace], default: info, description: log level}
facts:
  node: {grpcPort: 50003}
