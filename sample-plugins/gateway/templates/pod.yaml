kind: Pod
spec:
  containers:
    - name: gateway
      image: {{ images.gateway }}
      command: [sh, /etc/gateway/start.sh]
      ports: [{name: http, containerPort: 8080}]
      readinessProbe:
        httpGet: {path: /healthz, port: http}
        periodSeconds: 2
      # The pod keeps serving until its Service has dropped it.
      lifecycle: {preStop: {sleep: {seconds: 3}}}
      mounts:
        - {path: /etc/gateway/start.sh, file: start.sh}
        - {path: /etc/gateway/nginx.conf, file: nginx.conf}
        - {path: /etc/gateway-key/api-key, key: api-key}
        - {path: /tmp, volume: tmp}
---
# The gateway has no state, so the new pod can start before the old pod stops.
apiVersion: apps/v1
kind: Deployment
metadata: {name: "{{ chain.name }}-{{ subject.name }}"}
spec:
  strategy: {type: RollingUpdate}
