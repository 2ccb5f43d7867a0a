# Targets of kubectl chain; plain `make` lists them.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.SUFFIXES:

# Where `make install` puts the plugin: BINDIR must be on PATH for kubectl to find it.
PREFIX ?= $(HOME)/.local
BINDIR ?= $(PREFIX)/bin

TARGET := $(or $(CARGO_TARGET_DIR),target)
# Where build.rs looks for the plugins to embed.
BUILTINS := $(or $(CHAIN_BUILTINS),target/builtins)
# Every crate under plugins/ that can become a component.
PLUGINS ?= $(shell grep -lE '^crate-type.*"cdylib"' plugins/*/*/Cargo.toml 2>/dev/null)
SCRIPTS := setup .ci/cache .ci/run $(wildcard tests/controlplane/build tests/controlplane/run tests/demo/run tests/bench/run) \
	$(filter-out %.go %.py,$(wildcard packaging/*))

# Where `make lint` installs its tools: all of them with micromamba or conda, or else only cargo-deny.
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/kubectl-chain/tools
DENY_VERSION := 0.19.0
export PATH := $(PATH):$(TOOLS)/bin

# rustc is a little faster if its allocator uses huge pages and keeps freed memory.
ifneq ($(wildcard /sys/kernel/mm/transparent_hugepage),)
export MALLOC_CONF ?= thp:always,metadata_thp:always,dirty_decay_ms:-1
endif

# $(call if_installed,PROGRAM,COMMAND): runs the command. A missing program skips the command, or fails if CI is set.
if_installed = @if command -v $(1) >/dev/null; then set -x; $(2); \
	else echo '$(1) is not installed$(if $(CI),,: skipped)' >&2; exit $(if $(CI),1,0); fi

# Which features a dependency has depends on the packages that one run of cargo chooses; with another choice cargo compiles
# it, and all that stands on it, a second time. So what is linted and tested is always the whole workspace. The release
# binary alone is made of the host's own packages, so that no guest adds to it.
# Naming a test makes cargo include the features of dev-dependencies. This test does not depend on the host, which needs the plugins first.
CARGO_DEV := cargo build --profile test --workspace --test toolchain
CARGO_HOST := cargo build -p kubectl-chain -p chain-plugin-toolchain
# Messages of panics name source files: not by this machine's folders, so that others build the same bytes. As in packaging/dist.
NO_PATHS := --config "build.rustflags=['--remap-path-prefix=$(or $(CARGO_HOME),$(HOME)/.cargo)=cargo', '--remap-path-prefix=$(abspath $(TARGET))=target']"
CARGO_RELEASE := $(CARGO_HOST) --release $(NO_PATHS)
# Tests run a build that can be stopped at each write: crates/host/process/src/crash.rs.
CRASHING := --features kubectl-chain/crash-points
# The SDK, and what it is made of: the only crates that may be published.
PUBLISHED := -p plugin-yaml -p plugin-ethereum -p chain-plugin-sdk

# $(call embed,PROFILE,FLAGS): builds the plugins; the build script of the host embeds what is in that folder.
define embed
	@$(TARGET)/$(1)/chain-plugin $(2) $(BUILTINS) $(PLUGINS)
endef

## help                List these targets
.PHONY: help
help:
	@echo 'Usage: make TARGET'
	@sed -n 's/^## /  /p' $(firstword $(MAKEFILE_LIST))

## demo                Create a chain on a local control plane; CLUSTER=current uses your cluster
.PHONY: demo
demo: $(if $(filter current,$(CLUSTER)),setup-quietly,setup-go)
	@CLUSTER=$(CLUSTER) tests/demo/run

## test                Run the tests on a local control plane, which is built on first use
# Most cluster tests wait for the control plane, so more tests run at once than there are cores.
.PHONY: test
test: export RUST_TEST_THREADS ?= $(shell echo $$(( $$(getconf _NPROCESSORS_ONLN) + 2 )))
test: setup-go plugins
ifndef CHAIN_TEST_KUBECONFIG
	@tests/controlplane/build >/dev/null
endif
	@status=0; \
	run() { echo "$$*"; "$$@" 2>&1 | tee -a $(TARGET)/test.log || status=1; }; \
	: > $(TARGET)/test.log; \
	run cargo test --workspace $(CRASHING) --no-fail-fast; \
	[[ ! -e sample-plugins/Cargo.toml ]] || \
		run cargo test --manifest-path sample-plugins/Cargo.toml --target-dir $(TARGET)/sample-plugins/target \
			--workspace --no-fail-fast; \
	! command -v go >/dev/null || run env CGO_ENABLED=0 go -C tests/bench/tools test .; \
	sed -n '/^---- .* stdout ----$$/,/^failures:$$/p' $(TARGET)/test.log; \
	awk '/^test result:/ { programs++; passed += $$4; failed += $$6; ignored += $$8 } \
		END { printf "make test: %d passed, %d failed, %d ignored, in %d programs\n", \
			passed, failed, ignored, programs }' $(TARGET)/test.log; \
	exit $$status

## test-all            Run the tests with every crash point instead of a sample, and with more generated scenarios
.PHONY: test-all
test-all:
	@CHAIN_TEST_SAMPLE=all CHAIN_TEST_SEEDS=0-26 CHAIN_TEST_STEPS=20 $(MAKE) --no-print-directory test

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
	cargo test --workspace $(CRASHING) --test offline -- --ignored the_plugin_in_javascript_works

## lint                Check formatting, and run cargo-deny, clippy, go vet, oxlint, ruff, ty and shellcheck; warnings are errors
# In the workspace, the plugins enable SDK features that the release binary lacks, so the SDK is also checked alone.
# filter.js predates oxlint, and any edit of it restarts the nodes of existing chains.
.PHONY: lint
lint: setup-quietly
	cargo fmt --all --check
	rustfmt --edition 2024 --check testing/fuzz/libfuzzer/*/*.rs
	@if [[ ! -x "$(TOOLS)/bin/oxlint" ]] && conda=$$(command -v micromamba || command -v conda); then \
		rm -rf "$(TOOLS)"; "$$conda" create -y -q -p "$(TOOLS)" --override-channels -c conda-forge \
			cargo-deny=$(DENY_VERSION) oxlint ruff shellcheck ty; fi
	@command -v cargo-deny >/dev/null || cargo install --locked --debug --root "$(TOOLS)" cargo-deny@$(DENY_VERSION)
	cargo deny --locked check licenses bans sources
	cargo clippy --workspace $(CRASHING) --all-targets -- -D warnings
	cargo clippy -p chain-plugin-sdk --no-default-features -- -D warnings
	@if [[ -e sample-plugins/Cargo.toml ]]; then \
		set -x; cargo fmt --manifest-path sample-plugins/Cargo.toml --all --check; fi
	$(call if_installed,gofmt,files=$$(gofmt -l tests packaging) && [[ -z $$files ]])
	$(call if_installed,go,make --no-print-directory vet GO_MODULES='tests/bench/tools tests/real')
	$(call if_installed,oxlint,oxlint --deny-warnings --ignore-pattern filter.js crates plugins sample-plugins src tests/real)
	@for script in $(SCRIPTS); do bash -n "$$script"; done
	$(call if_installed,ruff,ruff check --no-cache packaging)
	$(call if_installed,ty,ty check --python-version 3.10 --error-on-warning packaging/image.py packaging/notices.py)
	$(call if_installed,shellcheck,shellcheck --severity=warning $(SCRIPTS) \
		$$(find crates plugins tests/real/contracts -name "*.sh" -not -path "*/node_modules/*"))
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
	@CHAIN_BUILTINS=$(abspath $(BUILTINS)) $(CARGO_RELEASE) --bin kubectl-chain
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

## test-install        Test `cargo install` from the Git repository
.PHONY: test-install
test-install: setup-quietly
	@packaging/test-install

## test-publish        Test publishing the SDK (dry run), and build its documentation
.PHONY: test-publish
test-publish: setup-quietly
	cargo publish --dry-run --allow-dirty --all-features --target-dir $(TARGET)/publish $(PUBLISHED)
	RUSTDOCFLAGS='-D warnings' cargo doc --no-deps --all-features $(PUBLISHED)

## test-registry       Test pushing and installing a plugin with a real OCI registry and oras
# With the program of the tests: after `make test` nothing is compiled again.
.PHONY: test-registry
test-registry: plugins
	@$(CARGO_DEV) $(CRASHING) --bin kubectl-chain
	@packaging/test-registry $(TARGET)/debug/kubectl-chain

## test-signatures     Test signatures from the real cosign and minisign; set COSIGN="PATH..." for several versions
.PHONY: test-signatures
test-signatures: plugins
	@$(CARGO_DEV) $(CRASHING) --bin kubectl-chain
	@packaging/test-signatures $(TARGET)/debug/kubectl-chain $(BUILTINS)/goleveldb.wasm $(COSIGN)

## test-age            Test backups with the real age, and the passphrase prompt (requires script)
.PHONY: test-age
test-age: plugins
	cargo test --workspace $(CRASHING) --tests -- --ignored backup::age::interop the_prompt_hides_the_passphrase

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
bench: setup-go build
ifdef CHAIN_TEST_KUBECONFIG
	npm ci --prefix tests/real/gateway --ignore-scripts --no-audit --no-fund
endif
	@tests/bench/run

## profile             Profile the release binary (requires perf); set the command with ARGS="create ..."
.PHONY: profile
profile: ARGS ?= create profile --nodes 1000 --dry-run=client -o yaml
profile: plugins-release
	@command -v perf >/dev/null || { echo 'perf is not installed; on Debian, install linux-perf'; exit 1; }
	@CHAIN_BUILTINS=$(abspath $(BUILTINS)) cargo rustc --release $(NO_PATHS) --bin kubectl-chain -- -C strip=none
	perf record --quiet --freq 10000 --output $(TARGET)/perf.data $(TARGET)/release/kubectl-chain $(ARGS) >/dev/null
	@perf report --stdio --quiet --input $(TARGET)/perf.data --sort dso --percent-limit 1
	@perf report --stdio --quiet --input $(TARGET)/perf.data --sort symbol --percent-limit 0.5

## plugins             Build only the plugins, which `cargo build` and `cargo test` embed
.PHONY: plugins
plugins: setup-quietly
	@$(CARGO_DEV) --bin chain-plugin
	$(call embed,debug)

.PHONY: plugins-release
plugins-release: setup-quietly
	@$(CARGO_RELEASE) --bin chain-plugin
	$(call embed,release)

# The program of the demo, with the plugins that it names in PLUGINS.
.PHONY: build-demo
build-demo: BUILTINS := $(TARGET)/demo/builtins
build-demo: setup-quietly
	@$(CARGO_HOST) --profile demo --bin chain-plugin
	$(call embed,demo,--profile demo-plugins)
	@CHAIN_BUILTINS=$(abspath $(BUILTINS)) $(CARGO_HOST) --profile demo --bin kubectl-chain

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
