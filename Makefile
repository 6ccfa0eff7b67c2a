# The commands of the project. `make demo` and `make test` are all a newcomer needs;
# both first install what is missing (packaging/setup.sh says what and why).

SHELL := /bin/bash
.DEFAULT_GOAL := build
.PHONY: build install demo package test test-long sim sim-bugs decisions chaos soak upgrade bench bench-audio bench-history show
.PHONY: lint standalone doc licenses check screenshots fixtures golden fuzz fuzz-api test-build test-install

# Release builds link RocksDB from source, statically; debug builds may use the prebuilt library.
RUN := packaging/setup.sh run
DEV := packaging/setup.sh dev
# Huge pages spare rustc page faults. Only for compiling: the daemon's jemalloc reads this variable too.
HUGE_PAGES := MALLOC_CONF=thp:always,metadata_thp:always
OUT := $(or $(CARGO_TARGET_DIR),target)
# With TUNED=1 the optimised programs are those of the package (packaging/build/tune.sh): they need less
# processor time, and take more than twice as long to build.
package: TUNED ?= 1
RELEASE = $(abspath $(OUT)/$(if $(TUNED),tuned/)release)
BUILD = packaging/setup.sh build && $(if $(TUNED),packaging/build/tune.sh "$(OUT)/tuned",$(HUGE_PAGES) $(RUN) cargo build --locked --release -p strowger-node -p strowger)
# With --workspace, cargo resolves the same features as for the tests, so nothing is compiled twice.
BUILD_DEBUG := $(HUGE_PAGES) $(DEV) cargo build --locked --workspace --bin strowgerd --bin strowger
TESTS := packaging/dev/run_tests.py --locked
DEMO_DIR ?= $(or $(XDG_STATE_HOME),$(HOME)/.local/state)/strowger/demo

# The daemon and the command line, optimised.
build:
	@[ -n "$(TUNED)" ] || [ -e "$(RELEASE)/strowgerd" ] || \
	    echo "compiling the programs for the first time (an hour or more on two cores)" >&2
	$(BUILD)

# Installs both programs into PREFIX/bin, which defaults to /usr/local for root and to ~/.local otherwise.
PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)
install: build
	install -D -t "$(DESTDIR)$(PREFIX)/bin" "$(RELEASE)/strowgerd" "$(RELEASE)/strowger"

# Three nodes on this machine, phones that call each other, and the console, from a debug build.
demo:
	@packaging/setup.sh demo
	@[ -e "$(OUT)/debug/strowgerd" ] || \
	    echo "compiling the programs for the first time (about 11 minutes on two cores)" >&2
	$(BUILD_DEBUG)
	$(OUT)/debug/strowgerd demo --dir "$(DEMO_DIR)" $(DEMO_ARGS)

# A Debian package, and a tarball with the same files, in target/package. `make package TUNED=` is quicker.
package: build
	@packaging/setup.sh package
	packaging/build/package.sh "$(RELEASE)" "$(OUT)/package"

# Every test of every crate. ONLY=WORD runs the tests with that word in their name, and SUITE=NAME
# builds only that integration test binary. THREADS counts the slots of .config/nextest.toml; it stops growing at
# eight cores to bound the clusters' memory.
THREADS ?= $(shell echo $$((6 * ($$(nproc) < 8 ? $$(nproc) : 8))))
# Property tests use a fixed seed here; set another to explore.
test: export PROPTEST_RNG_SEED ?= 1
test:
	@packaging/setup.sh test
	$(if $(filter exchange,$(SUITE)),$(BUILD_DEBUG))
	$(DEV) $(TESTS) --workspace $(if $(SUITE),--test $(SUITE),--tests) \
	    --test-threads $(THREADS) $(ONLY)

# Compiles what `make test` runs.
test-build:
	@packaging/setup.sh test
	$(HUGE_PAGES) $(DEV) cargo test --locked --workspace --tests --no-run

# The slow tests, in parts of under 30 minutes. PART names some of them, and ONLY=WORD selects tests by
# module or name. A test joins a part through the reason of its #[ignore] attribute.
PARTS := crates scenarios failover providers browser interop core sim load
OF_PART = --ignored-by 'make test-long PART=$*' --only '$(ONLY)'
test-long:
	$(if $(filter-out $(PARTS),$(PART)),$(error unknown PART "$(PART)": use $(PARTS)))
	@packaging/setup.sh test
	@packaging/dev/test-long.sh '$(ONLY)' $(or $(PART),$(PARTS))

test-long-crates test-long-scenarios test-long-failover test-long-providers test-long-browser test-long-interop: test-long-%:
	$(DEV) $(TESTS) --workspace --tests --test-threads $(THREADS) $(OF_PART)

test-long-core test-long-sim: test-long-%:
	$(RUN) $(TESTS) --release --workspace --test $(subst core,centre,$*) \
	    --test-threads $(THREADS) $(OF_PART)

