# Builds, tests and benchmarks lockrun. `make help` lists the targets.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build

GO      ?= go
PREFIX  ?= /usr/local

# Where make build writes lockrun.
OUT ?= lockrun
# An overlay file (see go help build), with which tests build variants of lockrun.
OVERLAY ?=

# urfave_cli_no_docs omits a documentation generator that slows every start. netgo and osusergo
# avoid libc's host and user lookups, so that the binary can be linked statically. They are not used
# on macOS, where only the system's resolver knows a VPN's name servers.
TAGS := urfave_cli_no_docs,sqlite_omit_load_extension
ifeq ($(filter darwin Darwin,$(or $(GOOS),$(shell uname -s))),)
TAGS := $(TAGS),netgo,osusergo
endif
# -trimpath also lets different clones share the build cache.
RELEASE_FLAGS := -trimpath -tags=$(TAGS)
# A packager can override the version: make VERSION=1.0.0-2
LDFLAGS := -s -w $(if $(VERSION),-X main.version=$(VERSION))

# Prefer musl, which supports static linking and starts faster than glibc. BUILD_CC is evaluated at
# each use, because make ci-needs may install musl.
ifeq ($(origin CC),default)
BUILD_CC = $(firstword $(shell command -v musl-gcc || command -v cc || command -v gcc))
else
BUILD_CC := $(CC)
endif

# Link statically if the linker supports it; a build without cgo is always static. Set the stack
# size, because musl's default of 128 KB per thread is too small for SQLite.
CAN_STATIC := $(shell d=$$(mktemp -d) && echo 'int main(void){return 0;}' >$$d/a.c && \
	$(or $(BUILD_CC),false) -static -o $$d/a $$d/a.c 2>/dev/null && echo yes; rm -rf "$$d")
ifeq ($(CAN_STATIC),yes)
ifneq ($(CGO_ENABLED),0)
STATIC := -linkmode external -extldflags "-static -Wl,-z,stack-size=1048576"
endif
endif

# Extra flags for go test: make test TESTFLAGS=-v
TESTFLAGS ?=
# Packages that make test leaves out, as regular expressions: make test LEAVE_OUT='backends/kafka'
LEAVE_OUT ?=
# Extra flags for fault injection: make torture TORTUREFLAGS='-on redis -seed 7'
TORTUREFLAGS ?=
# Extra flags for platform tests: make platforms PLATFORMSFLAGS='-on kubernetes -run killed'
PLATFORMSFLAGS ?=
# Extra flags for the benchmarks: make bench BENCHFLAGS='-only goals -match handover'
BENCHFLAGS ?=
# Extra flags for the simulator: make simulate SIMFLAGS='-first 10000 -test.v'
SIMFLAGS ?=
# Without this flag, make dist publishes a release. Only .github/workflows/release.yml clears it.
DISTFLAGS := --snapshot
STATICCHECK := $(GO) tool -modfile=tools/go.mod staticcheck

# Reset the signals that tests send, because a shell's & and nohup set them to be ignored.
# CANARY=true requires root.
# Go's default timeout of 10 minutes is too short when several targets share a slow machine.
TEST := $(if $(CANARY),scripts/canary) scripts/loopback-only \
	$(shell env --default-signal=INT true 2>/dev/null && echo env --default-signal=HUP,INT,QUIT) $(GO) test -vet=off -timeout 20m

# go test passes if its -run pattern matches nothing, so pipe its output through this filter.
MUST_MATCH := awk '{ print; fflush() } /no tests to run/ { none = 1 } END { exit none }'

# make test and make check use no build flags, so that they share the build cache with go run. The
# targets in RELEASED use the release flags, and test the binary that make build produces, as does
# make test AS_RELEASED=true.
RELEASED := build static-pure ci ci-needs race sequential releases examples canary seeds purego cross vet-pure bench dist package-test platforms torture mutants
$(RELEASED) $(if $(AS_RELEASED),test): export GOFLAGS := $(RELEASE_FLAGS)
$(RELEASED): export AS_RELEASED := true

# The race detector would sleep for a second at the end of each package.
export GORACE := atexit_sleep_ms=0

# Less frequent garbage collection speeds up the compiler and the linker. Set GOGC=100 if memory is short.
test: export GOGC ?= 400

.PHONY: $(RELEASED) install check test lint linux-only needs system-packages downloader installed-servers built-servers \
	fmt vet staticcheck tidy actionlint vulncheck simulate sim-mutants mutate clean help

