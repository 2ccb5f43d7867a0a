#!/bin/sh
set -eu
# `geth init` keeps existing blocks, and fails if they belong to another chain.
geth --datadir /data init /etc/client/genesis.json
ln -sf /etc/peers/static-nodes.json /data/geth/static-nodes.json
exec geth --datadir /data "$@"
