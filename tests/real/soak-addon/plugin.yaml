name: idle
version: 0.1.0
summary: an idle pod with a key, which the soak test adds to any chain
license: Apache-2.0
stack: "*"
role: addon
images: {idle: "nginx:1.30.8-alpine"}
resources:
  requests: {cpu: 1m, memory: 8Mi}
keys:
  password: {type: password}
