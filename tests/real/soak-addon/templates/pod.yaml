kind: Pod
spec:
  containers:
    - name: idle
      image: {{ images.idle }}
      command: [sh, -c, "trap exit TERM; sleep 2147483647 & wait"]
      mounts: [{env: PASSWORD, key: password}]
