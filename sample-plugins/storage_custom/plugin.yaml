name: storage_custom
version: 1.0.0
summary: storage with your own image and configuration file
license: Apache-2.0
stack: cita-cloud
role: storage
series: ["6.7"]
images:
  storage: registry.devops.rivtower.com/cita-cloud/storage_opendal:v6.7.3
ports: [{name: storage, number: 50003, reach: pod}]
options:
  cacheEntries: {type: integer, minimum: 1, default: 200, description: capacity of the memory cache}
facts:
  node: {grpcPort: 50003, config: {storage_opendal: {storage_port: 50003}}}
