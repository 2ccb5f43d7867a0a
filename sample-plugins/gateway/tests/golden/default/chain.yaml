metadata: {name: demo}
spec:
  stack: quorum
  nodes: 1
  addons:
    - plugin: gateway
      options: {rate: 5}
