#!/usr/bin/env bash
# Deploys and calls Token with cast, using the variables of `kubectl chain connect`. The argument is the output folder of compile.mjs.
set -euo pipefail

# npm installs the binary of this platform only. Its launcher in node_modules/.bin drops the exit code.
cast=$(echo "${0%/*}"/node_modules/@foundry-rs/cast-*/bin/cast)
recipient=0x000000000000000000000000000000000000dEaD

# Sends a transaction and prints its hash.
send() { "$cast" send --async --private-key "$PRIVATE_KEY" "$@"; }

expect() {
	echo "$1: $2"
	[[ $2 == "$3" ]] || { echo "error: expected $3"; exit 1; }
}

commit() {
	local hash
	hash=$(send "$@")
	expect "status of $hash" "$("$cast" receipt "$hash" status)" true
}

expect 'chain ID' "$("$cast" chain-id)" "$ETH_CHAIN_ID"
deployment=$(send --create "$(<"$1/Token.bin")")
token=$("$cast" receipt "$deployment" contractAddress)
commit "$token" 'mint(address,uint256)' "$ETH_FROM" 7
commit "$token" 'transferFrom(address,address,uint256)' "$ETH_FROM" "$recipient" 7
expect owner "$("$cast" call "$token" 'ownerOf(uint256)(address)' 7)" "$recipient"
expect URI "$("$cast" call "$token" 'tokenURI(uint256)(string)' 7)" '"token:7"'
