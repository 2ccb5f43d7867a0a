appenders:
  stdout: {kind: console, encoder: {kind: json}}
root:
  level: {{ options.logLevel }}
  appenders: [stdout]
