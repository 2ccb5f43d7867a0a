#!/bin/sh
# Writes the keys, the genesis block and a chaincode package, and packs them for node.sh.
set -eu
cryptogen generate --config crypto-config.yaml
configtxgen -configPath . -profile main -channelID main -outputBlock genesis.block
echo '{"address": "kv:9999", "dial_timeout": "10s"}' > connection.json
echo '{"type": "ccaas", "label": "old"}' > metadata.json
tar czf code.tar.gz connection.json
tar czf kv.tgz metadata.json code.tar.gz
tar czf files.tgz crypto-config genesis.block kv.tgz
