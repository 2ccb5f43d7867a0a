# Example values for docs/reference/chain-yaml.md. chain_page.rs validates each value against the schema of its key.
spec.stack: evm
spec.options: {ingressClass: nginx}
spec.services: {consensus: {plugin: qbft}}
spec.services.ROLE.options: {blockPeriod: 2}
spec.nodes[].placement: {nodeSelector: {topology.kubernetes.io/zone: us-east-1a}}
spec.nodes[].services: {client: {resources: {requests: {cpu: "1"}}}}
spec.addons[].user: User1@org1
spec.addons[].options: {rate: 50}
spec.connectSecrets.NAME.user: User1@org1
spec.options.ingressClass: nginx
spec.options.ingressHost: chain.example.com
spec.options.ingressTlsSecret: chain-tls
spec.services.ca.options.name: ca.org1
spec.services.chaincode.options.mtu: 1450
spec.services.chaincode.options.nodeRole: chaincode
spec.services.chaincode.options.pullSecret: regcred
spec.services.client.options.alloc: {"0xfe3b557e8fb62b89f4916b721be55ceb828dbd73": {balance: "1000"}}
spec.services.client.options.berlinBlock: 5000
spec.services.client.options.cancunTime: 1800000000
spec.services.client.options.chainId: 1337
spec.services.client.options.contractSizeLimit: 49152
spec.services.client.options.networkId: 1337
spec.services.client.options.osakaTime: 1800000000
spec.services.client.options.pragueTime: 1800000000
spec.services.client.options.shanghaiTime: 1800000000
spec.services.client.options.transitions: [{block: 5000, blockPeriod: 2}]
spec.services.client.options.txnSizeLimit: 128
spec.services.client.options.version: 24.4.1
spec.services.consensus.options.blockPeriod: 2
spec.services.consensus.options.emptyBlockPeriod: 60
spec.services.consensus.options.qbftBlock: 5000
spec.services.controller.options.genesisTimestamp: 1700000000000
spec.services.msp.options.validity: 12h
spec.services.orderer.options.kafkaVersion: 1.0.0
spec.services.orderer.options.logging: orderer.consensus=debug:info
spec.services.orderer.options.tickInterval: 500ms
spec.services.peer.options.chaincodeBuilder: hyperledger/fabric-ccenv:2.5
spec.services.peer.options.chaincodeGo: hyperledger/fabric-baseos:2.5
spec.services.peer.options.chaincodeJava: hyperledger/fabric-javaenv:2.5
spec.services.peer.options.chaincodeNode: hyperledger/fabric-nodeenv:2.5
spec.services.peer.options.logging: gossip=warning:info
spec.services.privacy.options.databaseVersion: 24.4.2
spec.services.privacy.options.jdbcUrl: "jdbc:postgresql://postgres:5432/{node}"
spec.services.privacy.options.version: 24.4.2
spec.services.storage.options.bucket: chain-blocks
spec.services.storage.options.endpoint: https://s3.us-east-1.amazonaws.com
spec.services.storage.options.region: us-east-1
