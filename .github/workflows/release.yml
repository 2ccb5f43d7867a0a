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
      - name: Set the name of the image
        run: echo "CHAIN_IMAGE=ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")" >>"$GITHUB_ENV"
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
      - name: Build the image
        run: |
          sudo apt-get update
          sudo apt-get install --yes libc6 libgcc-s1 ca-certificates libc6-arm64-cross libgcc-s1-arm64-cross skopeo
          packaging/test-image target/x86_64-unknown-linux-gnu/release/kubectl-chain
          packaging/image.py target/{x86_64,aarch64}-unknown-linux-gnu/release/kubectl-chain
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: dist/kubectl-chain.oci.tar
          if-no-files-found: error
          compression-level: 0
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
      - name: Set the name of the image
        run: echo "CHAIN_IMAGE=ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")" >>"$GITHUB_ENV"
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

  # Before the release, because the released program refers to this image.
  image:
    needs: [linux, macos]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      packages: write # the image
      id-token: write # who signs the provenance
      attestations: write # where it is kept
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: image
      - name: Set the name of the image
        run: echo "CHAIN_IMAGE=ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")" >>"$GITHUB_ENV"
      - name: Push the image
        id: push
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sudo apt-get update
          sudo apt-get install --yes skopeo
          export REGISTRY_AUTH_FILE=$RUNNER_TEMP/auth.json
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          skopeo copy --all --preserve-digests --digestfile digest \
            oci-archive:kubectl-chain.oci.tar "docker://$CHAIN_IMAGE:$GITHUB_REF_NAME"
          echo "digest=$(cat digest)" >>"$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v4
        with:
          subject-name: ${{ env.CHAIN_IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}

  publish:
    needs: [linux, macos, image]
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
