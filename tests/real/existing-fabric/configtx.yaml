# The names of the organizations differ from their MSP IDs, as in many real networks.
Organizations:
  - &orderer
    Name: OrdererOrg
    ID: OrdererMSP
    MSPDir: crypto-config/ordererOrganizations/example.com/msp
    OrdererEndpoints: ["orderer0:7050", "orderer1:7050", "orderer2:7050"]
    Policies:
      Readers: {Type: Signature, Rule: "OR('OrdererMSP.member')"}
      Writers: {Type: Signature, Rule: "OR('OrdererMSP.member')"}
      Admins: {Type: Signature, Rule: "OR('OrdererMSP.admin')"}
  - &org1
    Name: Org1
    ID: Org1MSP
    MSPDir: crypto-config/peerOrganizations/org1.example.com/msp
    AnchorPeers: [{Host: peer0, Port: 7051}]
    Policies:
      Readers: {Type: Signature, Rule: "OR('Org1MSP.admin', 'Org1MSP.peer', 'Org1MSP.client')"}
      Writers: {Type: Signature, Rule: "OR('Org1MSP.admin', 'Org1MSP.client')"}
      Admins: {Type: Signature, Rule: "OR('Org1MSP.admin')"}
      Endorsement: {Type: Signature, Rule: "OR('Org1MSP.peer')"}
Profiles:
  main:
    Capabilities: {V2_0: true}
    Policies: &policies
      Readers: {Type: ImplicitMeta, Rule: ANY Readers}
      Writers: {Type: ImplicitMeta, Rule: ANY Writers}
      Admins: {Type: ImplicitMeta, Rule: MAJORITY Admins}
    Orderer:
      OrdererType: etcdraft
      BatchTimeout: 1s
      Capabilities: {V2_0: true}
      Organizations: [*orderer]
      Policies:
        <<: *policies
        BlockValidation: {Type: ImplicitMeta, Rule: ANY Writers}
      EtcdRaft:
        Options: {TickInterval: 200ms}
        Consenters:
          - Host: orderer0
            Port: 7050
            ClientTLSCert: &tls0 crypto-config/ordererOrganizations/example.com/orderers/orderer0.example.com/tls/server.crt
            ServerTLSCert: *tls0
          - Host: orderer1
            Port: 7050
            ClientTLSCert: &tls1 crypto-config/ordererOrganizations/example.com/orderers/orderer1.example.com/tls/server.crt
            ServerTLSCert: *tls1
          - Host: orderer2
            Port: 7050
            ClientTLSCert: &tls2 crypto-config/ordererOrganizations/example.com/orderers/orderer2.example.com/tls/server.crt
            ServerTLSCert: *tls2
    Application:
      Capabilities: {V2_5: true}
      Organizations: [*org1]
      Policies:
        <<: *policies
        Endorsement: {Type: ImplicitMeta, Rule: MAJORITY Endorsement}
        LifecycleEndorsement: {Type: ImplicitMeta, Rule: MAJORITY Endorsement}
