# shellcheck shell=sh
# Runs a command with the argument --bootnodes, which lists the URLs of CHAIN_BOOTNODES that geth accepts now.
#
# usage: sh -c SCRIPT bootnodes COMMAND...
#
# geth exits if the host name of a bootnode does not resolve. Such a bootnode stays a static peer, which geth dials later.
set -fu
usable=
# geth needs a writable folder even for this check.
scratch=${QUORUM_DATA_DIR:?}/bootnode-check
for url in $CHAIN_BOOTNODES; do
	if PRIVATE_CONFIG=ignore geth --datadir "$scratch" --bootnodes "$url" dumpconfig >/dev/null 2>&1; then
		usable=$usable${usable:+,}$url
	else
		printf 'cannot resolve bootnode %s; not using it for discovery\n' "${url#*@}" >&2
	fi
done
rm -rf "$scratch"
# The empty list is required too: without the argument, geth contacts the bootnodes of Ethereum's mainnet.
exec "$@" "--bootnodes=$usable"
