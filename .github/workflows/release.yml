# Builds, tests and publishes a release when its tag is pushed: docs/contributing/releasing.md.
# A manual run is a trial, which publishes nothing.
name: release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

env:
  # That of `rust-version` in Cargo.toml.
  RUSTUP_TOOLCHAIN: '1.100'
  # Where `plugin new` finds the SDK.
  CHAIN_REPOSITORY: ${{ github.server_url }}/${{ github.repository }}

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: packaging/version "$GITHUB_REF_NAME"
        if: github.event_name == 'push'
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
          packaging/notices.py >dist/THIRD-PARTY-NOTICES
          packaging/image.py --license dist/THIRD-PARTY-NOTICES target/{x86_64,aarch64}-unknown-linux-gnu/release/kubectl-chain
      - uses: actions/upload-artifact@v7
        with:
          name: image
          path: dist/kubectl-chain.oci.tar
          if-no-files-found: error
          compression-level: 0
      - uses: actions/upload-artifact@v7
        with:
          name: archives-linux
          path: |
            dist/*.tar.gz
            dist/*.wasm
          if-no-files-found: error
          compression-level: 0

  macos:
    runs-on: macos-latest
    timeout-minutes: 180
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

  windows:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Set the name of the image
        run: echo "CHAIN_IMAGE=ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")" >>"$GITHUB_ENV"
      - name: Install the compilers
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal \
            --target x86_64-pc-windows-gnu,wasm32-unknown-unknown
          sudo apt-get update
          sudo apt-get install --yes gcc-mingw-w64-x86-64 nasm
      - run: packaging/dist windows_amd64
      - uses: actions/upload-artifact@v7
        with:
          name: archives-windows
          path: dist/*.tar.gz
          if-no-files-found: error
          compression-level: 0

  assemble:
    needs: [linux, macos, windows]
    runs-on: ubuntu-latest
    timeout-minutes: 10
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
          version=$(packaging/version)
          for name in chain blockchain; do
            packaging/manifest "$version" "$CHAIN_REPOSITORY/releases/download/$version" dist "$name"
          done
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist
          if-no-files-found: error
          compression-level: 0

  stacks:
    needs: assemble
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    strategy:
      fail-fast: false
      matrix:
        include:
          - {platform: linux_amd64, runner: ubuntu-24.04}
          - {platform: linux_arm64, runner: ubuntu-24.04-arm}
          - {platform: darwin_amd64, runner: macos-26-intel}
          - {platform: darwin_arm64, runner: macos-26}
          - {platform: windows_amd64, runner: windows-2025}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - run: tar -xzf dist/*_${{ matrix.platform }}.tar.gz -C dist
      - run: packaging/test-stacks dist/kubectl-chain

  tutorials:
    needs: assemble
    # This image includes kind, kubectl and Docker.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # CITA-Cloud's images are only in its vendor's registry, whose outage must not block the other stacks.
    continue-on-error: ${{ matrix.tutorial == 'cita-cloud' }}
    strategy:
      fail-fast: false
      matrix:
        tutorial: [besu, cita-cloud, fabric, goquorum]
    env:
      KUBECONFIG: ${{ github.workspace }}/dist/kubeconfig
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - run: tar -xzf dist/*_linux_amd64.tar.gz -C dist
      - run: echo "$PWD/dist" >>"$GITHUB_PATH"
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Install cast
        if: matrix.tutorial == 'goquorum'
        run: |
          npm ci --prefix tests/real/contracts --ignore-scripts --no-audit --no-fund
          install tests/real/contracts/node_modules/@foundry-rs/cast-*/bin/cast dist/
      - name: Create the cluster
        run: |
          mkdir /tmp/kind-volumes
          kind create cluster --config tests/real/kind/cluster.yaml --wait 3m
          kubectl wait nodes --all --for=condition=Ready --timeout=3m
      - run: CHAIN_TEST_KUBECONFIG=$KUBECONFIG packaging/test-tutorial ${{ matrix.tutorial }}
        timeout-minutes: 30
      - run: kind export logs dist/logs
        if: failure()
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-${{ matrix.tutorial }}
          path: dist/logs

  # Before the release, because the released program refers to this image.
  image:
    if: github.event_name == 'push'
    needs: [stacks, tutorials]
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
    if: github.event_name == 'push'
    needs: image
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write # the release
      id-token: write # who signs the provenance
      attestations: write # where it is kept
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - uses: actions/attest-build-provenance@v4
        with:
          subject-path: dist/*
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          changes=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md
          options=()
          [[ $GITHUB_REF_NAME != *-* ]] || options+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag "${options[@]}" \
            --title "kubectl chain $GITHUB_REF_NAME" --notes "What changed: $changes"
