#!/usr/bin/env bash
# Runs a command line in this folder with the pinned tools, without downloads or telemetry. Arguments: EVM version, command line.
set -eu
cd "${0%/*}"
# The launchers in node_modules/.bin drop the exit code.
PATH=$(printf '%s:' "$PWD"/node_modules/@foundry-rs/*-*/bin)$PATH
export FOUNDRY_EVM_VERSION=$1 FOUNDRY_SOLC=$PWD/solc.mjs FOUNDRY_OFFLINE=true FOUNDRY_NO_STORAGE_CACHING=true
export CI=true HARDHAT_DISABLE_TELEMETRY=true npm_config_offline=true npm_config_update_notifier=false
exec timeout 90 bash -ec "$2"