build: ## build ./lockrun, statically if possible (it starts faster with musl-tools installed)
	CC='$(BUILD_CC)' $(GO) build $(if $(OVERLAY),-overlay '$(OVERLAY)') -ldflags '$(LDFLAGS) $(STATIC)' -o '$(OUT)' .

static-pure: ## build without cgo (SQLite in Go; the job inherits fewer ignored signals)
	CGO_ENABLED=0 $(GO) build -ldflags '$(LDFLAGS)' -o '$(OUT)' .

# Build only if the binary is missing or out of date, because Go is often not in sudo's PATH.
install: ## install the binary, man page, completions and examples into PREFIX (/usr/local)
	@if [[ ! -e '$(OUT)' || -n $$(find *.go go.mod backends internal lease -type f -newer '$(OUT)') ]]; then \
		$(MAKE) build; fi
	scripts/install '$(OUT)' '$(DESTDIR)$(PREFIX)'

# Omit internal/proc/supervise, whose tests wait for real deadlines. Other packages also spend time
# waiting, so four run concurrently.
check: fmt vet staticcheck ## run the linters, and the quick tests that need only Go
	$(TEST) -short -p 4 $(TESTFLAGS) . ./lease/... ./backends ./backends/memory ./backends/quorum ./backends/internal/... $$($(GO) list ./internal/... | grep -v /supervise)

# packages(patterns, omit) lists the packages that match none of the regular expressions in omit.
packages = $$($(GO) list $(1) | grep -v $(foreach omit,$(2),-e '/$(omit)$$'))

# The packages whose tests need the earlier releases.
WITH_RELEASES := internal/testkit/compat internal/testkit/torture

# Tests spend much of their time waiting for servers, so three packages run concurrently, starting
# with the slowest.
SLOWEST := ./backends/sqldb ./backends/kafka ./backends/objects/... ./backends/redis ./internal/proc/supervise
SLOWEST += ./backends/kubernetes ./backends/zookeeper ./backends/etcd ./backends/firestore ./backends/nats ./lock

# With BEFORE_RACE=true, make test omits the packages of which make ci runs every tier. A test in
# internal/testkit/tier checks that the two targets together run every tier of every package.
TESTED = ./testscripts $(if $(BEFORE_RACE),,$(SLOWEST) ./...)

test: needs ## install the servers, and run the base tier: the command and every store
	TEST_TIER=base $(TEST) -count=1 -p 3 $(TESTFLAGS) \
		$(call packages,$(TESTED),$(WITH_RELEASES) $(LEAVE_OUT))

test-%: needs ## test one store, as in make test-redis or make test-sqldb
	$(TEST) -count=1 $(TESTFLAGS) ./backends/$*/...

# Each parallel group combines targets that mostly wait with targets that mostly compute.
ci: ci-needs ## run lint, race, releases, examples, the fixed seeds and the other builds
	$(MAKE) lint
	$(MAKE) -j2 -O -o ci-needs race seeds sequential cross
	$(MAKE) -j2 -O -o ci-needs releases examples purego canary

lint: fmt vet staticcheck tidy actionlint ## run gofmt, vet, staticcheck, the go.mod check and actionlint

DOWNLOAD = $(GO) run ./internal/testkit/testserver/download

# Install the programs that make test needs, or list those that cannot be installed. Downloads and
# compilation run in parallel.
needs: linux-only
	@$(MAKE) -s -j2 installed-servers built-servers

# Keep this check compatible with GNU make 3.81, which macOS ships.
linux-only:
ifneq ($(shell uname -s),Linux)
	$(error The tests need Linux. On this system, run: go build && scripts/smoke ./lockrun)
endif

system-packages:
	@scripts/install-test-needs test

# Fill the build cache first, or the two concurrent go run commands below would each compile the
# same packages.
downloader:
	@$(GO) mod download
	@$(DOWNLOAD)

installed-servers: system-packages downloader
	@$(DOWNLOAD) azblob dynamodb kafka mysql weed

built-servers: downloader
	@$(DOWNLOAD) gs nats s3

ci-needs: needs # also install what make ci needs
	@scripts/install-test-needs ci
	@$(GO) mod download -modfile=tools/go.mod
	@$(DOWNLOAD) browser
	@$(GO) run ./internal/testkit/compat/releases/download

