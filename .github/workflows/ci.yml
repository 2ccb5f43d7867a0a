# What a change must pass.
name: ci

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # That of `rust-version` in Cargo.toml: a newer clippy has other opinions.
  RUSTUP_TOOLCHAIN: '1.95'

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - name: Keep the control plane of the tests, which is built once
        uses: actions/cache@v5
        with:
          path: ~/.cache/kubectl-chain/controlplane
          key: controlplane-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('tests/controlplane/**') }}
      - name: Cache the compiled dependencies and cargo-deny
        uses: Swatinem/rust-cache@v2
        with:
          workspaces: |
            . -> target
            . -> target/guests
            sample-plugins -> target
          cache-directories: ~/.cache/kubectl-chain/tools
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: .ci/run
      - run: make test-js
      - run: make test-publish
      - name: Install an OCI registry, oras and age
        run: |
          sudo apt-get update -qq
          sudo apt-get install -qq --no-install-recommends age docker-registry
          go install oras.land/oras/cmd/oras@v1.2.3
          echo "$(go env GOPATH)/bin" >> "$GITHUB_PATH"
      - run: make test-registry
      - run: make test-age
