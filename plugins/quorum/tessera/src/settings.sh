#!/bin/sh
# Puts what only this node has into the configuration that all nodes share, and starts Tessera.
#
#   TESSERA_NODE  the name of the node
#
# The password of the database comes as a script for sed, in which its characters are escaped. Plain POSIX sh.
set -u

shared=${CHAIN_SHARED:-/etc/quorum/peers/tessera-config.json}
own=${CHAIN_OWN:-/run/quorum/tessera-own.json}
keys=${CHAIN_KEYS:-/etc/quorum/keys}
start=${CHAIN_START:-/opt/quorum/tessera.sh}

fail() {
	printf 'settings.sh: %s\n' "$*" >&2
	exit 1
}

key=$(cat "$keys/tm.pub") || fail "cannot read $keys/tm.pub"
# Without a password, its place stays empty. BusyBox runs each -e before any -f, so sed gets only one of the two scripts.
if [ -f "$keys/database.sed" ]; then
	set -- -f "$keys/database.sed"
else
	set -- -e 's|%DATABASE_PASSWORD%||g'
fi
sed -e "s|%TESSERA_KEY%|$key|g" -e "s|%TESSERA_NODE%|$TESSERA_NODE|g" "$@" "$shared" >"$own" ||
	fail "cannot write $own"
CHAIN_TEMPLATE=$own
export CHAIN_TEMPLATE
exec sh "$start"
