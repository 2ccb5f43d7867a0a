metadata: {name: demo}
spec:
  stack: evm
  nodes: 1
  addons:
    - name: explorer
      plugin: blockscout
      options: {host: explorer.example.com, port: 443, https: true}
