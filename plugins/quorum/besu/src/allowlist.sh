#!/bin/sh
# Keeps Besu's account allowlist equal to the chain's list, which the kubelet updates. It runs before start.sh.
#
# Besu refuses every sender while it reloads its file, so this script adds and removes accounts instead. It acts only when the
# chain's list changes, and leaves a change through JSON-RPC for `doctor` to report.
allowed=${CHAIN_NODES%/*}/permissions.toml
cat "$allowed" >"$CHAIN_DATA/permissions.toml.new" && mv -f "$CHAIN_DATA/permissions.toml.new" "$CHAIN_DATA/permissions.toml" || exit

permissions() {
	sh "${0%/*}/peers.sh" post 127.0.0.1 "${CHAIN_RPC_PORT:-8545}" / "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"perm_$1\",\"params\":[${2:-}]}" 20 |
		tr -d '\n' | grep '"result"'
}

# Calls the method $1 for the accounts in the file $2 that the file $3 lacks. One argument of a program holds only 128 KiB.
change_accounts() {
	sort "$2" "$3" "$3" | uniq -u | xargs -n 500 | while read -r batch; do
		[ -z "$batch" ] || permissions "$1" "[\"$(echo "$batch" | sed 's/ /","/g')\"]" >/dev/null || exit
	done
}

follow_accounts() {
	wanted=$(mktemp) && present=$(mktemp) || return
	applied=
	while sleep "${CHAIN_PAUSE:-2}"; do
		list=$(cat "$allowed") && [ "$list" != "$applied" ] && response=$(permissions getAccountsAllowlist) || continue
		echo "$list" | grep -o '0x[0-9a-f]\{40\}' >"$wanted"
		echo "$response" | grep -o '0x[0-9a-f]\{40\}' >"$present"
		change_accounts removeAccountsFromAllowlist "$present" "$wanted" &&
			change_accounts addAccountsToAllowlist "$wanted" "$present" && applied=$list
	done
}

follow_accounts &
