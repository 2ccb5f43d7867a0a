# Runs the checks that take too long for each change and need no cluster.
name: exhaustive

on:
  schedule:
    - cron: '23 1 * * 6'
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: '1.100'

jobs:
  test-all:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # The runner's Chromium aborts with "No usable sandbox".
      - run: sudo ln -sf /usr/bin/google-chrome /usr/bin/chromium
      - run: sudo apt-get update -qq && sudo apt-get install -qq busybox
      - run: make test-all

  bench:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make build
      # The table's ratios were measured on two cores.
      - run: taskset -c 0,1 make bench

  test-real-programs:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - name: Build Fabric and its CA server
        env:
          GOTOOLCHAIN: auto
        run: |
          for version in 2.5.16 3.1.5; do
            folder=$RUNNER_TEMP/fabric-$version
            git clone --depth 1 --branch "v$version" https://github.com/hyperledger/fabric "$folder"
            flags="-X github.com/hyperledger/fabric/common/metadata.Version=v$version"
            CGO_ENABLED=0 go -C "$folder" build -ldflags "$flags" -o "$folder/programs/" ./cmd/orderer ./cmd/peer
            CGO_ENABLED=0 go -C "$folder/ccaas_builder" build -o "$folder/programs/ccaas_builder/bin/" ./cmd/...
            CGO_ENABLED=0 go -C tests/real build -o "$folder/programs/chaincode" ./chaincode
            cp -r "$folder/sampleconfig" "$folder/programs/"
            folders=${folders:+$folders:}$folder/programs
          done
          git clone --depth 1 --branch v1.5.22 https://github.com/hyperledger/fabric-ca "$RUNNER_TEMP/ca"
          go -C "$RUNNER_TEMP/ca" build -o "$RUNNER_TEMP/fabric-ca-server" ./cmd/fabric-ca-server
          echo "CHAIN_TEST_FABRIC_BIN=$folders" >>"$GITHUB_ENV"
          echo "CHAIN_TEST_FABRIC_CA=$RUNNER_TEMP/fabric-ca-server" >>"$GITHUB_ENV"
      # Fabric 1.4 has no Go module, and needs an old compiler.
      - run: make test-real-programs SKIP=1_4
