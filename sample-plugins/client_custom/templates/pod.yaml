{% set stack = facts('stack', 'chain') %}
kind: Pod
spec:
  containers:
    - name: client
      image: {{ images.client }}
      command: [sh, /etc/client/start.sh]
      args:
        - --networkid={{ facts('client', 'chain').networkId }}
        - --verbosity={{ options.verbosity }}
        - --nodekey=/etc/client/nodekey
        - --nodiscover
        - --nat=none
        - --syncmode=full
        - --gcmode=archive
        - --mine
        - --miner.gastarget=100000000
        - --miner.gaslimit=100000000
        # GoQuorum resets its round timer at this interval. With the default, it never replaces a proposer that is down.
        - --miner.recommit=1h
        - --http
        - --http.addr={{ stack.rpcHost }}
        - --http.port={{ stack.rpcPort }}
        - --http.api=admin,istanbul,eth,net,txpool,{{ stack.rpcApis }}
        - --http.vhosts=*
        - --http.rpcprefix=/
        - --ws
        - --ws.addr=0.0.0.0
        - --ws.api={{ stack.rpcApis }}
        - --ws.rpcprefix=/
      env:
        - {name: HOME, value: /data}
        - {name: PRIVATE_CONFIG, value: ignore}
      ports:
        - {name: rpc, containerPort: 8545}
        - {name: ws, containerPort: 8546}
        - {name: p2p, containerPort: 30303}
        - {name: rpc-proxy, containerPort: 8555}
      readinessProbe: {httpGet: {path: /, port: rpc}, periodSeconds: 2, timeoutSeconds: 5}
      # The node serves requests until the Services have dropped its pod.
      lifecycle: {preStop: {sleep: {seconds: 6}}}
      mounts:
        - {path: /data, volume: data}
        - {path: /etc/client/nodekey, key: node}
        - {path: /etc/client/start.sh, file: start.sh}
        - {path: /etc/client/genesis.json, file: genesis.json, role: stack, subject: chain}
        # A new node dials the others, so they need no restart.
        - {path: /etc/peers/static-nodes.json, file: static-nodes.json, role: stack, subject: chain, delivery: live, onChange: wait}
