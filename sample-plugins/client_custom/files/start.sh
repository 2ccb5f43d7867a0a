#!/bin/sh
set -eu
# `geth init` keeps existing blocks, and fails if they belong to another chain.
geth --datadir /data init /etc/client/genesis.json
ln -sf /etc/peers/static-nodes.json /data/geth/static-nodes.json
# GoQuorum replaces final blocks with any longer branch, which another party could send. Only hosts in other namespaces have a dot
# or a bracket. The health check finds a fork in the logs of these two modules.
if grep -q '@[^":]*[.[]' /etc/peers/static-nodes.json; then
	set -- --immutabilitythreshold=3 --vmodule=p2p/server.go=4,eth/downloader/downloader.go=2 "$@"
fi
exec geth --datadir /data "$@"
