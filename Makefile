# `make help` lists the targets. Each first installs what it lacks, through packaging/setup.sh.

SHELL := /bin/bash
.DEFAULT_GOAL := build
.PHONY: help demo show build install package test test-long lint check sim decisions upgrade chaos bench book record

# Release builds link RocksDB from source, statically; debug builds may use the prebuilt library.
RUN := packaging/setup.sh run
DEV := packaging/setup.sh dev
# Huge pages spare rustc page faults. Only for compiling: the daemon's jemalloc reads this variable too.
HUGE_PAGES := MALLOC_CONF=thp:always,metadata_thp:always
OUT := $(or $(CARGO_TARGET_DIR),target)
# TUNED=1 builds with profile-guided optimisation, as for the package. That takes longer.
package: TUNED ?= 1
RELEASE = $(abspath $(OUT)/$(if $(TUNED),tuned/)release)
BUILD = packaging/setup.sh build && $(if $(TUNED),packaging/build/tune.sh "$(OUT)/tuned",$(HUGE_PAGES) $(RUN) cargo build --locked --release -p strowger-node -p strowger)
# With --workspace, cargo resolves the same features as for the tests, so nothing is compiled twice.
BUILD_DEBUG := $(HUGE_PAGES) $(DEV) cargo build --locked --workspace --bin strowgerd --bin strowger
# Prints the directory with the release binaries of commit FROM.
BUILD_FROM = packaging/dev/programs-of.sh "$(FROM)" "$(OUT)"
TESTS := packaging/dev/run_tests.py --locked
# Runs end-to-end tests one at a time, and shows their output.
E2E := $(TESTS) --workspace --test e2e --no-capture
# The slots of .config/nextest.toml. They stop growing at eight cores, to bound the clusters' memory.
THREADS ?= $(shell echo $$((6 * ($$(nproc) < 8 ? $$(nproc) : 8))))

# $(call require,VARIABLE,USAGE) and $(call choose,VARIABLE,VALUES) stop with a usage message.
require = $(if $($1),,$(error usage: $2))
choose = $(if $(filter-out $2,$($1)),$(error unknown $1 "$($1)": use $2))

help:
	@awk -F':.* ## ' '/^[a-z-]+:.* ## / { printf "  make %-10s %s\n", $$1, $$2 }' Makefile

DEMO_DIR ?= $(or $(XDG_STATE_HOME),$(HOME)/.local/state)/strowger/demo
demo: ## Run three local nodes with live calls and the console
	@packaging/setup.sh demo
	@[ -e "$(OUT)/debug/strowgerd" ] || \
	    echo "compiling the programs for the first time (about 10 minutes on two cores)" >&2
	$(BUILD_DEBUG)
	$(OUT)/debug/strowgerd demo --dir "$(DEMO_DIR)" $(DEMO_ARGS)

show: TEST = $(shell awk -F'|' -v name='$(D)' '$$1 == name { print $$2 }' tests/demonstrations)
show: ## List the demonstrations, or run one: D=NAME
ifndef D
	@awk -F'|' '!/^#/ { printf "  %-14s %s\n", $$1, $$3 }' tests/demonstrations
	@echo "Run one with: make show D=NAME"
else
	$(if $(TEST),,$(error no demonstration named "$(D)"; `make show` lists them))
	@packaging/setup.sh test
	$(BUILD_DEBUG)
	$(DEV) $(E2E) --run-ignored all -E 'test(=$(TEST))'
endif

build: ## Build optimised binaries in target/release
	@[ -n "$(TUNED)" ] || [ -e "$(RELEASE)/strowgerd" ] || \
	    echo "compiling the programs for the first time (about 30 minutes on two cores, with RocksDB)" >&2
	$(BUILD)

PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)
install: build ## Build them and copy them to PREFIX/bin, with the manual
	install -D -t "$(DESTDIR)$(PREFIX)/bin" "$(RELEASE)/strowgerd" "$(RELEASE)/strowger"
	STROWGER_BOOK="$(wildcard $(abspath $(OUT))/book)" packaging/build/manual.sh "$(DESTDIR)$(PREFIX)/share/doc/strowger"

package: build book ## Build the Debian package and tarball in target/package; TUNED= skips PGO
	@packaging/setup.sh package
	STROWGER_BOOK="$(abspath $(OUT))/book" packaging/build/package.sh "$(RELEASE)" "$(OUT)/package"

