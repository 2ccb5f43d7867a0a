#!/bin/sh
# Runs in the pods of the existing network: `node.sh NAME` starts a node, and `node.sh admin ARGS` runs the peer CLI.
set -eu
cd /data
[ -d crypto-config ] || tar xzf /files/files.tgz
orderers=/data/crypto-config/ordererOrganizations/example.com
org1=/data/crypto-config/peerOrganizations/org1.example.com
name=$1
shift
export CORE_PEER_LOCALMSPID=Org1MSP CORE_PEER_TLS_ENABLED=true
export CORE_PEER_TLS_ROOTCERT_FILE="$org1/tlsca/tlsca.org1.example.com-cert.pem"

case $name in
orderer*)
  id=$orderers/orderers/$name.example.com
  # An orderer completes a pending join when it starts, so osnadmin is not needed.
  mkdir -p ledger/pendingops/join
  cp genesis.block ledger/pendingops/join/main.join
  export ORDERER_GENERAL_LISTENADDRESS=0.0.0.0 ORDERER_GENERAL_LOCALMSPID=OrdererMSP ORDERER_GENERAL_LOCALMSPDIR="$id/msp"
  export ORDERER_GENERAL_TLS_ENABLED=true ORDERER_GENERAL_TLS_ROOTCAS="[$id/tls/ca.crt]"
  export ORDERER_GENERAL_TLS_CERTIFICATE="$id/tls/server.crt" ORDERER_GENERAL_TLS_PRIVATEKEY="$id/tls/server.key"
  export ORDERER_GENERAL_BOOTSTRAPMETHOD=none ORDERER_CHANNELPARTICIPATION_ENABLED=true
  export ORDERER_FILELEDGER_LOCATION=/data/ledger ORDERER_CONSENSUS_WALDIR=/data/wal ORDERER_CONSENSUS_SNAPDIR=/data/snap
  exec orderer
  ;;
peer*)
  id=$org1/peers/$name.org1.example.com
  export CORE_PEER_ID="$name" CORE_PEER_ADDRESS="$name:7051" CORE_PEER_MSPCONFIGPATH="$id/msp"
  export CORE_PEER_CHAINCODELISTENADDRESS=127.0.0.1:7052 CORE_PEER_GOSSIP_EXTERNALENDPOINT="$name:7051"
  export CORE_PEER_TLS_CERT_FILE="$id/tls/server.crt" CORE_PEER_TLS_KEY_FILE="$id/tls/server.key"
  export CORE_PEER_FILESYSTEMPATH=/data/ledger CORE_LEDGER_SNAPSHOTS_ROOTDIR=/data/snapshots
  exec peer node start
  ;;
admin)
  cp "$orderers"/tlsca/*.pem orderer-ca.pem
  cp "$CORE_PEER_TLS_ROOTCERT_FILE" peer-ca.pem
  CORE_PEER_ADDRESS=$(uname -n):7051 CORE_PEER_MSPCONFIGPATH=$org1/users/Admin@org1.example.com/msp exec peer "$@"
  ;;
esac
