# shellcheck shell=sh
# Builds the Go package that .chain-go names into ../chaincode.
{
	IFS= read -r package
	IFS= read -r top
	read -r GOWORK
} <.chain-go
root=$PWD
cd "./$top" || exit
export GOPATH="$HOME/go" GOWORK
[ "$GOWORK" = off ] || GOWORK=$PWD/go.work
# The official image forbids other toolchains. Allow one only if it is required, so that a `toolchain` line needs no network.
if go list -m 2>&1 | grep -q GOTOOLCHAIN=local; then export GOTOOLCHAIN=auto; fi
if [ "$GOWORK" = off ]; then
	[ -f vendor/modules.txt ] || go mod vendor
else
	grep -qs '^## workspace' vendor/modules.txt || go work vendor
fi

# Replace `shim.Start`, which dials a peer, with a function that starts a server.
for shim in vendor/github.com/hyperledger/fabric-chaincode-go/shim vendor/github.com/hyperledger/fabric-chaincode-go/v*/shim; do
	[ -f "$shim/chaincodeserver.go" ] || continue
	sed -i 's/^func Start(/func startAsClient(/' "$shim/shim.go"
	cp "${0%/*}/start.go" "$shim/start_as_server.go"
	has_shim=true
done
if [ -z "${has_shim:-}" ]; then
	echo "the chaincode must use github.com/hyperledger/fabric-chaincode-go, in a version for Fabric 2.0 or later"
	exit 1
fi

cd "$root/$package" || exit
main_packages() {
	go list -e -mod=vendor -f '{{if eq .Name "main"}}{{.ImportPath}}{{end}}' "$1"
}
packages=$(main_packages .)
[ -n "$packages" ] || packages=$(main_packages ./...)
# shellcheck disable=SC2086 # one word per package
set -- $packages
if [ $# -ne 1 ]; then
	echo "expected package main in the source folder, or in exactly one subfolder; found: ${*:-none}"
	exit 1
fi
go build -mod=vendor -trimpath -buildvcs=false -o "$root/../chaincode" "$1"
