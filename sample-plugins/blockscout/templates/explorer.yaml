{% if subject.kind == "addon" %}
{% set database = subjects | selectattr("kind", "eq", "addon.db") | first %}
{% set client = chain.services | selectattr("role", "eq", "client") | first %}
{% set protocol = "https" if options.https else "http" %}
kind: Pod
spec:
  containers:
    - name: backend
      image: {{ images.backend }}
      command: [sh, /etc/blockscout/start.sh]
      securityContext: {runAsUser: 10001, runAsGroup: 10001}
      env:
        - {name: DB_ADDRESS, value: "{{ database.endpoints.db.service }}:{{ database.endpoints.db.number }}"}
        - {name: ECTO_USE_SSL, value: "false"}
        - {name: POOL_SIZE, value: "40"}
        - {name: POOL_SIZE_API, value: "10"}
        - {name: PORT, value: "4000"}
        - {name: BLOCKSCOUT_HOST, value: "{{ options.host }}"}
        - {name: BLOCKSCOUT_PROTOCOL, value: "{{ protocol }}"}
        - {name: CHAIN_ID, value: "{{ connect.variables.ETH_CHAIN_ID }}"}
        - {name: COIN, value: "{{ options.coin }}"}
        - {name: COIN_NAME, value: "{{ options.coin }}"}
        - {name: ETHEREUM_JSONRPC_VARIANT, value: "{{ 'besu' if client.plugin == 'besu' else 'geth' }}"}
        # Without ETHEREUM_JSONRPC_TRACE_URL, Blockscout needs neither a tracing API nor an archive node.
        - {name: ETHEREUM_JSONRPC_HTTP_URL, value: "{{ connect.variables.ETH_RPC_URL }}"}
        - {name: INDEXER_DISABLE_PENDING_TRANSACTIONS_FETCHER, value: "true"}
        - {name: INDEXER_DISABLE_BLOCK_REWARD_FETCHER, value: "true"}
        - {name: DISABLE_MARKET, value: "true"}
      readinessProbe:
        httpGet: {path: /api/health/readiness, port: 4000}
        timeoutSeconds: 5
      mounts:
        - {path: /etc/blockscout/start.sh, file: start.sh}
        - {env: DB_PASSWORD, key: db-password}
        - {env: SECRET_KEY_BASE, key: secret-key-base}
    - name: frontend
      image: {{ images.frontend }}
      securityContext: {runAsUser: 1001, runAsGroup: 1001}
      env:
        # Next.js listens on HOSTNAME, which is the pod's name by default.
        - {name: HOSTNAME, value: 0.0.0.0}
        - {name: NEXT_PUBLIC_NETWORK_NAME, value: "{{ chain.name }}"}
        - {name: NEXT_PUBLIC_NETWORK_ID, value: "{{ connect.variables.ETH_CHAIN_ID }}"}
        - {name: NEXT_PUBLIC_NETWORK_CURRENCY_NAME, value: "{{ options.coin }}"}
        - {name: NEXT_PUBLIC_NETWORK_CURRENCY_SYMBOL, value: "{{ options.coin }}"}
        - {name: NEXT_PUBLIC_NETWORK_CURRENCY_DECIMALS, value: "18"}
        - {name: NEXT_PUBLIC_APP_PROTOCOL, value: "{{ protocol }}"}
        - {name: NEXT_PUBLIC_APP_HOST, value: "{{ options.host }}"}
        - {name: NEXT_PUBLIC_APP_PORT, value: "{{ options.port }}"}
        - {name: NEXT_PUBLIC_API_PROTOCOL, value: "{{ protocol }}"}
        - {name: NEXT_PUBLIC_API_HOST, value: "{{ options.host }}"}
        - {name: NEXT_PUBLIC_API_PORT, value: "{{ options.port }}"}
        - {name: NEXT_PUBLIC_API_WEBSOCKET_PROTOCOL, value: "{{ 'wss' if options.https else 'ws' }}"}
        - {name: NEXT_PUBLIC_AD_BANNER_PROVIDER, value: none}
        - {name: NEXT_PUBLIC_AD_TEXT_PROVIDER, value: none}
      resources:
        requests: {cpu: 100m, memory: 256Mi}
        limits: {cpu: "1", memory: 1Gi}
      readinessProbe:
        tcpSocket: {port: 3000}
    - name: proxy
      image: {{ images.proxy }}
      command: [nginx, -e, stderr, -c, /etc/blockscout/nginx.conf]
      ports: [{name: http, containerPort: 8080}]
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {cpu: 500m, memory: 128Mi}
      mounts:
        - {path: /etc/blockscout/nginx.conf, file: nginx.conf}
        - {path: /tmp, volume: tmp}
{% endif %}