# Unoptimised, the test phones would need more CPU than the cluster.
test-long-load: export STROWGER_LATENCY = 1
test-long-load: test-long-%:
	$(BUILD)
	$(if $(ONLY),,NEXTEST_PROFILE=latency STROWGER_BIN_DIR="$(RELEASE)" \
	    $(DEV) $(TESTS) --workspace --tests --no-capture)
	STROWGER_BIN_DIR="$(RELEASE)" $(RUN) $(TESTS) --release --workspace --test exchange --no-capture $(OF_PART)

# Installs HEAD with `cargo install --git`, deletes the sources and places a call. It compiles everything, even RocksDB.
test-install:
	@packaging/setup.sh test
	$(DEV) $(TESTS) --workspace --test exchange --no-capture --ignored-by 'make test-install'

# Coverage-guided fuzzing of our parsers, for FUZZ_S seconds each. ONLY names directories of tests/fuzz/corpus.
FUZZ_S ?= 300
fuzz:
	@packaging/setup.sh debug
	$(DEV) packaging/dev/fuzz.sh "$(OUT)/fuzz" $(FUZZ_S) $(ONLY)

# Fuzzes every REST operation with schemathesis, and fails on a 5xx response.
fuzz-api:
	@packaging/setup.sh test
	$(BUILD_DEBUG)
	$(DEV) $(TESTS) --workspace --test exchange --no-capture --ignored-by 'make fuzz-api'

# The exchange under simulated faults: SEEDS of them, or one SEED with the end of its trace.
# HOURS makes it a long run with a kill every five minutes, and CUSTOMERS=1 an hour with campaigns,
# cases and a kill every minute. CHANNELS=1 adds conversations, pacing and erasures to every seed.
SEEDS ?= 1000
sim:
	@packaging/setup.sh build
	$(RUN) cargo run --locked --release -p strowger-sim -- --seeds $(SEEDS) \
	    $(if $(SEED),--seed $(SEED)) $(if $(HOURS),--hours $(HOURS)) \
	    $(if $(CUSTOMERS),--customers) $(if $(CHANNELS),--channels)

# Known bugs, put back into a copy of the sources, are found by the simulator.
sim-bugs:
	@packaging/setup.sh test
	$(RUN) $(TESTS) --release -p strowger-sim --test sim --no-capture --ignored-by 'make sim-bugs'

# What the core of commit FROM decided on the log of its tests and on those of SEEDS simulated
# runs, held against what today's core decides on the same commands.
decisions:
ifndef FROM
	@echo "make decisions FROM=COMMIT: name the commit whose decisions are the right ones" >&2
	@exit 2
else
	@packaging/setup.sh build
	record=$$(packaging/dev/decisions-of.sh "$(FROM)" "$(OUT)" $(SEEDS)) && \
	$(RUN) cargo run --locked --release -p strowger-sim -- --compare "$$record"
endif

# Faults of every class, drawn from a seed, under live calls, queued callers and clients: FAULTS
# of them against three nodes and a quarter as many against five. Two of three are cut links,
# pauses and vanished machines. SEED=N draws the same again.
FAULTS ?= 200
chaos:
	@packaging/setup.sh test
	$(BUILD)
	$(if $(SEED),SEED=$(SEED)) FAULTS=$(FAULTS) STROWGER_BIN_DIR="$(RELEASE)" \
	    $(DEV) $(TESTS) --workspace --test exchange --no-capture --ignored-by 'make chaos'

# Every channel, a campaign and continuous backup for MINUTES, with a node kill each minute. Checks for lost
# and duplicated contacts, restores the backup, and from MINUTES=30 checks the surviving node for leaks.
MINUTES ?= 60
soak:
	@packaging/setup.sh test
	$(BUILD)
	MINUTES=$(MINUTES) STROWGER_BIN_DIR="$(RELEASE)" \
	    $(DEV) $(TESTS) --workspace --test exchange --no-capture --ignored-by 'make soak'

# Three nodes with the programs of commit FROM, upgraded to these one after the other under 200
# calls, waiting callers and agents at work; counts what was lost. FROM is any commit since
# feature level 1 was frozen.
upgrade:
ifndef FROM
	@echo "make upgrade FROM=COMMIT: name the commit whose programs run before the upgrade" >&2
	@exit 2
else
	@packaging/setup.sh test
	@packaging/setup.sh build
	from=$$(packaging/dev/programs-of.sh "$(FROM)" "$(OUT)") && \
	$(BUILD) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" \
	    $(RUN) $(TESTS) --release --workspace --test exchange --no-capture --ignored-by 'make upgrade'
endif

# Measures the sections that this commit still lacks, or those in ONLY. Once all are stored, it writes the benchmarks page,
# the README's figures and the capacity table. FROM is the baseline. See docs/internals/benchmarking.md.
bench: FROM ?= e448b38f
bench:
	@packaging/setup.sh bench
	@$(if $(filter audio,$(or $(ONLY),audio)),packaging/setup.sh pesq >/dev/null)
	from=$(if $(FROM),$$(packaging/dev/programs-of.sh "$(FROM)" "$(OUT)")) && \
	(export STROWGER_COMMIT=$$(packaging/dev/bench-commit.sh) && $(BUILD)) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" \
	    $(RUN) cargo bench --locked --workspace --bench figures \
	    $(if $(ONLY),-- $(ONLY))