# Property tests use a fixed seed here; set another to explore.
test: export PROPTEST_RNG_SEED ?= 1
test: SELECTED = --workspace $(if $(SUITE),--test $(SUITE),--tests)
test: ## Run the tests: [SUITE=NAME] [ONLY=WORD], or only compile them: NO_RUN=1
	@packaging/setup.sh test
	$(if $(filter e2e,$(SUITE)),$(BUILD_DEBUG))
ifdef NO_RUN
	$(HUGE_PAGES) $(DEV) cargo test --locked $(SELECTED) --no-run
else
	$(DEV) $(TESTS) $(SELECTED) --test-threads $(THREADS) $(ONLY)
endif

# A test joins a part through the reason of its #[ignore] attribute. docs/internals/testing.md describes the parts.
PARTS := crates scenarios failover providers browser interop core sim load
PARTS_ON_REQUEST := soak size install sim-bugs fuzz fuzz-api
OF_PART = --ignored-by 'make test-long PART=$*' --only '$(ONLY)'
test-long: ## Run the slow tests: [PART=NAME] [ONLY=WORD]
	$(call choose,PART,$(PARTS) $(PARTS_ON_REQUEST))
	@packaging/setup.sh test
	@packaging/dev/test-long.sh '$(ONLY)' $(or $(PART),$(PARTS))

test-long-crates test-long-scenarios test-long-failover test-long-providers test-long-browser test-long-interop: test-long-%:
	$(DEV) $(TESTS) --workspace --tests --test-threads $(THREADS) $(OF_PART)

test-long-core test-long-sim: test-long-%:
	@packaging/setup.sh build
	$(RUN) $(TESTS) --release --workspace --test $(subst core,state_machine,$*) --test-threads $(THREADS) $(OF_PART)

# Unoptimised, the test phones would need more CPU than the cluster.
test-long-load: export STROWGER_LATENCY = 1
test-long-load: test-long-%:
	$(BUILD)
	$(if $(ONLY),,NEXTEST_PROFILE=latency STROWGER_BIN_DIR="$(RELEASE)" \
	    $(DEV) $(TESTS) --workspace --tests --no-capture)
	STROWGER_BIN_DIR="$(RELEASE)" $(RUN) $(E2E) --release $(OF_PART)

test-long-soak: export MINUTES ?= 60
test-long-soak test-long-size: test-long-%:
	$(BUILD)
	STROWGER_BIN_DIR="$(RELEASE)" $(DEV) $(E2E) $(OF_PART)

test-long-install test-long-fuzz-api: test-long-%:
	$(BUILD_DEBUG)
	$(DEV) $(E2E) $(OF_PART)

# The test builds its own optimised simulator for each planted bug.
test-long-sim-bugs: test-long-%:
	$(DEV) $(TESTS) --workspace --tests --no-capture $(OF_PART)

FUZZ_S ?= 300
test-long-fuzz:
	$(DEV) packaging/dev/fuzz.sh "$(OUT)/fuzz" $(FUZZ_S) $(ONLY)

lint: ## Check formatting, lints and types in every language
	@packaging/setup.sh debug
	$(DEV) cargo fmt --all --check
	$(HUGE_PAGES) $(DEV) cargo clippy --locked --workspace --all-targets -- -D warnings
	packaging/dev/lint/scripts.sh

CHECKS := standalone doc licenses
check: $(if $(PART),,lint test) ## Run lint, test and the other checks, or one: PART=standalone|doc|licenses|release
	$(call choose,PART,$(CHECKS) release)
	@$(MAKE) --no-print-directory $(addprefix check-,$(or $(PART),$(CHECKS)))

# A workspace build unifies features, which hides one that `cargo install` would lack.
check-standalone:
	@packaging/setup.sh debug
	$(DEV) cargo check --locked -p strowger
	$(DEV) cargo check --locked -p strowger-node

check-doc:
	@packaging/setup.sh debug
	RUSTDOCFLAGS="-D warnings" $(DEV) cargo doc --locked --workspace --no-deps --keep-going --quiet
	$(DEV) cargo test --locked --workspace --doc --quiet

check-licenses:
	@packaging/setup.sh licenses
	$(DEV) cargo deny --locked check --config packaging/dev/deny.toml licenses

check-release:
	@packaging/dev/release_checks.py $(ONLY)

SEEDS ?= 1000
sim: ## Run the fault simulator: [SEEDS=N] [SEED=N] [HOURS=N] [CUSTOMERS=1] [CHANNELS=1]
	@packaging/setup.sh build
	$(RUN) cargo run --locked --release -p strowger-sim -- --seeds $(SEEDS) \
	    $(if $(SEED),--seed $(SEED)) $(if $(HOURS),--hours $(HOURS)) \
	    $(if $(CUSTOMERS),--customers) $(if $(CHANNELS),--channels)

