name: blockscout
version: 1.0.0
summary: Blockscout explorer with its PostgreSQL database for an EVM chain
license: Apache-2.0
stack: quorum # The stack evm extends quorum.
role: addon
permissions: [connect]
on: {render: [addon, addon.db]}
container: backend
images:
  # 9.0.2 is the last release whose workflow published a public image. Change the backend and the frontend together.
  backend: ghcr.io/blockscout/blockscout:9.0.2
  frontend: ghcr.io/blockscout/frontend:v2.3.5
  proxy: nginx:1.30.8-alpine
  postgres: postgres:17.6
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {cpu: "2", memory: 4Gi}
ports:
  - {name: http, number: 8080, reach: clients}
  - {name: db, number: 5432, reach: cluster}
volumes:
  - {name: data, size: 20Gi, kinds: [addon.db]}
  - {name: tmp, medium: scratch, size: 1Gi, kinds: [addon]}
options:
  host:
    type: string
    pattern: "^[A-Za-z0-9.-]{1,253}$"
    default: localhost
    description: host name under which browsers reach the explorer
  port:
    type: integer
    minimum: 1
    maximum: 65535
    default: 8080
    description: port under which browsers reach the explorer
  https:
    type: boolean
    default: false
    description: browsers use HTTPS, which your Ingress or load balancer terminates
  coin:
    type: string
    pattern: "^[A-Za-z0-9]{1,12}$"
    default: ETH
    description: symbol of the native currency
keys:
  db-password: {type: password, length: 32}
  secret-key-base: {type: password, length: 64}
connect:
  endpoints:
    explorer: {port: http, scheme: http, localPort: 8080}
  variables:
    EXPLORER_URL: "{{ urls.explorer }}"
