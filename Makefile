# Targets of kubectl chain; plain `make` lists them.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.SUFFIXES:

# Where `make install` puts the plugin: BINDIR must be on PATH for kubectl to find it.
PREFIX ?= $(HOME)/.local
BINDIR ?= $(PREFIX)/bin

TARGET := $(or $(CARGO_TARGET_DIR),target)
# Debug and release builds share the compiled plugins.
BUILTINS := $(or $(CHAIN_BUILTINS),target/builtins)
# Every crate under plugins/ that can become a component.
PLUGINS ?= $(shell grep -lE '^crate-type.*"cdylib"' plugins/*/*/Cargo.toml 2>/dev/null)
SCRIPTS := setup .cargo/runner .ci/cache .ci/run tests/get-promtool tests/run $(wildcard tests/controlplane/build tests/controlplane/run tests/demo/run tests/bench/run) \
	$(filter-out %.go %.py %.txt,$(wildcard packaging/*))

# Where `make lint` installs its tools: all of them with micromamba or conda, or else only cargo-deny.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/kubectl-chain/tools
DENY_VERSION := 0.19.0
export PATH := $(PATH):$(TOOLS)/bin:$(TOOLS)-prometheus/bin

# rustc is a little faster if its allocator uses huge pages and keeps freed memory.
ifneq ($(wildcard /sys/kernel/mm/transparent_hugepage),)
export MALLOC_CONF ?= thp:always,metadata_thp:always,dirty_decay_ms:-1
endif

COMMA := ,
# $(call if_installed,PROGRAM,COMMAND): runs the command. A missing program skips the command, or fails if CI is set.
if_installed = @if command -v $(1) >/dev/null; then set -x; $(2); \
	else echo '$(1) is not installed$(if $(CI),,: skipped)' >&2; exit $(if $(CI),1,0); fi

# Only these packages select the features of dependencies in the release binary. Debug builds use testing/workspace-hack.
CARGO_HOST := cargo build -p kubectl-chain -p chain-plugin-toolchain
# Messages of panics name source files: not by this machine's folders, so that others build the same bytes. As in packaging/dist.
NO_PATHS := --config "build.rustflags=['--remap-path-prefix=$(or $(CARGO_HOME),$(HOME)/.cargo)=cargo', '--remap-path-prefix=$(abspath $(TARGET))=target']"
CARGO_RELEASE := $(CARGO_HOST) --release $(NO_PATHS)
# The SDK, and what it is made of: the only crates that may be published.
PUBLISHED := -p plugin-yaml -p plugin-ethereum -p chain-plugin-sdk

## help                List these targets
.PHONY: help
help:
	@echo 'Usage: make TARGET'
	@sed -n 's/^## /  /p' $(firstword $(MAKEFILE_LIST))

## demo                Create a chain on a local control plane; CLUSTER=current uses your cluster
.PHONY: demo
demo: $(if $(filter current,$(CLUSTER)),setup-quietly,setup-go)
	@CLUSTER=$(CLUSTER) tests/demo/run

## test                Run the quick tests, which need only Rust
.PHONY: test
test:
	@tests/run test

## test-integration    Run the tests with plugins and a local control plane (requires Go and Chromium)
## test-slow           Run the longest of those tests, which test-integration omits
.PHONY: test-integration test-slow
test-integration test-slow: setup-go plugins
	@command -v promtool >/dev/null || tests/get-promtool "$(TOOLS)-prometheus/bin"
	@tests/run $@

## test-all            Run all three suites with every injected failure instead of a sample, and with more generated scenarios
.PHONY: test-all
test-all:
	@CHAIN_TEST_SAMPLE=all CHAIN_TEST_SEEDS=0-26,35,1000000-1000007,1000030,2000000-2000002,3000000-3000002,4000000-4000008,5000000-5000009 CHAIN_TEST_STEPS=20 $(MAKE) --no-print-directory --keep-going test test-integration test-slow

## test-real           Run both test suites with real nodes; see docs/contributing/testing.md
.PHONY: test-real
test-real: test-real-cluster test-real-programs

## test-real-cluster   Run scenarios under traffic on CHAIN_TEST_KUBECONFIG; filter with RUN=NETWORK/SCENARIO
.PHONY: test-real-cluster
test-real-cluster: $(if $(CHAIN_TEST_BINARY),,build)
	npm ci --prefix tests/real/gateway --ignore-scripts --no-audit --no-fund
	npm ci --prefix tests/real/contracts --ignore-scripts --no-audit --no-fund
	CGO_ENABLED=0 go -C tests/real test -short . ./client
	node --test crates/quorum/service/src/rpc_proxy/scripts.test.mjs
	CHAIN_TEST_BINARY=$(abspath $(or $(CHAIN_TEST_BINARY),$(TARGET)/release/kubectl-chain)) CGO_ENABLED=0 \
		go -C tests/real test -v -count=1 -timeout=0 -run 'TestReal/$(RUN)'

## test-soak           Run random changes and failures on CHAIN_TEST_KUBECONFIG; filter with RUN=NETWORK
.PHONY: test-soak
test-soak: $(if $(CHAIN_TEST_BINARY),,build)
	npm ci --prefix tests/real/gateway --ignore-scripts --no-audit --no-fund
	CGO_ENABLED=0 go -C tests/real test -short . ./client
	CHAIN_TEST_BINARY=$(abspath $(or $(CHAIN_TEST_BINARY),$(TARGET)/release/kubectl-chain)) CGO_ENABLED=0 \
		go -C tests/real test -v -count=1 -timeout=0 -run 'TestSoak/$(RUN)'

## test-real-programs  Test with Fabric binaries as local processes; skip tests with SKIP="1_4 ..."
# The tests that inject a fault at each request start hundreds of networks, and are left out too.
.PHONY: test-real-programs
test-real-programs: plugins
	cargo test -p fabric-loopback -p fabric-rehearsal --tests --no-fail-fast -- --ignored --test-threads=1 \
		$(addprefix --skip ,through_faults each_request_may_be_lost $(SKIP))

## test-js             Build and test the JavaScript sample plugin (requires npm)
.PHONY: test-js
test-js: plugins
	cargo test --test offline -- --ignored the_plugin_in_javascript_works

## lint                Check formatting, and run cargo-deny, clippy, go vet, oxlint, ruff, ty, shellcheck and actionlint; warnings are errors
# In the workspace, the plugins enable SDK features that the release binary lacks, so the SDK is also checked alone.
.PHONY: lint
lint: setup-quietly
	cargo fmt --all --check
	rustfmt --edition 2024 --check testing/fuzz/libfuzzer/*/*.rs
	@if [[ ! -x "$(TOOLS)/bin/actionlint" ]] && conda=$$(command -v micromamba || command -v conda); then \
		rm -rf "$(TOOLS)"; "$$conda" create -y -q -p "$(TOOLS)" --override-channels -c conda-forge \
			actionlint cargo-deny=$(DENY_VERSION) oxlint ruff shellcheck ty; fi
	@command -v cargo-deny >/dev/null || cargo install --locked --debug --root "$(TOOLS)" cargo-deny@$(DENY_VERSION)
	cargo deny --locked check licenses bans sources
	@if [[ -e sample-plugins/Cargo.toml ]]; then \
		set -x; cargo fmt --manifest-path sample-plugins/Cargo.toml --all --check; fi
	$(call if_installed,gofmt,files=$$(gofmt -l tests packaging) && [[ -z $$files ]])
	$(call if_installed,go,make --no-print-directory vet GO_MODULES='tests/bench/tools tests/real')
	$(call if_installed,oxlint,oxlint --deny-warnings crates plugins sample-plugins src tests/real)
	@for script in $(SCRIPTS); do bash -n "$$script"; done
	$(call if_installed,ruff,ruff check --no-cache packaging)
	$(call if_installed,ty,ty check --python-version 3.10 --error-on-warning packaging/action.py packaging/image.py packaging/notices.py)
	$(call if_installed,shellcheck,shellcheck --severity=warning $(SCRIPTS) \
		$$(find crates plugins tests/real/contracts -name "*.sh" -not -path "*/node_modules/*"))
	$(call if_installed,actionlint,actionlint .github/workflows/*.yml && \
		sed -n '/^name: test$$/$(COMMA)/^```/p' docs/guides/ci.md | sed '$$d; s|OWNER/REPOSITORY@.*|./|' | actionlint -stdin-filename .github/workflows/ci.yml -)
	cargo clippy --workspace --all-targets -- -D warnings
	cargo clippy --test cluster -- -D warnings
	cargo clippy -p chain-plugin-sdk --no-default-features -- -D warnings
	@echo 'make lint: clean'

## vet                 Run go vet on all Go modules; slower than in `make lint`, because it compiles Kubernetes
.PHONY: vet
vet: GO_MODULES ?= tests/bench/tools tests/real tests/real/source-chaincode tests/controlplane
vet:
	CGO_ENABLED=0 go vet packaging/serve.go
	for module in $(GO_MODULES); do CGO_ENABLED=0 go -C $$module vet ./... || exit; done

## build               Build the release binary with the built-in plugins
.PHONY: build
build: plugins-release
	@CHAIN_MAIN_BUILTINS=$(abspath $(BUILTINS)) $(CARGO_RELEASE) --bin kubectl-chain
	@ls -l $(TARGET)/release/kubectl-chain | awk '{ printf "%s, %.1f MB\n", $$NF, $$5 / 1e6 }'

## install             Install the release binary into BINDIR (default: ~/.local/bin)
.PHONY: install
install: build
	@mkdir -p "$(BINDIR)"
	@install -m 0755 $(TARGET)/release/kubectl-chain "$(BINDIR)/kubectl-chain"
	@echo "installed $(BINDIR)/kubectl-chain"
	@PATH="$(BINDIR):$$PATH" kubectl-chain completion install --dir "$(BINDIR)"
	@case ":$$PATH:" in *":$(BINDIR):"*) echo 'to get started, run: kubectl chain --help';; \
		*) echo "$(BINDIR) is not on PATH, so kubectl cannot find the plugin;"; \
		   echo "add this line to your shell profile: export PATH=\"$(BINDIR):\$$PATH\"";; esac

## dist                Build release archives, checksums and the krew manifest in dist/; select with TARGETS="native ..."
.PHONY: dist
dist: setup-quietly
	@packaging/dist $(TARGETS)

## image               Build the OCI image in dist/ without Docker; options: IMAGE=NAME:TAG, PROGRAM="BINARY..."
.PHONY: image
image: $(if $(PROGRAM),,build)
	@packaging/image.py $(if $(IMAGE),--name "$(IMAGE)") $(or $(PROGRAM),$(TARGET)/release/kubectl-chain)

## test-image          Test that the OCI image is reproducible and runs (requires skopeo and root or sudo)
.PHONY: test-image
test-image: $(if $(PROGRAM),,build)
	@packaging/test-image $(or $(PROGRAM),$(TARGET)/release/kubectl-chain)

## test-krew           Test installation, upgrade and removal with krew
.PHONY: test-krew
test-krew: setup-go
	@packaging/dist native
	@packaging/test-krew dist

## test-install        Test `cargo install` from the Git repository, with and without --locked
.PHONY: test-install
test-install: setup-quietly
	@packaging/test-install

## test-publish        Test publishing the SDK (dry run), and build its documentation
.PHONY: test-publish
test-publish: setup-quietly
	cargo publish --dry-run --allow-dirty --all-features --target-dir $(TARGET)/publish $(PUBLISHED)
	RUSTDOCFLAGS='-D warnings' cargo doc --no-deps --all-features $(PUBLISHED)

## test-registry       Test pushing and installing a plugin with a real OCI registry and oras
# With the program of the tests: after `make test-integration` nothing is compiled again.
.PHONY: test-registry
test-registry: plugins
	@cargo build --bin kubectl-chain
	@packaging/test-registry $(TARGET)/debug/kubectl-chain

## test-signatures     Test signatures from the real cosign and minisign; set COSIGN="PATH..." for several versions
.PHONY: test-signatures
test-signatures: plugins
	@cargo build --bin kubectl-chain
	@packaging/test-signatures $(TARGET)/debug/kubectl-chain $(BUILTINS)/goleveldb.wasm $(COSIGN)

## test-age            Test backups with the real age, and the passphrase prompt (requires script)
.PHONY: test-age
test-age: plugins
	cargo test -p chain-engine -p kubectl-chain --lib --test cluster -- --ignored encryption::interop the_prompt_hides_the_passphrase

## fuzz                Fuzz the hand-written parsers (requires cargo-fuzz); set FUZZ="yaml pem" or FUZZ_SECONDS
.PHONY: fuzz
fuzz: FUZZ_SECONDS ?= 600
fuzz: FUZZ ?= $(basename $(notdir $(wildcard testing/fuzz/libfuzzer/fuzz_targets/*.rs)))
# The parsers are safe Rust. Without a sanitizer, the stable compiler is enough.
fuzz: FUZZ_FLAGS := --fuzz-dir testing/fuzz/libfuzzer --sanitizer none --target-dir $(abspath $(TARGET))/fuzz
fuzz:
	@command -v cargo-fuzz >/dev/null || { echo 'cargo-fuzz is not installed; run: cargo install cargo-fuzz'; exit 1; }
	@cp Cargo.lock testing/fuzz/libfuzzer/
	cargo fuzz build $(FUZZ_FLAGS)
	@for name in $(FUZZ); do \
		mkdir -p $(TARGET)/fuzz/corpus/$$name; \
		cargo fuzz run $(FUZZ_FLAGS) $$name $(TARGET)/fuzz/corpus/$$name -- -max_total_time=$(FUZZ_SECONDS) -timeout=30; \
	done

## bench               Measure time, memory and size; fail on regressions from tests/bench/README.md
.PHONY: bench
bench: setup-go build plugins
ifdef CHAIN_TEST_KUBECONFIG
	npm ci --prefix tests/real/gateway --ignore-scripts --no-audit --no-fund
endif
	@tests/run timing
	@tests/bench/run

## profile             Profile the release binary (requires perf); set the command with ARGS="create ..."
.PHONY: profile
profile: ARGS ?= create profile --nodes 1000 --dry-run=client -o yaml
profile: plugins-release
	@command -v perf >/dev/null || { echo 'perf is not installed; on Debian, install linux-perf'; exit 1; }
	@CHAIN_MAIN_BUILTINS=$(abspath $(BUILTINS)) cargo rustc --release $(NO_PATHS) --bin kubectl-chain -- -C strip=none
	perf record --quiet --freq 10000 --output $(TARGET)/perf.data $(TARGET)/release/kubectl-chain $(ARGS) >/dev/null
	@perf report --stdio --quiet --input $(TARGET)/perf.data --sort dso --percent-limit 1
	@perf report --stdio --quiet --input $(TARGET)/perf.data --sort symbol --percent-limit 0.5

## plugins             Build only the plugins; `cargo test` and `cargo run` do this by themselves
.PHONY: plugins
plugins: setup-quietly
	@cargo build -p workspace-hack -p chain-plugin-toolchain --bin chain-plugin
	@$(TARGET)/debug/chain-plugin $(BUILTINS) $(PLUGINS)

.PHONY: plugins-release
plugins-release: setup-quietly
	@$(CARGO_RELEASE) --bin chain-plugin
	@$(TARGET)/release/chain-plugin $(BUILTINS) $(PLUGINS)

## setup               Check and install the build dependencies
.PHONY: setup
setup:
	@./setup

.PHONY: setup-quietly
setup-quietly:
	@./setup -q --no-go

.PHONY: setup-go
setup-go: setup-quietly
	@./setup -q

## clean               Remove all build output except the cached control plane
.PHONY: clean
clean:
	cargo clean --quiet
	rm -rf $(BUILTINS) dist