fmt:
	@out=$$(gofmt -l .); test -z "$$out" || { echo "not gofmt'ed:"; echo "$$out"; exit 1; }

# With -trimpath, vet would look for C code in the clone that it was first compiled in.
vet staticcheck: export GOFLAGS :=

vet:
	$(GO) vet ./...

# Without cgo there is no C code, so vet can keep -trimpath and reuse what static-pure has compiled.
vet-pure:
	CGO_ENABLED=0 $(GO) vet ./...

staticcheck:
	$(STATICCHECK) ./...

tidy:
	$(GO) mod tidy -diff
	cd tools && $(GO) mod tidy -diff

# Without the two optional linters, the result does not depend on what is installed.
actionlint:
	$(GO) tool -modfile=tools/go.mod actionlint -shellcheck= -pyflakes= .github/workflows/*.yml

vulncheck: ## check for known vulnerabilities (needs vuln.go.dev, so make ci omits it)
	$(GO) tool -modfile=tools/go.mod govulncheck ./...

# The race detector cannot find anything in these packages, because they either start no goroutine
# (SEQUENTIAL) or test subprocesses.
SEQUENTIAL := lease/internal/cleanup lease/internal/state internal/cli/crontab
WITHOUT_RACE := $(SEQUENTIAL) testscripts $(WITH_RELEASES) internal/testkit/sandbox

sequential: ci-needs # all tiers of the packages without concurrent code
	$(TEST) -count=1 $(TESTFLAGS) $(addprefix ./,$(SEQUENTIAL))

# The race detector needs its own build of SQLite, which compiles five times faster unoptimised.
race: ci-needs ## run all tiers of the packages with concurrent code, under the race detector
	CGO_CFLAGS=-O0 $(TEST) -race -count=1 -p 3 $(TESTFLAGS) \
		$(call packages,./internal/testkit/sim ./internal/report/web ./lease $(SLOWEST) ./...,$(WITHOUT_RACE))

# The tests invoke go themselves. Pass the C compiler that built the releases, so that SQLite is not
# compiled again. The tests take several times as long on a slow runner with empty caches.
releases: ci-needs ## test compatibility with the earlier releases, including a short torture test
	$(TEST) -timeout 1h -count=1 -exec "env $(if $(BUILD_CC),'CC=$(BUILD_CC)')" $(TESTFLAGS) $(addprefix ./,$(WITH_RELEASES))

# Build static-pure first, because compiling SQLite in Go can take minutes, which would otherwise
# count towards a test's timeout.
examples: ci-needs ## run the end-to-end tests of the tools tier: cron, Ansible, Prometheus and others
	$(MAKE) -s static-pure OUT=/dev/null
	TEST_TIER=tools $(TEST) -count=1 $(TESTFLAGS) ./testscripts

# This test cannot run inside scripts/canary, because Linux nests at most two overlay file systems
# and a container's root is already one.
canary: # all tiers of the sandbox, including the canary's own test
	scripts/loopback-only $(GO) test -vet=off -count=1 $(TESTFLAGS) ./internal/testkit/sandbox

# The simulator is fastest on one processor, and ten times slower with the race detector.
seeds: # the simulator's fixed seeds
	GOMAXPROCS=1 $(TEST) -count=1 $(TESTFLAGS) ./internal/testkit/sim -run TestFixedSeeds -fixed 1000 | $(MUST_MATCH)

SEEDS ?= 10000
simulate: ## simulate SEEDS seeds twice each; SEED=7 prints one trace, and SHRINK=1 minimises it
	@dir=$$(mktemp -d); trap 'rm -r $$dir' EXIT; $(GO) test -vet=off -c -o $$dir/sim ./internal/testkit/sim; \
	GOMAXPROCS=1 $$dir/sim -test.run TestSimulate $(if $(SEED),-seed $(SEED) $(if $(SHRINK),-shrink),-seeds $(SEEDS)) $(SIMFLAGS) 2>&1 | \
		$(MUST_MATCH) | sed -E 's/^(--- FAIL: [A-Za-z]+) .*/\1/'

sim-mutants: ## check that the fixed seeds detect each mutant (MUTANT='part of a name' selects some)
	$(GO) test -count=1 -vet=off -timeout 2h -v ./internal/testkit/sim -run TestSeedsDetectMutants -mutants | $(MUST_MATCH)

