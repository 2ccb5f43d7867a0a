# Builds a release when its tag is pushed, and publishes it when all archives are there: docs/contributing/releasing.md.
name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

env:
  # That of `rust-version` in Cargo.toml.
  RUSTUP_TOOLCHAIN: '1.95'
  # Where `plugin new` finds the SDK.
  CHAIN_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: packaging/version "$GITHUB_REF_NAME"
      - name: Install the compilers
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal \
            --target aarch64-unknown-linux-gnu,wasm32-unknown-unknown
          python3 -m venv "$RUNNER_TEMP/zig"
          "$RUNNER_TEMP/zig/bin/pip" install 'cargo-zigbuild==0.24.*' 'ziglang==0.17.*'
          echo "$RUNNER_TEMP/zig/bin" >>"$GITHUB_PATH"
      - run: packaging/dist linux_amd64 linux_arm64
        env:
          # Debian 10, RHEL 8, Ubuntu 20.04, and what came after them.
          CHAIN_GLIBC: '2.28'
      - run: packaging/test-krew dist
      - uses: actions/upload-artifact@v7
        with:
          name: archives-linux
          path: dist/*.tar.gz
          if-no-files-found: error
          compression-level: 0

  macos:
    runs-on: macos-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install the compilers
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal \
            --target aarch64-apple-darwin,x86_64-apple-darwin,wasm32-unknown-unknown
      - run: packaging/dist darwin_amd64 darwin_arm64
        env:
          # The first one for both processors.
          MACOSX_DEPLOYMENT_TARGET: '11.0'
      - uses: actions/upload-artifact@v7
        with:
          name: archives-macos
          path: dist/*.tar.gz
          if-no-files-found: error
          compression-level: 0

  publish:
    needs: [linux, macos]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write # the release
      id-token: write # who signs the provenance
      attestations: write # where it is kept
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: archives-*
          path: dist
          merge-multiple: true
      - name: Write checksums and krew manifests
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME
          for name in chain blockchain; do
            packaging/manifest "$GITHUB_REF_NAME" "$url" dist "$name"
          done
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: dist/*
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          changes=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          options=()
          [[ $GITHUB_REF_NAME != *-* ]] || options+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag "${options[@]}" \
            --title "kubectl chain $GITHUB_REF_NAME" --notes "What changed: $changes"
