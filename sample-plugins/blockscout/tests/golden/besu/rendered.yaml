addon.db/explorer-db:
  mounts:
  - postgres:/var/lib/postgresql/data = volume data (mounted)
  - postgres:$POSTGRES_PASSWORD = db-password of addon/explorer about addon/explorer (mounted)
  pod:
  - spec:
      containers:
      - args:
        - -c
        - max_connections=200
        env:
        - name: POSTGRES_USER
          value: blockscout
        - name: POSTGRES_DB
          value: blockscout
        - name: PGDATA
          value: /var/lib/postgresql/data/17
        image: postgres:17.6
        name: postgres
        ports:
        - containerPort: 5432
          name: db
        readinessProbe:
          exec:
            command:
            - pg_isready
            - -h
            - "127.0.0.1"
            - -U
            - blockscout
          timeoutSeconds: 5
        resources:
          limits:
            cpu: "2"
            memory: 2Gi
          requests:
            cpu: 100m
            memory: 512Mi
        volumeMounts:
        - mountPath: /dev/shm
          name: shm
      volumes:
      - emptyDir:
          medium: Memory
          sizeLimit: 256Mi
        name: shm
addon/explorer:
  files:
    nginx.conf: |
      # Serves the backend's API and the frontend's pages on one port.
      daemon off;
      pid /tmp/nginx.pid;
      error_log stderr warn;
      
      events {
      }
      
      http {
          access_log off;
          server_tokens off;
          client_body_temp_path /tmp/body;
          fastcgi_temp_path /tmp/fastcgi;
          proxy_temp_path /tmp/proxy;
          scgi_temp_path /tmp/scgi;
          uwsgi_temp_path /tmp/uwsgi;
      
          proxy_http_version 1.1;
          proxy_set_header Host $http_host;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
          proxy_set_header Upgrade $http_upgrade;
          proxy_set_header Connection $http_connection;
      
          server {
              listen 8080;
      
              location ~ ^/(api|socket)(/|$) {
                  proxy_pass http://127.0.0.1:4000;
              }
      
              location / {
                  proxy_pass http://127.0.0.1:3000;
              }
          }
      }
    start.sh: "# shellcheck shell=sh\n# Migrates the database as soon as it accepts connections, and starts the Blockscout backend.\nset -eu\n\nexport DATABASE_URL=\"postgresql://blockscout:$DB_PASSWORD@$DB_ADDRESS/blockscout\"\nuntil bin/blockscout eval 'Elixir.Explorer.ReleaseTasks.create_and_migrate()'; do\n\tsleep 5\ndone\nexec bin/blockscout start\n"
  kept:
    db-password: secret sha256:9b3b1c4be2993eb63d27c50736192cd0312dba8211f35c7dfc6997349c2fc9cf
    db-password.created: "yes"
    secret-key-base: secret sha256:e3465dbb5ad161029e1a7623d45a5cc164bcfcd2fa478b4fef5f2f57422c58c3
    secret-key-base.created: "yes"
  mounts:
  - backend:/etc/blockscout/start.sh = start.sh of addon/explorer about addon/explorer (mounted)
  - backend:$DB_PASSWORD = db-password of addon/explorer about addon/explorer (mounted)
  - backend:$SECRET_KEY_BASE = secret-key-base of addon/explorer about addon/explorer (mounted)
  - proxy:/etc/blockscout/nginx.conf = nginx.conf of addon/explorer about addon/explorer (mounted)
  - proxy:/tmp = volume tmp (mounted)
  pod:
  - spec:
      containers:
      - command:
        - sh
        - /etc/blockscout/start.sh
        env:
        - name: DB_ADDRESS
          value: demo-explorer-db:5432
        - name: ECTO_USE_SSL
          value: "false"
        - name: POOL_SIZE
          value: "40"
        - name: POOL_SIZE_API
          value: "10"
        - name: PORT
          value: "4000"
        - name: BLOCKSCOUT_HOST
          value: explorer.example.com
        - name: BLOCKSCOUT_PROTOCOL
          value: https
        - name: CHAIN_ID
          value: "1259804118"
        - name: COIN
          value: ETH
        - name: COIN_NAME
          value: ETH
        - name: ETHEREUM_JSONRPC_VARIANT
          value: besu
        - name: ETHEREUM_JSONRPC_HTTP_URL
          value: http://demo-rpc.rehearsal.svc:8545
        - name: INDEXER_DISABLE_PENDING_TRANSACTIONS_FETCHER
          value: "true"
        - name: INDEXER_DISABLE_BLOCK_REWARD_FETCHER
          value: "true"
        - name: DISABLE_MARKET
          value: "true"
        image: ghcr.io/blockscout/blockscout:9.0.2
        name: backend
        readinessProbe:
          httpGet:
            path: /api/health/readiness
            port: 4000
          timeoutSeconds: 5
        securityContext:
          runAsGroup: 10001
          runAsUser: 10001
      - env:
        - name: HOSTNAME
          value: "0.0.0.0"
        - name: NEXT_PUBLIC_NETWORK_NAME
          value: demo
        - name: NEXT_PUBLIC_NETWORK_ID
          value: "1259804118"
        - name: NEXT_PUBLIC_NETWORK_CURRENCY_NAME
          value: ETH
        - name: NEXT_PUBLIC_NETWORK_CURRENCY_SYMBOL
          value: ETH
        - name: NEXT_PUBLIC_NETWORK_CURRENCY_DECIMALS
          value: "18"
        - name: NEXT_PUBLIC_APP_PROTOCOL
          value: https
        - name: NEXT_PUBLIC_APP_HOST
          value: explorer.example.com
        - name: NEXT_PUBLIC_APP_PORT
          value: "443"
        - name: NEXT_PUBLIC_API_PROTOCOL
          value: https
        - name: NEXT_PUBLIC_API_HOST
          value: explorer.example.com
        - name: NEXT_PUBLIC_API_PORT
          value: "443"
        - name: NEXT_PUBLIC_API_WEBSOCKET_PROTOCOL
          value: wss
        - name: NEXT_PUBLIC_AD_BANNER_PROVIDER
          value: none
        - name: NEXT_PUBLIC_AD_TEXT_PROVIDER
          value: none
        image: ghcr.io/blockscout/frontend:v2.3.5
        name: frontend
        readinessProbe:
          tcpSocket:
            port: 3000
        resources:
          limits:
            cpu: "1"
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          runAsGroup: 1001
          runAsUser: 1001
      - command:
        - nginx
        - -e
        - stderr
        - -c
        - /etc/blockscout/nginx.conf
        image: nginx:1.30.8-alpine
        name: proxy
        ports:
        - containerPort: 8080
          name: http
        resources:
          limits:
            cpu: 500m
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