decisions: ## Compare the state machine's decisions with those of FROM=COMMIT
	$(call require,FROM,make decisions FROM=COMMIT)
	@packaging/setup.sh build
	record=$$(packaging/dev/decisions-of.sh "$(FROM)" "$(OUT)" $(SEEDS)) && \
	$(RUN) cargo run --locked --release -p strowger-sim -- --compare "$$record"

upgrade: ## Upgrade a cluster of FROM=COMMIT node by node, under 200 calls
	$(call require,FROM,make upgrade FROM=COMMIT)
	@packaging/setup.sh test
	@packaging/setup.sh build
	from=$$($(BUILD_FROM)) && $(BUILD) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" $(RUN) $(E2E) --release --ignored-by 'make upgrade'

FAULTS ?= 200
chaos: ## Inject seeded faults into live clusters, and count the losses: [FAULTS=N] [SEED=N]
	@packaging/setup.sh test
	$(BUILD)
	$(if $(SEED),SEED=$(SEED)) FAULTS=$(FAULTS) STROWGER_BIN_DIR="$(RELEASE)" $(DEV) $(E2E) --ignored-by 'make chaos'

bench: ## Measure and publish the README's figures, or others: [ONLY=SECTION] [FROM=COMMIT] [SUITE=history|audio]
	$(call choose,SUITE,figures history audio)
	@$(MAKE) --no-print-directory bench-$(or $(SUITE),figures)

bench-figures:
	@packaging/setup.sh bench
	@$(if $(filter audio,$(ONLY)),packaging/setup.sh pesq >/dev/null)
	from=$(if $(FROM),$$($(BUILD_FROM))) && \
	(export STROWGER_COMMIT=$$(packaging/dev/bench-commit.sh) && $(BUILD)) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" \
	    $(RUN) cargo bench --locked --workspace --bench figures $(if $(ONLY),-- $(ONLY))

bench-history:
	@packaging/setup.sh bench
	@packaging/setup.sh imap
	from=$(if $(FROM),$$($(BUILD_FROM)),"$(abspath $(FROM_DIR))") && $(BUILD) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" STORES="$(abspath $(or $(STORES),$(OUT)/history))" \
	    $(RUN) cargo bench --locked --workspace --bench history

bench-audio:
	@packaging/setup.sh build
	packaging/dev/bench-audio.sh $(FROM)

book: ## Build the searchable manual in target/book, which nodes serve at /docs
	@packaging/setup.sh book
	$(RUN) mdbook build docs --dest-dir "$(abspath $(OUT))/book"

record: ## Regenerate checked-in files: WHAT=docs|golden|fixtures|screenshots
	$(call require,WHAT,make record WHAT=docs|golden|fixtures|screenshots)
	$(call choose,WHAT,docs golden fixtures screenshots)
	@$(MAKE) --no-print-directory record-$(WHAT)

record-docs:
	@packaging/setup.sh test
	STROWGER_RECORD=1 $(DEV) $(TESTS) --workspace --tests -E 'test(/(page_is|pages_are)_up_to_date$$/)'

record-golden: export STROWGER_CAPTURE_LOGS = $(abspath $(OUT))/captured-logs
record-golden:
	@packaging/setup.sh test
	rm -rf "$$STROWGER_CAPTURE_LOGS" && mkdir -p "$$STROWGER_CAPTURE_LOGS"
	$(DEV) $(TESTS) --workspace --test state_machine --test-threads $(THREADS)
	$(DEV) $(TESTS) --workspace --test state_machine --ignored-by 'make record WHAT=golden'

record-fixtures:
	$(foreach name,FROM FORMAT,$(call require,$(name),make record WHAT=fixtures FROM=COMMIT FORMAT=level-N))
	@packaging/setup.sh test
	@packaging/setup.sh build
	from=$$($(BUILD_FROM)) && \
	FORMAT="$(FORMAT)" STROWGER_BIN_DIR="$$from" $(DEV) $(E2E) --ignored-by 'make record WHAT=fixtures'

record-screenshots:
	@packaging/setup.sh debug
	@packaging/setup.sh apt chromium tmux python3-pil python3-pyte fonts-dejavu-core fonts-wqy-microhei
	$(BUILD_DEBUG)
	packaging/dev/screenshots.py "$(OUT)/debug" docs/images
