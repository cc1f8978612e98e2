# lockrun: build, check and measure. `make help` lists the targets.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build

GO      ?= go
PREFIX  ?= /usr/local

# Where make build writes lockrun.
OUT ?= lockrun
# Tests build variants of lockrun with a list of files to replace, see go help build.
OVERLAY ?=

# urfave_cli_no_docs leaves out a documentation generator that slows every start;
# netgo and osusergo keep name look-ups out of libc, so that the binary can be linked statically. On macOS only
# the system knows the name servers of a VPN.
TAGS := urfave_cli_no_docs,sqlite_omit_load_extension
ifeq ($(filter darwin Darwin,$(or $(GOOS),$(shell uname -s))),)
TAGS := $(TAGS),netgo,osusergo
endif
# With -trimpath, what was compiled in one clone need not be compiled again in another.
RELEASE_FLAGS := -trimpath -tags=$(TAGS)
# A packager may give the program another version than its own: make VERSION=1.0.0-2
LDFLAGS := -s -w $(if $(VERSION),-X main.version=$(VERSION))

# musl is made for static linking, and starts faster than glibc. It is looked for at each use, because make ci-needs may install it.
ifeq ($(origin CC),default)
BUILD_CC = $(firstword $(shell command -v musl-gcc || command -v cc || command -v gcc))
else
BUILD_CC := $(CC)
endif

# Static where this machine's linker can do it. A build without a C compiler is static by itself. musl gives threads the
# stack that the linker says, or else 128 KB, which SQLite is not made for.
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
# Extra flags for the attacks: make torture TORTUREFLAGS='-on redis -seed 7'
TORTUREFLAGS ?=
# Extra flags for the platforms: make platforms PLATFORMSFLAGS='-on kubernetes -run killed'
PLATFORMSFLAGS ?=
# Extra flags for the measurements: make bench BENCHFLAGS='-only goals -match handover'
BENCHFLAGS ?=
# Extra flags for the simulator: make simulate SIMFLAGS='-first 10000 -test.v'
SIMFLAGS ?=
# Without this flag, make dist publishes. Only .github/workflows/release.yml takes it away.
DISTFLAGS := --snapshot
STATICCHECK := $(GO) tool -modfile=tools/go.mod staticcheck

# Tests send INT and HUP, which a shell's & and nohup would have them ignore. CANARY=true needs root.
# Go's default timeout of 10 minutes is too short when several targets share a slow machine.
TEST := $(if $(CANARY),scripts/canary) scripts/loopback-only \
	$(shell env --default-signal=INT true 2>/dev/null && echo env --default-signal=HUP,INT,QUIT) $(GO) test -vet=off -timeout 20m

# go test passes if its -run pattern matches nothing, so pipe its output through this filter.
MUST_MATCH := awk '{ print; fflush() } /no tests to run/ { none = 1 } END { exit none }'

# make test and make check give go no flags, so that they reuse what go run . has compiled. These targets have the flags of a
# release, and their tests start lockrun as make build makes it. So does make test AS_RELEASED=true.
RELEASED := build static-pure ci ci-needs race releases examples canary seeds purego cross bench dist package-test platforms torture mutants
$(RELEASED) $(if $(AS_RELEASED),test): export GOFLAGS := $(RELEASE_FLAGS)
$(RELEASED): export AS_RELEASED := true

# The race detector would sleep for a second at the end of each package.
export GORACE := atexit_sleep_ms=0

# Less frequent garbage collection speeds up the compiler and the linker. Set GOGC=100 if memory is short.
test: export GOGC ?= 400

.PHONY: $(RELEASED) install check test lint needs system-packages downloader installed-servers built-servers \
	fmt vet staticcheck tidy actionlint vulncheck simulate mistakes mutate clean help

build: ## lockrun for this machine, static where possible (apt install musl-tools makes it start faster)
	CC='$(BUILD_CC)' $(GO) build $(if $(OVERLAY),-overlay '$(OVERLAY)') -ldflags '$(LDFLAGS) $(STATIC)' -o '$(OUT)' .

static-pure: ## the same without a C compiler (SQLite in Go; the job inherits fewer ignored signals)
	CGO_ENABLED=0 $(GO) build -ldflags '$(LDFLAGS)' -o '$(OUT)' .

# It builds only if the program is missing or out of date, because sudo often has no Go in its PATH.
install: ## the program, its manual page, completions and examples, into PREFIX (/usr/local)
	@if [[ ! -e '$(OUT)' || -n $$(find *.go go.mod backends internal lease -type f -newer '$(OUT)') ]]; then \
		$(MAKE) build; fi
	scripts/install '$(OUT)' '$(DESTDIR)$(PREFIX)'

