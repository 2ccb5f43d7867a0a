#!/bin/sh
# Checks the source of an external node key, and then runs the client.
#
# usage: sh key.sh COMMAND...
#
#   CHAIN_KEY_FILE     the key's file in the folder of the CSI driver, or else
#   CHAIN_KEY_LABEL    the key's label in a PKCS#11 token
#   CHAIN_KEY_LIBRARY  the token's library
#   CHAIN_KEY_SLOT     the line that selects the token's slot
#   CHAIN_CHECK_KEYS   if set, exit after the check
set -u
folder=${CHAIN_KEY_FOLDER:-/run/node-key}
source=$folder-source

fail() {
	echo "error: $1" >&2
	{ echo "$1" >/dev/termination-log; } 2>/dev/null
	exit 1
}

check_file() {
	file=$source/$CHAIN_KEY_FILE
	[ -f "$file" ] || fail "the SecretProviderClass provides no file $CHAIN_KEY_FILE"
	[ -r "$file" ] || fail "user $(id -u) cannot read the key file $CHAIN_KEY_FILE; set its mode to 0644 in the SecretProviderClass"
	# GoQuorum rejects the prefix and a carriage return.
	(umask 077 && tr -d ' \r\n' <"$file" | sed 's/^0x//' >"$folder/nodekey") || fail "cannot write $folder/nodekey"
	grep -Eq '^[0-9a-fA-F]{64}$' "$folder/nodekey" || fail "the key file $CHAIN_KEY_FILE does not contain 64 hex digits"
}

check_token() {
	[ -r "$CHAIN_KEY_LIBRARY" ] || fail "the image has no PKCS#11 library $CHAIN_KEY_LIBRARY"
	printf 'library = %s\n%s\n' "$CHAIN_KEY_LIBRARY" "$CHAIN_KEY_SLOT" >"$folder/pkcs11.cfg"
	wrong_pin='the token rejected the PIN; correct the Secret, and wait for the next restart'
	# A token locks itself after a few wrong attempts, so a pod tries each PIN only once.
	pin=$(sha256sum <"$source/pin")
	[ "$pin" != "$(cat "$folder/rejected" 2>/dev/null)" ] || fail "$wrong_pin"
	# The import of no blocks is the quickest command that opens the token.
	scratch=$(mktemp -d) && : >"$scratch/blocks" || exit
	log=$(besu --data-path="$scratch" --genesis-file=/etc/besu/genesis.json --security-module=hsm \
		--plugin-hsm-config-path="$folder/pkcs11.cfg" --plugin-hsm-password-path="$source/pin" \
		--plugin-hsm-key-alias="$CHAIN_KEY_LABEL" blocks import "$scratch/blocks" 2>&1)
	status=$?
	rm -rf "$scratch"
	[ $status != 0 ] || return 0
	echo "$log" >&2
	case $log in
	*'C_Login failed'*'rv=0xa'[012]*) echo "$pin" >"$folder/rejected" && fail "$wrong_pin" ;;
	*'C_Login failed'*'rv=0xa4'*) fail 'the PIN of the token is locked' ;;
	*'Unknown option'*'--plugin-hsm'*) fail "the image lacks Besu's HSM plugin, or the plugin is too old for Besu 26.10.2 and later" ;;
	*'No PKCS#11 object'*) fail "the token has no key pair with the label $CHAIN_KEY_LABEL" ;;
	*'PKCS#11 rv='* | *'initialize Pkcs11Ffm'* | *'out of range'*) fail 'cannot open the PKCS#11 token; see the log' ;;
	*) [ -z "${CHAIN_CHECK_KEYS:-}" ] || fail 'cannot check the PKCS#11 token; see the log' ;;
	esac
}

if [ -n "${CHAIN_KEY_FILE:-}" ]; then check_file; else check_token; fi
[ -z "${CHAIN_CHECK_KEYS:-}" ] || exit 0
exec "$@"
