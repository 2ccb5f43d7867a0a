# Looks for vulnerabilities and newer default images: docs/contributing/releasing.md.
name: advisories

on:
  schedule:
    - cron: '43 4 * * 2'
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: '1.100'

jobs:
  crates:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: cargo install --locked --debug "cargo-deny@$(sed -n 's/^DENY_VERSION := //p' Makefile)"
      - run: cargo deny --locked check advisories

  nodes:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    strategy:
      fail-fast: false
      matrix:
        repository: [besu-eth/besu, hyperledger/fabric, hyperledger/fabric-ca]
    steps:
      - name: Fail if an advisory is less than 15 days old
        env:
          GH_TOKEN: ${{ github.token }}
          REPOSITORY: ${{ matrix.repository }}
        run: |
          recent=$(gh api --paginate "repos/$REPOSITORY/security-advisories?state=published" \
            --jq '.[] | select((.published_at | fromdate) > now - 15 * 86400) | .html_url + " " + .summary')
          echo "$recent"
          test -z "$recent"

  images:
    # This image includes jq and skopeo.
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make build
      - run: packaging/test-default-images target/release/kubectl-chain
