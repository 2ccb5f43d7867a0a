# Installs the plugin in the ways of its users, when something changed that these depend on.
name: packaging

on:
  push:
    branches: [main]
    paths: &paths
      - .github/workflows/packaging.yml
      - Cargo.toml
      - Makefile
      - build.rs
      - crates/host/runtime/build/**
      - crates/sdk/libs/toolchain/**
      - krew-manifest.yaml
      - packaging/**
      - setup
  pull_request:
    paths: *paths

permissions:
  contents: read

concurrency:
  group: packaging-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  RUSTUP_TOOLCHAIN: '1.100'

jobs:
  install:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # cargo clones this clone, which must be whole for that.
          fetch-depth: 0
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: sudo apt-get update && sudo apt-get install --yes skopeo
      - run: make test-install test-krew test-image
