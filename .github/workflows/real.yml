# Runs the scenarios of `make test-real-cluster` and `make test-soak` on kind with the official images: docs/contributing/testing.md.
name: real

on:
  schedule:
    - cron: '17 2 * * 1'
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: '1.100'

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make build
      - uses: actions/upload-artifact@v7
        with:
          name: kubectl-chain
          path: target/release/kubectl-chain
          if-no-files-found: error
      - uses: actions/upload-artifact@v7
        with:
          name: qbft
          path: target/builtins/qbft.wasm
          if-no-files-found: error

  scenarios:
    name: ${{ matrix.network }} ${{ matrix.target }}
    needs: build
    # Ubuntu 26.04 keeps /tmp in memory, and does not raise the inotify limits that kind needs.
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        # The scenario change-image needs a second tag of these images. The cluster pulls all other images itself.
        include:
          - network: besu
            images: hyperledger/besu:26.11.2
          - network: goquorum-qbft
            images: quorumengineering/quorum:24.4.1
          - network: goquorum-raft
            images: quorumengineering/quorum:24.4.1
          - network: join-evm
            images: ''
          - network: join-quorum
            images: ''
          - network: template-client
            images: ''
          - network: third-party
            images: ''
          - network: fabric-2.5
            images: hyperledger/fabric-orderer:2.5.16 hyperledger/fabric-peer:2.5.16
          - network: fabric-3.1
            images: hyperledger/fabric-orderer:3.1.5 hyperledger/fabric-peer:3.1.5
          - network: fabric-bft
            images: ''
          - network: fabric-couchdb
            images: ''
          - network: fabric-takeover
            images: ''
          - network: fabric-external-ca
            images: ''
          - network: fabric-ledger
            images: ''
          - network: fabric-private
            images: ''
          - network: fabric-expiry
            images: ''
          - network: fabric-variables
            images: ''
          - network: fabric-keys
            images: ''
          - network: production-evm
            images: ''
          - network: production-goquorum
            images: ''
          - network: production-fabric
            images: ''
          - network: besu-pool
            images: ''
          - network: goquorum-pool
            images: ''
          - network: tools-evm
            images: ''
          - network: tools-quorum
            images: ''
          - network: load-evm
            images: ''
          - network: load-quorum
            images: ''
          - network: load-fabric
            images: ''
          - network: fabric-kafka
            images: ''
          - network: cita-default
            images: ''
          - network: cita-6.7
            images: registry.devops.rivtower.com/cita-cloud/controller_hsm:v6.7.3
          - network: besu
            target: test-soak
            images: hyperledger/besu:26.11.2
          - network: goquorum-qbft
            target: test-soak
            images: quorumengineering/quorum:24.4.1
          - network: fabric-2.5
            target: test-soak
            images: hyperledger/fabric-orderer:2.5.16 hyperledger/fabric-peer:2.5.16
    env:
      NETWORK: ${{ matrix.network }}
      TARGET_NAME: ${{ matrix.target || 'test-real-cluster' }}
      IMAGES: ${{ matrix.images }}
      CHAIN_TEST_KUBECONFIG: ${{ github.workspace }}/target/kubeconfig
      CHAIN_TEST_BINARY: ${{ github.workspace }}/target/kubectl-chain
      CHAIN_TEST_LOGS: ${{ github.workspace }}/target/logs
      CHAIN_TEST_POWER: ${{ github.workspace }}/tests/real/kind/power
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: tests/real/go.mod
          cache-dependency-path: tests/real/go.sum
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: kubectl-chain
          path: target
      - uses: actions/download-artifact@v8
        if: matrix.network == 'third-party'
        with:
          name: qbft
          path: target/builtins
      - run: chmod +x "$CHAIN_TEST_BINARY"
      # The runner's image includes kind, kubectl and Docker.
      - name: Create the cluster
        run: |
          export KUBECONFIG=$CHAIN_TEST_KUBECONFIG
          mkdir /tmp/kind-volumes
          # The checklist scenario removes a fourth worker, and adds it later.
          if [[ $NETWORK == production-* ]]; then
            echo '  - {role: worker, labels: {topology.kubernetes.io/zone: zone-a}}' >>tests/real/kind/cluster.yaml
          fi
          kind create cluster --config tests/real/kind/cluster.yaml --wait 3m
          kubectl wait nodes --all --for=condition=Ready --timeout=3m
          kubectl apply --server-side --force-conflicts --field-manager=real -f tests/real/kind/storage.yaml
          # DNS and the provisioner must keep running while a worker is off.
          pinned='{"spec":{"template":{"spec":{"nodeSelector":{"node-role.kubernetes.io/control-plane":""}}}}}'
          for target in kube-system/coredns local-path-storage/local-path-provisioner; do
            kubectl -n "${target%/*}" patch deployment "${target#*/}" -p "$pinned"
            kubectl -n "${target%/*}" rollout status deployment "${target#*/}" --timeout=3m
          done
          # The client connects to the ClusterIP of a Service.
          sudo ip route add 10.96.0.0/16 via "$(docker inspect -f '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)"
      - name: Pull and tag the node images
        run: |
          for image in $IMAGES; do
            [[ ${image%%/*} == *.* ]] || image=docker.io/$image
            for node in $(kind get nodes | grep worker); do
              docker exec "$node" crictl pull "$image"
              docker exec "$node" ctr -n k8s.io images tag "$image" "$image-b"
            done
          done
      - name: Build the image for schedules
        run: |
          make image PROGRAM="$CHAIN_TEST_BINARY" IMAGE=localhost/kubectl-chain:test
          kind load image-archive dist/kubectl-chain.oci.tar
      - name: Build the chaincode images
        if: contains(matrix.network, 'fabric')
        run: |
          for version in 1.0 2.0; do
            docker build --build-arg "VERSION=$version" -t "chain-test/chaincode:$version" -f tests/real/chaincode/Dockerfile tests/real
            kind load docker-image "chain-test/chaincode:$version"
          done
      - name: Build cryptogen and configtxgen
        if: matrix.network == 'fabric-takeover'
        run: |
          git clone --depth 1 --branch v2.5.16 https://github.com/hyperledger/fabric "$RUNNER_TEMP/fabric"
          GOTOOLCHAIN=auto go -C "$RUNNER_TEMP/fabric" install ./cmd/cryptogen ./cmd/configtxgen
      - run: make "$TARGET_NAME" RUN="^$NETWORK\z"
        # After the job's own timeout, no logs would be uploaded.
        timeout-minutes: 90
        env:
          # The volumes of kind have no size limit.
          GOFLAGS: -skip=TestReal/./full-volume
          CHAIN_TEST_SKIP: fill-volume
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs-${{ matrix.network }}${{ matrix.target }}
          path: target/logs