# internal/proc/supervise waits for real deadlines. Other packages wait a little too, so four run at once.
check: fmt vet staticcheck ## the inner loop: the quick tests that need nothing but Go
	$(TEST) -short -p 4 $(TESTFLAGS) . ./lease/... ./backends ./backends/memory ./backends/quorum ./backends/internal/... $$($(GO) list ./internal/... | grep -v /supervise)

# packages(patterns, but) lists packages, without those that match one of the regular expressions in but.
packages = $$($(GO) list $(1) | grep -v $(foreach but,$(2),-e '/$(but)$$'))

# These need the earlier releases.
WITH_RELEASES := internal/testkit/compat internal/testkit/torture

# Tests spend much of their time waiting for servers, so three packages run at once, and the slowest go first.
SLOWEST := ./backends/sqldb ./backends/kafka ./backends/objects/... ./backends/redis ./internal/proc/supervise
SLOWEST += ./backends/kubernetes ./backends/zookeeper ./backends/etcd ./backends/firestore ./backends/nats ./lock

# With BEFORE_RACE=true, make test omits the packages that make race will test.
TESTED = $(if $(BEFORE_RACE),$(addprefix ./,$(WITHOUT_RACE)),./testscripts $(SLOWEST) ./...)

test: needs ## the command, and every store against its real server; installs those servers
	TEST_TIER=base $(TEST) -count=1 -p 3 $(TESTFLAGS) \
		$(call packages,$(TESTED),$(WITH_RELEASES) $(LEAVE_OUT))

test-%: needs ## the tests of one store, like make test-redis or make test-sqldb
	$(TEST) -count=1 $(TESTFLAGS) ./backends/$*/...

# Each group has parts that wait and parts that compute, so they run side by side.
ci: ci-needs ## all that make test leaves out: linters, races, earlier releases, examples, seeds, other builds
	$(MAKE) lint
	$(MAKE) -j2 -O -o ci-needs race seeds cross
	$(MAKE) -j2 -O -o ci-needs releases examples purego canary

lint: fmt vet staticcheck tidy actionlint ## what needs no test run

DOWNLOAD = $(GO) run ./internal/testkit/testserver/download

# Install the programs that make test needs, or list those that cannot be installed. Downloads and compilation run in parallel.
needs:
	@$(MAKE) -s -j2 installed-servers built-servers

system-packages:
	@scripts/install-test-needs test

# Fill the build cache first, or the two concurrent go run commands below would each compile the same packages.
downloader:
	@$(GO) mod download
	@$(DOWNLOAD)

installed-servers: system-packages downloader
	@$(DOWNLOAD) azblob dynamodb kafka mysql weed

built-servers: downloader
	@$(DOWNLOAD) gs nats s3

ci-needs: needs # the same for make ci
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

staticcheck:
	$(STATICCHECK) ./...

tidy:
	$(GO) mod tidy -diff
	cd tools && $(GO) mod tidy -diff

# Without the two optional linters, the result does not depend on what is installed.
actionlint:
	$(GO) tool -modfile=tools/go.mod actionlint -shellcheck= -pyflakes= .github/workflows/*.yml

vulncheck: ## look for known vulnerabilities. It asks vuln.go.dev, so it is no part of make ci
	$(GO) tool -modfile=tools/go.mod govulncheck ./...

# These have nothing for the race detector to find. The first three run lockrun as a program, and the others start no goroutine.
WITHOUT_RACE := testscripts $(WITH_RELEASES) lease/internal/cleanup lease/internal/state internal/cli/crontab internal/testkit/sandbox

# The race detector needs its own build of SQLite, which takes a minute with optimizing and a fifth of that without.
race: ci-needs ## the tests of concurrent code, with the race detector; also those of the browser
	CGO_CFLAGS=-O0 $(TEST) -race -count=1 -p 3 $(TESTFLAGS) \
		$(call packages,./internal/testkit/sim ./internal/report/web ./lease $(SLOWEST) ./...,$(WITHOUT_RACE))

# The tests' own calls of go use the compiler that the releases were built with, so they need not compile SQLite again.
releases: ci-needs ## today's lockrun against the earlier releases, and a short torture beside them
	$(GO) tool -modfile=tools/go.mod -n apidiff >/dev/null
	$(TEST) -count=1 -exec "env $(if $(BUILD_CC),'CC=$(BUILD_CC)')" $(TESTFLAGS) $(addprefix ./,$(WITH_RELEASES))

# A cold and busy machine can spend minutes on SQLite in Go, which would count against the time of a test.
examples: ci-needs ## the end-to-end tests that need cron, Ansible, Prometheus and the like
	$(MAKE) -s static-pure OUT=/dev/null
	TEST_TIER=tools $(TEST) -count=1 $(TESTFLAGS) ./testscripts

# It cannot run inside the canary. Linux stacks at most two overlays, and the root of a container is one already.
canary: # the canary's own test
	TEST_TIER=tools scripts/loopback-only $(GO) test -vet=off -count=1 $(TESTFLAGS) ./internal/testkit/sandbox

# The simulator is fastest on one processor, and ten times slower with the race detector.
seeds: # the simulator's fixed seeds
	GOMAXPROCS=1 $(TEST) -count=1 $(TESTFLAGS) ./internal/testkit/sim -run TestFixedSeeds -fixed 1000 | $(MUST_MATCH)

SEEDS ?= 10000
simulate: ## play SEEDS seeds twice each, and print those that fail; SEED=7 prints one trace, and SHRINK=1 cuts it down
	@dir=$$(mktemp -d); trap 'rm -r $$dir' EXIT; $(GO) test -vet=off -c -o $$dir/sim ./internal/testkit/sim; \
	GOMAXPROCS=1 $$dir/sim -test.run TestSimulate $(if $(SEED),-seed $(SEED) $(if $(SHRINK),-shrink),-seeds $(SEEDS)) $(SIMFLAGS) 2>&1 | \
		$(MUST_MATCH) | sed -E 's/^(--- FAIL: [A-Za-z]+) .*/\1/'

