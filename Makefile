# Every target does its own set-up. What CI runs is a target here.
GO      ?= go
# vet looks at all tests once, and not again for each way to build them.
TEST     = $(GO) test -vet=off
TIME    ?= 10s
DIST    := cmd/serf/dist
# From the last git tag.
VERSION ?= $(shell $(DIST)/version)
# Without its fast paths, the MessagePack library adds 1 MB to the program instead of 7 MB.
TAGS    := codec.notfastpath
# Aligning functions to 16 bytes instead of 32 makes the program 90 KB smaller.
LDFLAGS  = -s -w -funcalign=16 -X main.version=$(VERSION:v%=%)

# All is built as the agent is, so that what one target has compiled serves the others. Without cgo the agent is one static file and takes a
# quarter less memory.
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(GOFLAGS)) -trimpath

.DEFAULT_GOAL := help
.PHONY: $(shell awk -F: '/^[a-z-]+:.*\#\# /{print $$1}' $(MAKEFILE_LIST))

help: ## list the targets for users
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST) | \
	  grep -E '^  (build|install|uninstall|deb|oci|dist|module) '
	@echo 'Run "make help-dev" for the targets for development.'

help-dev: ## list all targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# The other tags leave out unused parts of the command line library and of net/http.
build: ## build bin/serf
	$(GO) build -tags $(TAGS),urfave_cli_no_docs,urfave_cli_no_suggest,nethttpomithttp2 -ldflags '$(LDFLAGS)' -o $(PROGRAM) ./cmd/serf

# The program that is built, installed or packed. For other platforms it is bin/OS_ARCHITECTURE/serf.
PROGRAM := bin/serf
bin/%/serf: always
	@$(MAKE) --no-print-directory build PROGRAM=$@ GOOS=$(firstword $(subst _, ,$*)) GOARCH=$(lastword $(subst _, ,$*))
.PHONY: always

demo: build ## run five agents on loopback until Ctrl-C
	@$(GO) build -tags $(TAGS) -o bin/demo ./cmd/serf/demo && exec ./bin/demo bin/serf

# DESTDIR is put before every path, so that the same rules fill a package. An existing bin/serf is installed as it is,
# because root often has no go command.
PREFIX     ?= /usr
SYSCONFDIR ?= $(if $(filter /usr /usr/local,$(PREFIX)),/etc,$(PREFIX)/etc)
BIN         = $(DESTDIR)$(PREFIX)/bin
LIB         = $(DESTDIR)$(PREFIX)/lib
SHARE       = $(DESTDIR)$(PREFIX)/share
ETC         = $(DESTDIR)$(SYSCONFDIR)/serf
# Zsh reads site-functions. Debian's zsh also reads vendor-completions, but only below /usr, for packages.
ZSH_DIR     = $(SHARE)/zsh/site-functions

