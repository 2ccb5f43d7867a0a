# shellcheck shell=sh
# Installs the dependencies of JavaScript or TypeScript chaincode, and compiles it.
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
export npm_config_loglevel="${npm_config_loglevel:-error}"
[ ! -d npm-cache ] || export npm_config_cache="$PWD/npm-cache" npm_config_offline=true

has_build_script=$(node -p 'Boolean(require("./package.json").scripts?.build)')
dev_dependencies=--omit=dev
if [ "$has_build_script" = true ] || [ -f tsconfig.json ]; then
	dev_dependencies=--include=dev
fi
if [ -f package-lock.json ] || [ -f npm-shrinkwrap.json ]; then
	npm ci "$dev_dependencies"
else
	npm install "$dev_dependencies"
fi

# Replace `Shim.start`, which dials a peer, with a function that starts a server. This precedes a build that may bundle it.
shim=node_modules/fabric-shim/lib
if [ ! -f "$shim/server.js" ]; then
	echo "package.json must list fabric-shim under dependencies, in a version that can run as a server, such as 2.5"
	exit 1
fi
cat "${0%/*}/start.js" >>"$shim/chaincode.js"

if [ "$has_build_script" = true ]; then
	npm run build
elif [ -f tsconfig.json ] && [ -x node_modules/.bin/tsc ]; then
	node_modules/.bin/tsc
fi