mistakes: ## prove that the fixed seeds find lockruns that are broken on purpose (MISTAKE='part of a name')
	$(GO) test -count=1 -vet=off -timeout 30m -v ./internal/testkit/sim -run TestSeedsFindMistakes -mistakes | $(MUST_MATCH)

purego: ci-needs # without a C compiler: the other SQLite driver, and the guard; then the guard of macOS and FreeBSD
	CGO_ENABLED=0 $(TEST) -count=1 -short $(TESTFLAGS) ./backends/sqlite ./internal/proc/supervise
	CGO_ENABLED=0 TEST_TIER=guard $(TEST) -count=1 $(TESTFLAGS) ./testscripts
	CGO_ENABLED=0 $(GO) vet -tags=$(TAGS),portable ./internal/proc/supervise
	CGO_ENABLED=0 $(TEST) -count=1 -tags=$(TAGS),portable $(TESTFLAGS) ./internal/proc/supervise

cross: # other systems compile; on Windows the library does, and the command is refused by name
	for to in darwin/arm64 freebsd/amd64 linux/arm64; do \
		$(MAKE) -s static-pure GOOS=$${to%/*} GOARCH=$${to#*/} OUT=/dev/null; done
	GOOS=windows $(GO) build ./lease ./lock
	{ ! GOOS=windows $(GO) build ./internal/proc/supervise 2>&1; } | grep -q lockrun_does_not_support_windows

# It measures an installed copy, because Linux may cache the linker's output in huge pages, which changes time and memory.
bench: build ## measure lockrun and its peers (BENCHFLAGS=-update rewrites the tables of bench/results.md)
	dir=$$(mktemp -d); trap 'rm -r $$dir' EXIT; install '$(OUT)' $$dir/lockrun; $(GO) run ./bench -lockrun $$dir/lockrun $(BENCHFLAGS)

dist: ## archives, deb, rpm, apk, checksums and bills of materials for all systems, unpublished, into dist/
	cd packaging && $(GO) build -o ../dist-tools/ github.com/goreleaser/goreleaser/v2
	dist-tools/goreleaser release --clean $(DISTFLAGS)

package-test: ## packages of this commit: equal when built twice, installed into a clean root, run, purged
	scripts/package-test

# It downloads first, so it is not under loopback-only. Each platform then gets a network of its own.
platforms: ## run the examples under a kubelet, systemd and four crons, and the smoke test on arm64; needs root
	$(GO) run ./internal/testkit/platforms $(PLATFORMSFLAGS)

torture: ci-needs ## attack lockrun on every store, 5,000 grants each (TORTUREFLAGS='-on redis -seed 7')
	scripts/loopback-only $(GO) run ./internal/testkit/torture $(TORTUREFLAGS)

mutants: ## prove that the attack finds lockruns that are broken on purpose
	scripts/loopback-only $(GO) run ./internal/testkit/torture -mutants $(TORTUREFLAGS)

mutate: ## list the clauses that no test needs (MUTATEFLAGS='-sample 20 -seed 7 holder guard')
	scripts/loopback-only $(GO) run ./internal/testkit/mutate $(MUTATEFLAGS)

clean:
	rm -rf lockrun dist dist-docs dist-tools

help: ## this list
	@awk -F ':.*## ' '/^[a-z%-]+:.*## / {printf "%-12s %s\n", $$1, $$2}' Makefile