.PHONY: fuzz
FUZZTIME ?= 1m
# Fuzz tests are found in the source, because go test -list would link every test binary.
fuzz: ## run each fuzz test for FUZZTIME (1m); FUZZ='zookeeper|FuzzRoster' selects by directory or name
	@tests=$$($(GO) list -f '{{range .TestGoFiles}}{{$$.Dir}}/{{println .}}{{end}}{{range .XTestGoFiles}}{{$$.Dir}}/{{println .}}{{end}}' ./... | \
		sed 's|^$(CURDIR)|.|' | xargs awk -F '[ (]' '/^func Fuzz/ {print FILENAME ":" $$2}' | \
		sed 's|/[^/]*:|:|' | grep -E -e '$(or $(FUZZ),.)') || { echo "no fuzz test matches FUZZ" >&2; exit 1; }; \
	failed=; for test in $$tests; do \
		echo "$$test"; \
		$(TEST) -run '^$$' -fuzz "^$${test#*:}\$$" -fuzztime $(FUZZTIME) $(TESTFLAGS) "$${test%:*}" || failed+=" $$test"; \
	done; \
	[[ -z $$failed ]] || { echo "failed:$$failed" >&2; exit 1; }

purego: ci-needs # without cgo: the Go SQLite driver, the guard, and the supervision code of macOS and FreeBSD
	CGO_ENABLED=0 $(TEST) -count=1 -short $(TESTFLAGS) ./backends/sqlite ./internal/proc/supervise
	CGO_ENABLED=0 TEST_TIER=guard $(TEST) -count=1 $(TESTFLAGS) ./testscripts
	CGO_ENABLED=0 $(GO) vet -tags=$(TAGS),portable ./internal/proc/supervise
	CGO_ENABLED=0 $(TEST) -count=1 -tags=$(TAGS),portable $(TESTFLAGS) ./internal/proc/supervise

cross: # cross-compile and vet; for Windows the library must build, and the command's build must fail with a clear error
	for to in darwin/arm64 freebsd/amd64 linux/arm64; do \
		$(MAKE) -s static-pure GOOS=$${to%/*} GOARCH=$${to#*/} OUT=/dev/null; done
	$(MAKE) -s vet-pure GOOS=darwin GOARCH=arm64
	$(MAKE) -s vet-pure GOOS=freebsd GOARCH=amd64
	GOOS=windows $(GO) build ./lease ./lock
	{ ! GOOS=windows $(GO) build ./internal/proc/supervise 2>&1; } | grep -q lockrun_does_not_support_windows

# Measure an installed copy, because Linux may cache the linker's output in huge pages, which
# affects both time and memory.
bench: build ## benchmark lockrun and similar tools (BENCHFLAGS=-update rewrites the tables of bench/results.md)
	dir=$$(mktemp -d); trap 'rm -r $$dir' EXIT; install '$(OUT)' $$dir/lockrun; $(GO) run ./bench -lockrun $$dir/lockrun $(BENCHFLAGS)

dist: ## build archives, deb, rpm, apk, checksums and SBOMs into dist/, without publishing
	cd packaging && $(GO) build -o ../dist-tools/ github.com/goreleaser/goreleaser/v2
	dist-tools/goreleaser release --clean $(DISTFLAGS)

package-test: ## check that the packages are reproducible, and install, run and purge them in a clean root
	scripts/package-test

# This target downloads files, so it cannot use loopback-only. Each platform then runs in its own
# network namespace.
platforms: ## run the examples under a kubelet, systemd, four crons, Docker and Gitea, and the smoke test on arm64; needs root
	$(GO) run ./internal/testkit/platforms $(PLATFORMSFLAGS)

torture: ci-needs ## inject faults on every store, for 5,000 grants each (TORTUREFLAGS='-on redis -seed 7')
	scripts/loopback-only $(GO) run ./internal/testkit/torture $(TORTUREFLAGS)

mutants: ## check that the torture test detects each mutant
	scripts/loopback-only $(GO) run ./internal/testkit/torture -mutants $(TORTUREFLAGS)

mutate: ## list the conditions and statements that no test depends on (MUTATEFLAGS='-sample 20 -seed 7 holder guard')
	scripts/loopback-only $(GO) run ./internal/testkit/mutate $(MUTATEFLAGS)

clean:
	rm -rf lockrun dist dist-docs dist-tools

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z%-]+:.*## / {printf "%-12s %s\n", $$1, $$2}' Makefile