install: bin/serf ## install bin/serf with its unit, manual and completions (PREFIX=/usr, DESTDIR=)
	install -D -m 0755 $(PROGRAM) $(BIN)/serf
	install -d $(LIB)/systemd/system $(SHARE)/man/man1 $(SHARE)/man/man7 $(SHARE)/bash-completion/completions \
	  $(ZSH_DIR) $(SHARE)/fish/vendor_completions.d
	sed 's,/usr/\(bin/serf\|lib/serf\|share/doc\),$(PREFIX)/\1,g; s,/etc/serf,$(SYSCONFDIR)/serf,g' \
	  $(DIST)/serf.service >$(LIB)/systemd/system/serf.service
	install -D -m 0644 $(DIST)/defaults.json $(LIB)/serf/defaults.json
	install -D -m 0644 $(DIST)/serf.json.example $(ETC)/serf.json.example
	bin/serf man $(SHARE)/man/man1
	install -m 0644 $(DIST)/serf-handlers.7 $(SHARE)/man/man7
	bin/serf completion bash >$(SHARE)/bash-completion/completions/serf
	bin/serf completion zsh >$(ZSH_DIR)/_serf
	bin/serf completion fish >$(SHARE)/fish/vendor_completions.d/serf.fish
	install -D -m 0644 LICENSE $(SHARE)/doc/serf/copyright
	install -D -m 0644 $(DIST)/hardening.conf $(SHARE)/doc/serf/examples/hardening.conf
	install -m 0644 $(DIST)/serf.rules.yml $(DIST)/serf.dashboard.json $(wildcard docs/examples/*) $(SHARE)/doc/serf/examples
	install -m 0644 docs/*.md $(SHARE)/doc/serf

uninstall: ## remove what "make install" installed, with the same PREFIX; your configuration stays
	rm -f $(BIN)/serf $(LIB)/systemd/system/serf.service $(ETC)/serf.json.example \
	  $(SHARE)/man/man1/serf.1 $(SHARE)/man/man1/serf-*.1 $(SHARE)/man/man7/serf-handlers.7 \
	  $(SHARE)/bash-completion/completions/serf $(ZSH_DIR)/_serf $(SHARE)/fish/vendor_completions.d/serf.fish
	rm -rf $(LIB)/serf $(SHARE)/doc/serf
	if [ -d $(ETC) ]; then rmdir --ignore-fail-on-non-empty $(ETC); fi

bin/serf:
	@$(MAKE) --no-print-directory build

# ARCH=arm64 or ARCH=amd64 builds the package for other hosts.
ARCH :=
deb: build $(ARCH:%=bin/linux_%/serf) ## build a Debian package, bin/serf_*.deb (ARCH=arm64)
	rm -rf bin/deb bin/serf_*$(ARCH:%=_%).deb
	@$(MAKE) --no-print-directory install $(ARCH:%=PROGRAM=bin/linux_%/serf) DESTDIR=$(CURDIR)/bin/deb \
	  ZSH_DIR=$(CURDIR)/bin/deb/usr/share/zsh/vendor-completions
	@architecture=$(or $(ARCH),$$(dpkg --print-architecture)) && \
	  $(DIST)/deb/build bin/deb $(VERSION:v%=%) $$architecture bin/serf_$(VERSION:v%=%)_$$architecture.deb

oci: bin/linux_amd64/serf bin/linux_arm64/serf bin/release bin/LICENSE ## build container images, bin/serf_*.oci.tar
	rm -f bin/serf_*.oci.tar
	@set -e; for architecture in amd64 arm64; do \
	  bin/release -version=$(VERSION:v%=%) -commit=$$($(DIST)/version commit) -time=$$($(DIST)/version time) \
	    image $$architecture bin/linux_$$architecture/serf bin/LICENSE bin/serf_$(VERSION:v%=%)_$$architecture.oci.tar; \
	done

PLATFORMS ?= linux_amd64 linux_arm64 darwin_amd64 darwin_arm64 windows_amd64 windows_arm64 freebsd_amd64 freebsd_arm64
dist: build $(PLATFORMS:%=bin/%/serf) bin/release bin/LICENSE ## build release archives and their checksums in bin/dist
	$(DIST)/archives $(VERSION:v%=%) $(PLATFORMS)

MODULE ?= $(error Name the new path of the module: make module MODULE=example.com/serf VERSION=v1.2.3)
module: bin/release ## write a module for "go get" to bin/module (MODULE=example.com/serf VERSION=v1.2.3)
	rm -rf bin/source && mkdir -p bin/source && git archive HEAD | tar -x -C bin/source
	bin/release -version=v$(VERSION:v%=%) -time=$$($(DIST)/version time) module $(MODULE) bin/source bin/module
	rm -r bin/source
	@echo 'Serve bin/module at https://$(firstword $(subst /, ,$(MODULE))) for: go get $(MODULE)/agent'

bin/release: always
	@$(GO) build -o $@ ./$(DIST)/release

# The license, and those of the libraries in the program.
bin/LICENSE: build
	@{ cat LICENSE && printf '\nThe program contains the following libraries.\n\n' && $(DIST)/licenses bin/serf; } >$@

check-deb: deb ## test the package with lintian, dpkg and systemd (root)
	lintian --fail-on error,warning --info bin/serf_*.deb
	$(TEST) -tags $(TAGS),package -count=1 -parallel 4 ./$(DIST)

check-release: oci ## test images, archives, the module and the examples (root)
	@$(MAKE) --no-print-directory dist PLATFORMS='linux_amd64 linux_arm64'
	$(TEST) -tags $(TAGS),package -count=1 ./$(DIST)/release

test: vet ## run all tests, with invariant checks compiled in
	$(TEST) -tags $(TAGS),invariants -timeout 10m ./...

# The folders whose code starts goroutines; sim only has one in the text of a test. Of the packages that mostly simulate, the tests
# that run simulations in parallel are enough.
RACE = $(shell grep -rlE --include='*.go' '^\s*go |\.Go\b' . | xargs -n 1 dirname | sort -u | grep -v -e '/sim$$' -e /experiment -e /serfsim)
race: export CGO_ENABLED = 1
race: ## run the tests of concurrent packages with the race detector
	$(TEST) -tags $(TAGS) -race -timeout 8m $(RACE)
	$(TEST) -tags $(TAGS) -race -timeout 8m -run 'Swarm|Sweep|Comparison' ./sim/experiment ./cmd/serfsim

fuzz: ## run all fuzz targets for TIME each, JOBS in parallel (FUZZ=expression selects)
	@GO='$(GO)' TAGS='$(TAGS)' sim/proof/fuzz $(TIME) '$(FUZZ)' $(JOBS)

sim: ## run the random trials of 200 seeds (make sim SEED=7 for one) and the simulations that take minutes
ifdef SEED
	$(GO) run ./cmd/serfsim swarm -seeds $(SEED) -verbose
else
	$(GO) run ./cmd/serfsim swarm -seeds 1..200
	$(TEST) -tags long -count=1 -timeout 8m -run 'CutForAnHour|RealKeyrings|FalseFailures' ./sim ./sim/experiment
	$(TEST) -count=1 -run AllShortSequences ./membership -search.link
	$(TEST) -count=1 -run AllShortSequences ./membership -search.depth=9 -search.random=1000
	$(TEST) -count=1 -run AllShortSequences ./membership -search.depth=9 -search.random=500 -search.link
endif

sim-long: ## run the simulations that take 10 minutes: long partitions, key changes and trials
	$(TEST) -tags long -count=1 -timeout 60m -run 'Cut|Long|Thousand|RealKeyrings' ./sim ./sim/experiment

sim-mutants: ## check that the random trials or a unit test find each planted bug
	$(GO) run ./sim/mutants

sim-ranges: ## measure the reference ranges of the random trials again, after a change of the protocol
	$(TEST) -count=1 -timeout 60m -run RangesHaveTheValues ./sim/experiment -rewrite

bench: ## run the benchmarks, and compare 60 agents with 60 of Debian's serf if it is installed
	$(GO) test -tags $(TAGS) -run '^$$' -bench . -benchmem ./...
	@$(MAKE) --no-print-directory build && wc -c bin/serf
	@$(MAKE) --no-print-directory bench-side

bench-side: build ## compare 60 agents with 60 of Debian's serf, about 5 min
	$(GO) run ./sim/real/sidebyside -ours bin/serf

calibrate: build ## compare 30 real agents with 30 simulated members, about 5 min
	$(GO) run ./sim/real/calibrate -serf bin/serf

interop: ## run mixed clusters with Debian's serf, which must be installed (root)
	$(TEST) -tags $(TAGS),interop -count=1 -parallel 16 -timeout 15m ./sim/real/interop

CUTS    ?= 20000
crashes: ## test snapshots with full disks, killed writers and CUTS power cuts (root)
	$(TEST) -tags $(TAGS),interop -count=1 -run Tmpfs ./agent/internal/snapfile
	$(TEST) -count=1 -timeout 10m -run "KilledSnapshotWriter|PowerCut" ./agent/internal/snapfile -snapshot.kills=200 -snapshot.cuts=$(CUTS)

overload: ## overload one of three agents and check its limits
	$(TEST) -tags $(TAGS),interop -count=1 -timeout 10m -run HoldsItsBoundsUnderOverload -v ./sim/real/interop -overload.growth=64

FOR     ?= 30m
soak: build ## run five agents under load for FOR, and check for leaks and lost events (make soak FOR=2h)
	@$(GO) build -tags $(TAGS) -o bin/soak ./sim/real/soak && exec ./bin/soak -serf bin/serf -for $(FOR)

http: ## test the HTTP and DNS listeners with Prometheus, nginx, HAProxy, Chromium, dig and resolvers
	$(TEST) -tags $(TAGS),http -count=1 -timeout 10m ./agent/httpapi ./agent/dns ./sim/real/http

conform: ## check our and Debian's serf against the specification
	cd sim/real/conform && $(TEST) -tags $(TAGS),conform -count=1 -timeout 5m
	cd sim/real/conform && $(TEST) -tags $(TAGS),conform -count=1 -timeout 5m -agent=/usr/bin/serf -known=debian

lab: build ## inject faults into real agents (root, about 45 min; LAB=expression selects)
	$(GO) build -tags $(TAGS) -o bin/lab ./sim/real/lab
	bin/lab -run '$(LAB)' -at-once $(AT_ONCE)

# Number of scenarios that run at the same time. Those with thirty members need all processors.
AT_ONCE ?= 1

doctor: ## test serf doctor with real faults of hosts and networks (root)
	@$(MAKE) --no-print-directory lab AT_ONCE=8 LAB='^doctor-'

# Short scenarios for CI, which need little processor time.
QUICK := kill|stop-12|partition-2-3|disk-full|descriptors|wrong-key|new-address|new-address-at-once|new-lease|suspended|renumbered|outage|restart-events|reused-address|refused-port|overlapping-pauses
lab-quick: ## run the shortest scenarios of make lab
	@$(MAKE) --no-print-directory lab AT_ONCE=4 LAB='^($(QUICK))$$$$'

cover: ## print test coverage per package
	$(GO) test -tags $(TAGS),invariants -cover ./...

# Less frequent garbage collection makes the compiler 10 % faster.
ALL_TAGS    := $(TAGS),invariants,long,interop,conform,package,http
vet: ## run go vet on all code
	GOGC=400 $(GO) vet -tags $(ALL_TAGS) ./...

STATICCHECK := $(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2
lint: vet ## run go vet, gofmt and staticcheck on all code, and check the wording of comments and docs
	GOGC=400 $(STATICCHECK) -tags $(ALL_TAGS) ./...
	@out=$$(gofmt -l .); test -z "$$out" || { echo "not formatted (run gofmt -w):"; echo "$$out"; exit 1; }
	@sim/proof/wording

cross: ## build and vet for macOS, Windows and FreeBSD
	@set -e; for os in darwin windows freebsd; do echo "== $$os"; GOOS=$$os $(GO) build -tags $(TAGS) ./...; GOOS=$$os $(GO) vet -tags $(TAGS) ./...; done

clean: ## remove what was built
	rm -rf bin
