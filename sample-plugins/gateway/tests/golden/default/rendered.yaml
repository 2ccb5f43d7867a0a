addon/gateway:
  files:
    nginx.conf: |
      daemon off;
      pid /tmp/nginx.pid;
      error_log stderr warn;
      
      events {
          worker_connections 4096;
      }
      
      http {
          access_log /dev/stdout;
          server_tokens off;
          client_body_temp_path /tmp/body;
          fastcgi_temp_path /tmp/fastcgi;
          proxy_temp_path /tmp/proxy;
          scgi_temp_path /tmp/scgi;
          uwsgi_temp_path /tmp/uwsgi;
      
          limit_req_zone $binary_remote_addr zone=clients:10m rate=5r/s;
          limit_req_status 429;
      
          server {
              set $realm gateway;
              # Has `listen`, and turns basic authentication off for a request with the bearer token.
              include /tmp/server.conf;
      
              location = /healthz {
                  access_log off;
                  return 204;
              }
      
              location / {
                  # nginx applies the limit before it checks the key, so the limit also slows down guessing.
                  limit_req zone=clients burst=40 nodelay;
                  auth_basic $realm;
                  auth_basic_user_file /tmp/users;
      
                  client_max_body_size 5m;
                  proxy_pass http://demo-rpc.rehearsal.svc:8545;
                  proxy_http_version 1.1;
                  proxy_request_buffering off;
                  proxy_max_temp_file_size 0;
                  proxy_set_header Authorization "";
              }
          }
      }
    start.sh: "# shellcheck shell=sh\n# Writes the API key into the two files that nginx.conf includes, and starts nginx.\nset -eu\n\numask 077\nkey=$(cat /etc/gateway-key/api-key)\necho \"api:{PLAIN}$key\" >/tmp/users\necho \"if (\\$http_authorization = \\\"Bearer $key\\\") { set \\$realm off; }\" >/tmp/server.conf\n# nginx exits if it is told to listen on IPv6 and the kernel has no IPv6.\nif [ -e /proc/net/if_inet6 ]; then\n\techo \"listen [::]:8080 ipv6only=off;\"\nelse\n\techo \"listen 8080;\"\nfi >>/tmp/server.conf\nexec nginx -e stderr -c /etc/gateway/nginx.conf\n"
  kept:
    api-key: secret sha256:299a6db17994ef905b1151c94e20254bedf689e11fc9092aa12bb04ec48296c9
    api-key.created: "yes"
  mounts:
  - gateway:/etc/gateway/start.sh = start.sh of addon/gateway about addon/gateway (mounted)
  - gateway:/etc/gateway/nginx.conf = nginx.conf of addon/gateway about addon/gateway (mounted)
  - gateway:/etc/gateway-key/api-key = api-key of addon/gateway about addon/gateway (mounted)
  - gateway:/tmp = volume tmp (mounted)
  objects:
  - apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: demo-gateway
    spec:
      strategy:
        type: RollingUpdate
  pod:
  - spec:
      containers:
      - command:
        - sh
        - /etc/gateway/start.sh
        image: nginx:1.30.8-alpine
        lifecycle:
          preStop:
            sleep:
              seconds: 3
        name: gateway
        ports:
        - containerPort: 8080
          name: http
        readinessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