# Search, GDPR requests and reports on two synthetic stores, and call setup meanwhile; fails if a ratio misses its
# target. FROM=COMMIT or FROM_DIR adds a baseline. For the other variables, see docs/reference/history-benchmark.md.
bench-history:
	@packaging/setup.sh bench
	@packaging/setup.sh imap
	from=$(if $(FROM),$$(packaging/dev/programs-of.sh "$(FROM)" "$(OUT)"),"$(abspath $(FROM_DIR))") && $(BUILD) && \
	STROWGER_FROM_DIR="$$from" STROWGER_BIN_DIR="$(RELEASE)" STORES="$(abspath $(or $(STORES),$(OUT)/history))" \
	    $(RUN) cargo bench --locked --workspace --bench history

# PESQ scores of recordings, transcoding and conferences on impaired networks; fails if one misses its
# target. FROM=COMMIT adds that commit's scores in parentheses.
bench-audio:
	@packaging/setup.sh build
	packaging/dev/bench-audio.sh $(FROM)

# Formatting and lints of Rust; linters and type checkers of the other languages.
lint:
	@packaging/setup.sh debug
	$(DEV) cargo fmt --all --check
	$(HUGE_PAGES) $(DEV) cargo clippy --locked --workspace --all-targets -- -D warnings
	packaging/dev/lint/scripts.sh

# Each installable package compiles by itself, as for `cargo install`. A workspace build unifies
# features, which hides a missing one.
standalone:
	@packaging/setup.sh debug
	$(DEV) cargo check --locked -p strowger
	$(DEV) cargo check --locked -p strowger-node

# The API documentation of the crates has no broken link, and its examples pass.
doc:
	@packaging/setup.sh debug
	RUSTDOCFLAGS="-D warnings" $(DEV) cargo doc --locked --workspace --no-deps --keep-going --quiet
	$(DEV) cargo test --locked --workspace --doc --quiet

# Every dependency has a licence that packaging/dev/deny.toml allows.
licenses:
	@packaging/setup.sh licenses
	$(DEV) cargo deny --locked check --config packaging/dev/deny.toml licenses

# Everything a change must pass. Never edits a file.
check: lint standalone doc licenses test

# Retakes the pictures in docs/images from a running demo.
screenshots:
	@packaging/setup.sh debug
	@packaging/setup.sh apt chromium tmux python3-pil python3-pyte fonts-dejavu-core fonts-wqy-microhei
	$(BUILD_DEBUG)
	packaging/dev/screenshots.py "$(OUT)/debug" docs/images

# Records the data and the interface of the released commit FROM in tests/fixtures/FORMAT, where
# FORMAT is level-N.
fixtures:
	@[ -n "$(FROM)" ] && [ -n "$(FORMAT)" ] || \
	    { echo "usage: make fixtures FROM=COMMIT FORMAT=level-N" >&2; exit 2; }
	@packaging/setup.sh test
	@packaging/setup.sh build
	from=$$(packaging/dev/programs-of.sh "$(FROM)" "$(OUT)") && \
	FORMAT="$(FORMAT)" STROWGER_BIN_DIR="$$from" \
	    $(DEV) $(TESTS) --workspace --test exchange --no-capture --ignored-by 'make fixtures'

# Records the golden log of the open feature level from the core's tests, before the level is sealed.
golden: export STROWGER_CAPTURE_LOGS = $(abspath $(OUT))/captured-logs
golden:
	@packaging/setup.sh test
	rm -rf "$$STROWGER_CAPTURE_LOGS" && mkdir -p "$$STROWGER_CAPTURE_LOGS"
	$(DEV) $(TESTS) --workspace --test centre --test-threads $(THREADS)
	$(DEV) $(TESTS) --workspace --test centre --ignored-by 'make golden'

# `make show` lists the demonstrations; `make show D=NAME` runs one and prints what it saw.
show:
ifndef D
	@awk -F'|' '!/^#/ && NF >= 4 { printf "  %-18s %s\n", $$1, $$4 }' tests/demonstrations
	@echo "Run one with: make show D=NAME"
else
	@line=$$(awk -F'|' -v d="$(D)" '!/^#/ && $$1 == d { print; exit }' tests/demonstrations); \
	[ -n "$$line" ] || { echo "no demonstration named $(D); make show lists them" >&2; exit 3; }; \
	IFS='|' read -r name target filter text <<<"$$line"; \
	if [ "$$target" = make ]; then exec $(MAKE) --no-print-directory "$$filter"; fi; \
	if [ "$$target" = lib ]; then program=--lib; else program=--test=$$target; fi; \
	packaging/setup.sh test && \
	(export CARGO_TERM_QUIET=true; $(BUILD)) && \
	echo "$$name: $$text" && \
	STROWGER_BIN_DIR="$(RELEASE)" $(DEV) cargo test --locked --quiet --workspace \
	    "$$program" -- --exact "$$filter" --include-ignored --nocapture --test-threads=1
endif
