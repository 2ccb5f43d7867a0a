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
  RUSTUP_TOOLCHAIN: '1.100'

jobs:
  check:
    # This image includes Go, kubectl, Google Chrome, and conda, which installs the linters.
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    env:
      # As in .ci/run, so that the later steps reuse its build.
      CARGO_INCREMENTAL: 0
      CARGO_PROFILE_DEV_DEBUG: 0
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
      - name: Cache the compiled dependencies and the linters
        uses: Swatinem/rust-cache@v2
        with:
          workspaces: |
            . -> target
            . -> target/guests
            sample-plugins -> target
          cache-directories: ~/.cache/kubectl-chain/tools
          save-if: ${{ github.ref == 'refs/heads/main' }}
      # The runner's Chromium aborts with "No usable sandbox".
      - name: Use Google Chrome for the browser tests
        run: sudo ln -sf /usr/bin/google-chrome /usr/bin/chromium
      - run: sudo apt-get update -qq && sudo apt-get install -qq busybox
      - run: .ci/run
      - run: make test-slow
      - run: make vet
      - run: make test-js
      - run: make test-publish
      - name: Install an OCI registry, oras, age and minisign
        run: |
          sudo apt-get install -qq --no-install-recommends age docker-registry minisign
          go install oras.land/oras/cmd/oras@v1.2.3
          echo "$(go env GOPATH)/bin" >> "$GITHUB_PATH"
      - run: make test-registry
      - run: make test-age
      - uses: sigstore/cosign-installer@v4.0.0
      - run: make test-signatures

  # The tests compile the whole workspace, in which dependencies have more features than in the release binary.
  release-features:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      matrix:
        target: [x86_64-unknown-linux-gnu, x86_64-pc-windows-gnu]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target ${{ matrix.target }}
      - run: sudo apt-get update -qq && sudo apt-get install -qq gcc-mingw-w64-x86-64 nasm
      - run: cargo check --locked --package kubectl-chain --target ${{ matrix.target }}
