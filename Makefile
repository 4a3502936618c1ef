# `make help-all` prints the comments that begin with ##. A rule named target.part is run by `make target WHAT=part`.

# Cleared, so that no build changes go.mod.
export GOFLAGS =
GO          ?= go
BIN         := bin
GOLANGCI    := github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.12.2
NFPM        := v2.46.3
PGO         ?= cmd/daemons.pgo
DIST        ?= $(BIN)/dist
TABLES      ?=
RUN_DATA    ?= data/standalone
FUZZTIME    ?= 100000x
FOR         ?= 10m
SIMULATIONS ?= 500
DAMAGES     ?= 500
# Only the command line sets WHAT: a variable of the environment must not narrow make test.
WHAT        :=
# The port for Kafka clients; KAFKA= closes it. By default make run takes 9092 if that is free, and make cluster has none.
# Only the command line sets it.
KAFKA       := usual
# The port of the schema registry, which is open whenever the Kafka port is; SCHEMA_REGISTRY= closes it.
SCHEMA_REGISTRY := $(if $(KAFKA),usual)

# Tests, tools and the linter compile as the daemons do with PGO=off, so that all share the compiled packages. Without a
# debugger's tables, and with more memory, the compiler takes a third less time. Profiles and stack traces need no such tables.
QUICK       = GOFLAGS="-trimpath -buildvcs=false -gcflags=all=-dwarf=false '-toolexec=env GOGC=400'"
AS_BUILD    = CGO_ENABLED=0 $(QUICK)
# With their small heaps, tests would spend up to a third of their time on collecting garbage.
UNIT        = GOGC=400 $(AS_BUILD) $(GO) test -vet=off -timeout 20m
RACE        = GOGC=400 GORACE=atexit_sleep_ms=0 $(QUICK) $(GO) test -vet=off -timeout 20m -race -tags invariants
SIMULATION  = -tags invariants,synctests -count=1 ./cmd/internal/simulation
INTEGRATION = cd integration && $(AS_BUILD) $(GO) test -vet=off -count=1
SUBJECTS    = ./admin ./cli ./cluster ./messaging ./migration ./replication ./scale ./security ./storage ./stores ./telemetry
RUN_BENCH   = cd integration && $(AS_BUILD) $(GO) run ./cmd/bench -bin ../$(BIN)
RELIABILITY = cd integration && $(GO) run ./cmd/reliability -bin ../$(BIN)
tool        = $(AS_BUILD) $(GO) build -C tools -o ../$(BIN)/$(1) ./$(1) && $(AS_BUILD) ./$(BIN)/$(1)

## Build and run
.PHONY: build tabled quick-build run demo cluster images test-image image-binaries clean help help-all

# The version names the commit wherever Git can tell it, whatever `go env` says.
VCS = $(shell git rev-parse HEAD >/dev/null 2>&1 && echo auto || echo false)

build: ## static binaries in bin/, optimized with a CPU profile; PGO=off builds faster, and not for a debugger
	CGO_ENABLED=0 $(if $(filter off,$(PGO)),$(QUICK) )$(GO) build -trimpath -buildvcs=$(VCS) -pgo=$(PGO) -o $(BIN)/ ./cmd/...

# It has no profile, so it always shares its compiled packages with the tests.
tabled: ## bin/tabled, which writes Iceberg tables; its libraries take a few minutes to build
	$(AS_BUILD) $(GO) build -C cmd/tabled -buildvcs=$(VCS) -o "$(abspath $(BIN))/" .

# The profile changes every compiled package, so a build with it shares nothing with the tests. `make run PGO=cmd/daemons.pgo` uses it.
quick-build:
	@echo '== Building the daemons. The first build takes a few minutes; make run, make demo and make test then share it'
	@$(MAKE) -s build PGO=$(if $(filter file,$(origin PGO)),off,$(PGO))

WITH_TABLES = $(filter-out 0,$(TABLES))
run: quick-build $(if $(WITH_TABLES),tabled) ## broker and bookie in one process on 127.0.0.1: Pulsar 6650, HTTP 8080, Kafka 9092, schema registry 8081; takes KAFKA, SCHEMA_REGISTRY and TABLES=1
	@echo '== Starting a standalone, with its data in $(RUN_DATA). Ctrl-C stops it'
	@BIN=$(BIN) TABLES=$(WITH_TABLES) KAFKA_LISTENER_PORT=$(KAFKA) SCHEMA_REGISTRY_PORT=$(SCHEMA_REGISTRY) ./deploy/run.sh "$(abspath $(RUN_DATA))"

demo: quick-build ## that standalone with a small shop on it, so that the console has something to show; takes KAFKA and SCHEMA_REGISTRY
	@echo '== Building the shop, with the Go clients of Pulsar and Kafka'
	@$(AS_BUILD) $(GO) build -C integration -o "$(abspath $(BIN))/" ./cmd/demo
	@BIN=$(BIN) $(BIN)/demo -kafka '$(KAFKA:usual=9092)' -registry '$(SCHEMA_REGISTRY:usual=8081)'

CLUSTER_KAFKA = $(filter-out usual,$(KAFKA))
cluster: quick-build ## three bookies and two brokers on 127.0.0.1 to .5, until Ctrl-C; SECURE=1 adds TLS, tokens and authorization; KAFKA=9092 adds Kafka's protocol
	KAFKA_LISTENER_PORT=$(CLUSTER_KAFKA) SCHEMA_REGISTRY_PORT=$(SCHEMA_REGISTRY:usual=$(if $(CLUSTER_KAFKA),8081)) ./deploy/cluster.sh

# For OTLP endpoints with https.
CA_BUNDLE ?= $(firstword $(wildcard /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/cert.pem) /dev/null)

images: image-binaries ## geminga/bookied, geminga/brokerd and geminga/tabled, for deploy/docker
	GOOS=linux $(MAKE) tabled BIN=$(BIN)/image
	mkdir -p $(BIN)/image/empty $(BIN)/image/certs && cat $(CA_BUNDLE) > $(BIN)/image/certs/ca-certificates.crt
	chmod -R a+rX $(BIN)/image
	docker build -q -t geminga/bookied -f deploy/docker/bookied.Dockerfile $(BIN)/image
	docker build -q -t geminga/brokerd -f deploy/docker/brokerd.Dockerfile $(BIN)/image
	docker build -q -t geminga/tabled -f deploy/docker/tabled.Dockerfile $(BIN)/image

# Any image with bash, coreutils, grep and curl.
BASE_IMAGE ?= buildpack-deps:stable-curl

test-image: image-binaries ## geminga/standalone, which takes the place of apachepulsar/pulsar or apache/kafka in test suites
	rm -rf $(BIN)/image/standalone && cp -R deploy/docker/standalone $(BIN)/image/ && mkdir $(BIN)/image/standalone/data $(BIN)/image/standalone/logs
	cp deploy/conf/brokerd.conf $(BIN)/image/standalone/conf/standalone.conf
	cp deploy/docker/kafka-run $(BIN)/image/
	chmod -R a+rX $(BIN)/image && chmod -R g+w $(BIN)/image/standalone
	docker build -q -t geminga/standalone --build-arg BASE=$(BASE_IMAGE) -f deploy/docker/standalone.Dockerfile $(BIN)/image

image-binaries:
	GOOS=linux $(MAKE) build BIN=$(BIN)/image

clean: ## delete bin/ and data/, with the messages of make run, make demo and make cluster
	rm -rf $(BIN) data

EVERYDAY = run demo cluster build install test lint clients bench docs clean help-all

help: ## the everyday targets
	@for target in $(EVERYDAY); do awk -F ':[^#]*## ' -v name=$$target '$$1 == name { printf "  %-10s %s\n", $$1, $$2 }' Makefile; done

help-all: ## all targets, with the values of WHAT for tests, campaigns and measurements
	@awk -F ':[^#]*## ' '/^## / { print "\n" substr($$0, 4) } \
		/^[a-z]/ && NF == 2 { sub(/^[a-z]+\./, "  WHAT=", $$1); printf "  %-21s %s\n", $$1, $$2 }' Makefile

## Install (docs/start/install.md)
.PHONY: install uninstall package stage

HOST_GO  = CGO_ENABLED=0 GOOS= GOARCH= $(GO)
# Manual pages and completion come from the daemons' help, so a build for another machine needs daemons that run here.
CROSS    = $(filter-out $(shell $(GO) env GOHOSTOS GOHOSTARCH),$(shell GOOS=$(GOOS) GOARCH=$(GOARCH) $(GO) env GOOS GOARCH))
HOST_BIN = $(abspath $(BIN))$(if $(CROSS),/host)

install: stage ## programs, units, settings, manual pages and completion under PREFIX (/usr/local); takes DESTDIR
	$(BIN)/stage/install.sh

uninstall: ## remove them; settings and messages stay
	deploy/package/install.sh --uninstall

package: stage $(BIN)/nfpm-$(NFPM)/nfpm ## a .deb and a .tar.gz in bin/dist; takes GOARCH and VERSION
	@[ "$$($(GO) env GOOS)" = linux ] || { echo 'The packages are for Linux: run GOOS=linux make package' >&2; exit 2; }
	deploy/package/package.sh $(BIN)/stage $$($(GO) env GOARCH) "$(abspath $(lastword $^))" "$(abspath $(DIST))"

stage: build tabled ## the files of both in bin/stage, with install.sh
	$(if $(CROSS),$(HOST_GO) build -trimpath -buildvcs=false -o "$(HOST_BIN)/" ./cmd/...)
	$(if $(CROSS),$(HOST_GO) build -C cmd/tabled -trimpath -buildvcs=false -o "$(HOST_BIN)/" .)
	$(QUICK) $(HOST_GO) build -C tools -o "$(HOST_BIN)/" ./manual
	deploy/package/stage.sh $(BIN) "$(HOST_BIN)"

$(BIN)/nfpm-$(NFPM)/nfpm:
	GOBIN="$(abspath $(@D))" $(HOST_GO) install -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM)

## Test
.PHONY: test lint browser client-suite clients clients-fast containers alerts

# Clusters mostly wait, so each part with clusters runs beside parts that compute.
test: $(addprefix test.,$(WHAT)) ## the parts unit and protocols; or the part that WHAT names. .ci/run runs them all
ifeq ($(WHAT),)
	@$(MAKE) -s quick-build PGO=off
	@echo '== Running the unit tests, and real clients against real processes; a package prints one line when it has ended'
	$(MAKE) -j2 -o build test.protocols test.unit
	@echo '== Passed. make test WHAT=slow adds clusters under faults, the race detector and the tests of allocations'
endif

test.slow: build ## the parts clusters, race, simulation, bookie, allocations and gen
	$(MAKE) -j2 -o build test.clusters test.race test.simulation test.bookie test.allocations test.gen

test.gen: ## rpc/ matches the .proto files
	$(call tool,gen) -check

# Go would cache the result of tools/mutate, since the files that it reads are in another module.
test.unit: ## the unit tests, with invariants
	$(UNIT) -tags invariants $$($(GO) list ./... | grep -vx geminga/pkg/storage/bookie)
	$(AS_BUILD) $(GO) test -C tools -vet=off -count=1 ./mutate

ALLOCATIONS := ^Test(\w*Alloc|Assert|Goroutine\b)
test.allocations: ## the tests of allocations once more without invariants, which allocate
	$(UNIT) -run '$(ALLOCATIONS)' $(sort $(dir $(shell grep -rlE '$(subst ^,^func ,$(ALLOCATIONS))' ./pkg)))

test.simulation: ## the simulation of a cluster with its fixed seeds, and a short run with the race detector
	$(UNIT) $(SIMULATION)
	$(RACE) $(SIMULATION) -short

test.bookie: ## clusters of bookies in one process, with invariants
	$(UNIT) -tags invariants ./pkg/storage/bookie

# The detector makes a test about ten times slower. So random tests and sweeps run a tenth of their cases (-short), and those that
# move many bytes or let days pass run only without it. campaign.race runs everything with it.
MANY_BYTES    := EntriesOfEverySize|InPages|PackagesAreRestored|IsPrecise|InflatingHasALimit|LargestStateFits|NeedsRoom|KeepSnapshotsSmall
MANY_BYTES    := $(MANY_BYTES)|LargeFrames|LastAnswerArrives|CostNothing|NoticesFlips|OfDamagedPages|IndexAgainstModel|NotOnTheTopicsExecutor
MANY_BYTES    := $(MANY_BYTES)|TrialSparesClients|SubscriptionsShareTheDispatchRate|TakesNoOtherMessage|CompactionOfKafka
MANY_DAYS     := RandomAcrossProtocols|DueForCompaction|BothHistoriesGoOn|TheScheduleAndItsRetention|TheBookiesReplace|HoldsDoNotPileUp
MANY_DAYS     := $(MANY_DAYS)|SkipsRecordsAfterARestore|RestoredTopicIsNotDeleted|BeginTheChosenGap|AreNoFork|AnAdoptedCluster
MANY_BOOKIES  := TornEnds|OverlappingFaults|ClusterGrows|GrowthAmidLosses|TooLargeToGrow|FormerSoleVoter|TooSmallDisk|AddressOfALostBookie
# These have elections in real time, for which the detector leaves a busy machine too little.
REAL_CLUSTERS := LostDirectoryIsReplacedTwice|OnlyCopyIsNotGivenUp|KeepALoneFounder
# Packages whose code or tests start goroutines, have locks, or use something that does.
CONCURRENT    := ^\s*go |\.Go\(|AfterFunc|"sync|synctest|httptest\.New\w*Server|sys/(jobs|executor)"|testkit/(bubble|(broker|bookie|gateway|log|storage)test)"
RACE_PACKAGES  = $(sort $(dir $(shell grep -rlE --include='*.go' --exclude-dir=tabled --exclude-dir=testdata '$(CONCURRENT)' ./cmd ./rpc ./pkg/*/)))
test.race: ## both again with the race detector, in all packages that have goroutines; takes RACE_PACKAGES
	$(RACE) -short -skip '$(MANY_BYTES)|$(MANY_DAYS)|$(MANY_BOOKIES)|$(REAL_CLUSTERS)' $(RACE_PACKAGES)

# A number of runs: before Go 1.27 a time that is over fails now and then with "context deadline exceeded" (go.dev/issue/75804).
test.fuzz: ## the decoders of frames, commands and entries, FUZZTIME each
	$(UNIT) ./pkg/messaging/protocol -run '^$$' -fuzz '^FuzzFrame$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x
	$(UNIT) ./pkg/messaging/protocol -run '^$$' -fuzz '^FuzzCommand$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x
	$(UNIT) ./pkg/messaging/entryformat -run '^$$' -fuzz '^FuzzMetadata$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x

# Most tests wait, so two folders run at a time, with four tests each.
# No detector: it would watch the client, not the daemons, and triple the time. campaign.chaos builds the daemons with it.
test.integration: test.protocols test.clusters ## real clients against real processes, in these two parts:

test.protocols: build ## what applications do with Pulsar's and Kafka's clients
	$(INTEGRATION) -p 2 -parallel 4 -timeout 20m ./messaging ./kafka

test.clusters: build ## what operators do: faults, security, replication, moves, the released data
	$(INTEGRATION) -p 2 -parallel 4 -timeout 20m $$($(GO) list ./... | grep -vxE '.*integration/(messaging|kafka)')

# The readers of Iceberg that the tests use.
READERS := $(BIN)/readers
$(READERS)/installed: integration/tables/readers/requirements.txt
	python3 -m venv $(READERS)
	$(READERS)/bin/pip install --quiet --disable-pip-version-check -r $<
	touch $@
$(READERS)/%.classpath: integration/tables/readers/%.xml
	mvn -q -B -f $< dependency:build-classpath -Dmdep.outputFile="$(abspath $@)"
TABLE_TESTS = $(INTEGRATION) ./tables -bin "$(abspath $(BIN))" -tables.python "$(abspath $(READERS))/bin/python"

test.tables: build tabled $(READERS)/installed ## tabled, with DuckDB and PyIceberg as readers; needs Python 3.11
	cd cmd/tabled && $(UNIT) ./...
	$(TABLE_TESTS) -parallel 4 $(ARGS)

test.client-suite: build ## those of the Go client's own tests that take a second
	cd integration && $(AS_BUILD) $(GO) run ./cmd/clientsuite -bin ../$(BIN) -fast

lint: $(addprefix lint.,$(or $(WHAT),go console tables)) ## the linters, at pinned versions; or one part

# With the tag of the unit tests, it uses their compiled packages.
lint.go: ## golangci-lint, built from source
	$(AS_BUILD) GOBIN=$(CURDIR)/$(BIN) $(GO) install $(GOLANGCI)
	$(AS_BUILD) GOLANGCI_LINT_CACHE=$(CURDIR)/$(BIN)/lint-cache $(BIN)/golangci-lint run --build-tags invariants,synctests ./...
	$(AS_BUILD) GOLANGCI_LINT_CACHE=$(CURDIR)/$(BIN)/lint-cache $(BIN)/golangci-lint run ./pkg/sys/invariant
	cd integration && $(AS_BUILD) GOLANGCI_LINT_CACHE=$(CURDIR)/$(BIN)/lint-cache ../$(BIN)/golangci-lint run -c ../.golangci.yml ./...

lint.tables: $(READERS)/installed ## the module of tabled, and the script of its tests
	$(AS_BUILD) GOBIN=$(CURDIR)/$(BIN) $(GO) install $(GOLANGCI)
	cd cmd/tabled && $(AS_BUILD) GOLANGCI_LINT_CACHE=$(CURDIR)/$(BIN)/lint-cache ../../$(BIN)/golangci-lint run -c ../../.golangci.yml ./...
	$(READERS)/bin/ruff check --no-cache --isolated --select E,F,B --line-length 140 integration/tables/readers

NODE_TOOLS := integration/console/node_modules
$(NODE_TOOLS): integration/console/package-lock.json
	cd $(@D) && npm ci --no-audit --no-fund --loglevel=error
	touch $@

lint.console: $(NODE_TOOLS) ## the console's types with tsc, and ESLint; needs Node.js 20.19
	$(NODE_TOOLS)/.bin/tsc -p integration/console/tsconfig.page.json
	$(NODE_TOOLS)/.bin/tsc -p integration/console
	$(NODE_TOOLS)/.bin/eslint --max-warnings 0 -c integration/console/eslint.config.js pkg/frontend/console integration/console

browser: build $(NODE_TOOLS) ## the console in a browser; needs Node.js and Chromium, on the PATH or as CHROMIUM; ARGS=-full adds slow tests
	$(INTEGRATION) ./console -browser $(ARGS)

client-suite: build ## the Go client's own tests, on a standalone and on a cluster
	cd integration && $(AS_BUILD) $(GO) run ./cmd/clientsuite -bin ../$(BIN) -doc ../docs/reference/reliability.md

clients: build ## Pulsar's and Kafka's clients in all languages; integration/clients/README.md says what they need
	cd integration && $(GO) run ./cmd/clients -bin ../$(BIN) -doc ../docs/reference/compatibility.md -kafka-doc ../docs/reference/kafka.md

clients-fast: build ## Pulsar's Java client 4.2 and Python's program; Kafka's Java client and kcat
	cd integration && $(AS_BUILD) $(GO) run ./cmd/clients -bin ../$(BIN) -fast -parallel 2 -clients java@4.2.4,python,kafka-java@4.3.1,kafka-kcat

containers: images ## the compose files under faults; OBSERVERS=collector,prometheus,grafana adds the profile
	cd integration && CGO_ENABLED=0 $(GO) test -count=1 -timeout 20m -v ./deploy/containers -docker -observers=$(OBSERVERS)

alerts: build ## fire every alert; needs root and Prometheus; PICTURES=docs/images/dashboards draws the panels
	$(INTEGRATION) -timeout 20m -v ./deploy/dashboards -prometheus -pictures=$(abspath $(PICTURES))

## Long tests
.PHONY: simulation damage campaign otelcol

simulation: ## a whole cluster under faults in virtual time, with fresh seeds for the time FOR; or SEEDS=1,2; takes ARGS
	$(UNIT) $(SIMULATION) -timeout 0 -v $(if $(SEEDS),-simulation.seeds $(SEEDS),-simulation.for $(FOR)) $(ARGS)

damage: SHELL := bash
damage: ## flip and cut the files of one of three bookies, DAMAGES times for each kind
	set -o pipefail; $(GO) test ./pkg/storage/bookie -count=1 -timeout 120m -run '^TestDamage$$' -bookie.damages $(DAMAGES) -v | grep -v ' cut '
	$(GO) test ./pkg/storage/bookie/metagroup -count=1 -run '^TestMetaLog' -v

campaign: campaign.$(or $(WHAT),none) ## one of these; ARGS overrides its flags, as in ARGS='-chaos.rounds 5'

campaign.storage: ## three or five bookies alone in virtual time, also with damaged files, SIMULATIONS runs
	$(GO) test ./pkg/storage/bookie -count=1 -timeout 120m -v -run '^TestSimulation' -bookie.sims $(SIMULATIONS)
	$(GO) test ./pkg/storage/bookie -count=1 -v -run '^(TestTornEnds|TestOverlappingFaults)$$' -bookie.sims 3 -bookie.overlaps 2

campaign.race: ## all unit tests with the race detector
	$(RACE) ./... $(ARGS)

campaign.properties: ## topics under random operations
	$(GO) test ./pkg/topics/subscription ./pkg/topics/topic ./pkg/broker/scalable -run '^TestRandom' -timeout 60m -properties.seeds 2000 $(ARGS)

campaign.model: ## a broker under random clients of both protocols, policies, pauses of days and crashes
	$(GO) test ./pkg/model -timeout 120m -properties.seeds 300 $(ARGS)

campaign.histories: ## clusters that share object stores, under random rollbacks, clones, restores, moves and damage
	$(GO) test ./pkg/backups/backup -run '^TestRandomHistories$$' -timeout 120m -properties.seeds 500 $(ARGS)

campaign.client: ## the broker's own client under random faults
	$(GO) test ./pkg/remote/client -run '^TestRandom' -client.seeds 2000 $(ARGS)

campaign.mutations: ## put faults into the code one by one: each must make a property, the model or the simulation fail
	$(call tool,mutate) $(ARGS) pkg/topics/subscription pkg/topics/topic pkg/model pkg/backups/backup cmd/internal/simulation

campaign.journal: ## crash, flip and cut the journal, and compare it with a model
	$(GO) test ./pkg/storage/journal -count=1 -timeout 60m -v -run 'Sweep|TestBitFlips|TestTruncatedFiles|TestRandom|Summar' -journal.sweeps 25 $(ARGS)

campaign.stress: ## every unit test 20 times, to find flaky ones
	$(GO) test -race -count=20 -timeout 60m ./pkg/... $(ARGS)

campaign.chaos: ## kill brokers and bookies that are built with the race detector
	$(GO) build -race -o $(BIN)/race/ ./cmd/...
	$(INTEGRATION) -timeout 60m -v -run TestChaos ./cluster -bin ../../$(BIN)/race -chaos.rounds 40 $(ARGS)

campaign.reliability: build ## kills, power cuts, partitions and clocks, as root; ARGS='-scale 0.05' for a short run
	$(RELIABILITY) $(ARGS) faults

campaign.upgrade: build ## a rolling restart under load from an earlier build, as root; ARGS='-from COMMIT_OR_DIR'
	$(RELIABILITY) $(ARGS) upgrade

campaign.zones: build ## an hour in three zones with every feature on, lost zones and an upgrade, as root; ARGS='-for 4m' for a short run
	cd integration && $(GO) run ./cmd/zones -bin ../$(BIN) $(ARGS)

campaign.secure: build ## with TLS, tokens and authorization: kills, a change of the CA under load, the client's first tier
	$(INTEGRATION) -timeout 30m -v -run '^Test(Kills$$|Chaos$$|Secure)' ./cluster -bin ../../$(BIN) -secure -chaos.rounds 5 $(ARGS)
	cd integration && $(GO) run ./cmd/clientsuite -bin ../$(BIN) -on secure -lists compat/clientsuite/t1.txt

campaign.bookies: build ## bookies alone: kills, pauses, lost and full disks; compares every copy of every entry
	$(INTEGRATION) -timeout 90m -v -run TestBookies ./storage \
		-bookies.kills 100 -bookies.all 10 -bookies.pauses 3 -bookies.moves 5 -bookies.full 3 $(ARGS)

campaign.bookies-race: ## a fifth of that, with the race detector and invariants
	$(GO) build -race -tags invariants -o $(BIN)/race/ ./cmd/...
	$(INTEGRATION) -timeout 90m -v -run TestBookies ./storage -bin ../../$(BIN)/race \
		-bookies.kills 20 -bookies.all 4 -bookies.pauses 1 -bookies.moves 2 -bookies.full 1 $(ARGS)

campaign.balance: build ## 200 topics, five of them hot, while brokers come and go: the load must even out
	$(INTEGRATION) -timeout 30m -v -run '^TestBalance$$' ./cluster -bin ../../$(BIN) -balance.phase 50s $(ARGS)

SERIALIZERS ?= $(BIN)/serializers
campaign.large: build ## messages of 32 MiB, also in replication, compaction and share groups; ARGS='-older DIR' adds a bookie of 0.4
	$(INTEGRATION) -timeout 15m -v -run 'LargestSize|LargeMessages' ./kafka -full $(ARGS)

campaign.registry: build ## Confluent's serializers for Python, Go and Node beside Pulsar's clients, while a broker is killed
	integration/serializers/install.sh "$(SERIALIZERS)"
	$(INTEGRATION) -timeout 15m -v -run 'TestConfluentSerializers|TestGeneratedPairsOfSchemas' ./kafka -registry.serializers "$(abspath $(SERIALIZERS))" $(ARGS)

campaign.fuzz: test.fuzz ## also the decoders of Kafka's batches, of Produce and of payloads, whose seeds make test runs
	$(UNIT) ./pkg/kafkalog/kafkabatch -run '^$$' -fuzz '^FuzzDecoders$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x
	$(UNIT) ./pkg/frontend/kafka -run '^$$' -fuzz '^FuzzProduce$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x
	$(UNIT) ./pkg/schemas/schemacodec -run '^$$' -fuzz '^FuzzCodec$$' -fuzztime $(FUZZTIME) -fuzzminimizetime 100x

campaign.moves: build ## move a topic every 2 s for ten minutes; prints the publish gap
	$(INTEGRATION) -timeout 60m -v -run '^TestMoves$$' ./cluster -bin ../../$(BIN) -moves.for 10m -moves.every 2s $(ARGS)

campaign.scalable: build ## ten minutes of splits, merges and kills under the V5 client; a split's pause beside Pulsar's; needs Maven and Java 21
	$(INTEGRATION) -timeout 60m -v -run '^Test(Load|Pauses)$$' ./scalable -bin ../../$(BIN) -scalable.for 10m -scalable.pauses 1m $(ARGS)

campaign.replication: build ## three clusters replicate for ten minutes, with kills, unloads and links that are cut or delayed
	$(INTEGRATION) -timeout 60m -v -run '^TestThreeClusters' ./replication -bin ../../$(BIN) -replication.for 10m $(ARGS)

campaign.pulsar: build ## replicate with Pulsar 4.2.4 and 5.0.1, both ways; needs Maven and Java 21
	$(INTEGRATION) -timeout 30m -v -run '^TestWithPulsar' ./replication -bin ../../$(BIN) -pulsar 4.2.4,5.0.1 $(ARGS)

campaign.bank: build ## transactions of both protocols move amounts for ten minutes, while brokers and bookies are killed
	$(INTEGRATION) -timeout 60m -v -run '^TestBank$$' ./cluster -bin ../../$(BIN) -bank.for 10m $(ARGS)

campaign.restores: build ## the bank works on while its cluster loses all disks and is restored, twenty times
	$(INTEGRATION) -timeout 60m -v -run '^TestBankAcrossRestores$$' ./cluster -bin ../../$(BIN) -restores 20 -full $(ARGS)

# The program of SeaweedFS, as from conda-forge.
WEED ?= weed
campaign.s3: build ## offloading to a SeaweedFS that loses answers, under kills and moves; needs WEED
	$(INTEGRATION) -timeout 30m -v ./stores -bin ../../$(BIN) -weed $(WEED) -full $(ARGS)

campaign.tables: build tabled $(READERS)/installed $(READERS)/spark.classpath $(READERS)/catalog.classpath ## Spark, S3, another catalog, 1,000 commits and ten minutes of kills; needs WEED and Maven
	$(TABLE_TESTS) -timeout 60m -v -tables.jars "$(abspath $(READERS))" -weed $(WEED) -tables.commits 1000 -full $(ARGS)

campaign.migration: build ## move a real Pulsar by docs/operating/migrating-from-pulsar.md; needs Maven and Java; ARGS='-migration.pulsar 5.0.1 -secure'
	$(INTEGRATION) -timeout 60m -v -run '^(TestGuide|TestEstatesOnPulsar)$$' ./migration -bin ../../$(BIN) -migration.pulsar 4.2.4 $(ARGS)

campaign.kafka-migration: build ## move a real Kafka with a Flink job, and time the copy beside MirrorMaker 2; needs Maven and Java
	$(INTEGRATION) -timeout 60m -v -run '^TestRealKafka$$' ./migration/kafka -bin ../../../$(BIN) -kafka.version 4.3.1 $(ARGS)

campaign.kafka-sources: build ## move and roll back two Kafkas on ZooKeeper and one of three brokers, under load; needs Maven and Java 17
	$(INTEGRATION) -timeout 60m -v -run '^TestSources$$' ./migration/kafka -bin ../../../$(BIN) -kafka.sources . $(ARGS)

campaign.functions: build ## functions and a sink on Pulsar's own worker, with TLS, tokens and kills; needs Maven and Java 21
	$(INTEGRATION) -timeout 30m -v ./functions -bin ../../$(BIN) -functions.pulsar 5.0.1 $(ARGS)

KEYCLOAK_VERSION := 26.5.6
KEYCLOAK         := $(BIN)/keycloak-$(KEYCLOAK_VERSION)
$(KEYCLOAK):
	mvn -q -B dependency:copy -Dartifact=org.keycloak:keycloak-quarkus-dist:$(KEYCLOAK_VERSION):tar.gz -DoutputDirectory=$(BIN)
	tar -xzf $(BIN)/keycloak-quarkus-dist-$(KEYCLOAK_VERSION).tar.gz -C $(BIN)

campaign.sign-in: build $(NODE_TOOLS) $(KEYCLOAK) ## the console and geminga login with a real Keycloak; needs Maven, Java 17 and Chromium
	$(INTEGRATION) -timeout 20m -v -run TestKeycloak ./console -console.keycloak "$(abspath $(KEYCLOAK))" $(ARGS)

campaign.full-size: build ## the integration tests at their full sizes, which make test reduces
	$(INTEGRATION) -p 1 -parallel 1 -timeout 60m -v . $(SUBJECTS) -full $(ARGS)

campaign.collector: build otelcol ## export every metric, logs and traces to a real OpenTelemetry Collector
	$(INTEGRATION) -v -run '^TestCollector$$' ./telemetry -bin ../../$(BIN) -otelcol ../../$(BIN)/otelcol $(ARGS)

campaign.install: stage ## the packages and a clone of HEAD in an empty Debian; needs root, mmdebstrap and systemd-nspawn
	cd integration && CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout 30m -v -run TestEmptyMachine ./deploy/install -machines "$(abspath $(BIN))/_install" $(ARGS)

campaign.testcontainers: test-image ## Testcontainers for Go and Java, Compose and docker run with that image; needs Docker and Maven
	cd integration/deploy/testsuites && $(AS_BUILD) $(GO) test -count=1 -timeout 20m -v $(ARGS)

campaign.chart: images ## lint the Helm chart and run its pods; needs Helm and Docker
	cd integration && CGO_ENABLED=0 $(GO) test -trimpath -count=1 -timeout 30m -v -run TestChart ./deploy/install -chart $(ARGS)

campaign.kubernetes: build ## install, upgrade, scale and repair on a real Kubernetes under load, as root; see integration/deploy/kubernetes/campaign.sh
	integration/deploy/kubernetes/campaign.sh $(BIN) $(ARGS)

otelcol:
	CGO_ENABLED=0 $(GO) build -C tools/otelcol -trimpath -o $(abspath $(BIN))/otelcol .

## Measure (docs/reference/performance.md); BENCH overrides the flags, as in BENCH='-count 100000'
.PHONY: perf bench measure

perf: build ## real clients under the loads of an IoT platform, as bin/report/report.html; ARGS='--against ADDRESS', ARGS=--help
	$(AS_BUILD) $(GO) build -C integration -o "$(abspath $(BIN))/" ./cmd/perf
	$(BIN)/perf --bin $(BIN) --profile $(ARGS)

bench: build ## throughput and CPU time of the whole path
	$(RUN_BENCH) $(BENCH)

measure: measure.$(or $(WHAT),none) ## one of these

measure.peers: ## the headline rows beside Pulsar, Kafka and JetStream, standalone and replicated, within 32 minutes; needs Maven and Java 21
	$(MAKE) perf ARGS='headline --against protocol=kafka --peers all --within 32m --rounds 2 --set warmup=2s --set duration=4s --profile=false $(BENCH)'

measure.kafka: build ## writing, reading and idling with Kafka's Java client, beside Kafka; needs Maven and Java 21; BENCH=everyday, BENCH=-help
	cd integration && $(AS_BUILD) $(GO) run ./cmd/kafkaperf -bin ../$(BIN) $(BENCH)

measure.cores: build ## locks and serial goroutines with GOMAXPROCS=32, and a burst that meets daemons on one processor
	cd integration && $(AS_BUILD) $(GO) run ./cmd/cores -bin ../$(BIN) -out ../$(BIN)/cores $(BENCH)

measure.delivery: build ## the cost of a delivery, by subscription type, consumers and acknowledgements
	$(RUN_BENCH) -count 200000 $(BENCH) cost

measure.sweep: build ## throughput by numIOThreads and by dispatcherMaxReadBatchSize
	$(RUN_BENCH) -producers 500 -count 300000 $(BENCH) sweep

measure.otlp: build ## CPU time with OTLP off, on, and with 1 % of traces
	$(RUN_BENCH) -rounds 3 $(BENCH) otlp

measure.topics: build ## lists, stats, a policy change and a scrape with 10,000 open topics
	$(INTEGRATION) -v -run TestAdminOfManyTopics ./scale -admin.topics 10000 $(BENCH)

measure.recovery: build ## 10,000 topics after kill -9 and SIGTERM; seeks by time among 2,000,000 entries
	$(INTEGRATION) -timeout 30m -v -run '^TestRecovery(OfManyTopics|AndSeek)$$' ./scale -recovery.topics 10000 -recovery.entries 2000000 $(BENCH)

measure.idle: build ## time and memory of 100,000 topics, of which 1,000 are busy, before and after kill -9
	$(INTEGRATION) -timeout 30m -v -run '^TestRecoveryAmongIdleTopics$$' ./scale -idle.topics 100000 $(BENCH)

measure.console: build $(NODE_TOOLS) ## the console with 10,000 topics: the time to a usable list, and the broker's CPU time for each open page
	$(INTEGRATION) -timeout 30m -v -run TestConsoleAtScale ./console -browser -console.topics 10000 $(BENCH)

measure.scrape: ## time, memory and size of /metrics at 10,000 topics, in one process
	$(GO) test ./pkg/broker/stats -run '^$$' -bench BenchmarkScrape -benchtime 10x $(BENCH)

measure.connections: build ## 10,000 idle connections, and 5,000 clients that reconnect at once
	cd integration && $(GO) run ./cmd/connections -bin ../$(BIN) $(BENCH)

measure.registry: build ## publishing with one schema in the registry, and with 100,000
	$(INTEGRATION) -timeout 60m -v -run TestManySchemas ./kafka -registry.schemas 100000 $(ARGS)

measure.share: build ## rate and CPU time of a share group beside Kafka's; needs Maven and Java 21
	$(INTEGRATION) -timeout 60m -v -run '^TestShareRate$$' ./kafka -bin ../../$(BIN) -share.records 3000000 $(BENCH)

measure.crossings: build ## how often a byte crosses zones, by the counters of the sockets; needs ss
	$(INTEGRATION) -timeout 20m -v -run '^TestCrossings$$' ./kafka -bin ../../$(BIN) -crossings.for 20s $(BENCH)

measure.outage: build ## how long the clients of both protocols pause when a zone goes silent, as root; needs Maven, Java and Python
	cd integration && $(AS_BUILD) $(GO) run ./cmd/outage -bin ../$(BIN) -work ../$(BIN)/outage $(BENCH)

measure.flood: build ## a tenant that floods three brokers at its limits, and the latency of a quiet one
	$(INTEGRATION) -timeout 10m -v -run '^TestFlood$$' ./kafka -bin ../../$(BIN) -flood.for 30s $(BENCH)

measure.keyshared: build ## rate and CPU time of Key_Shared on Kafka's batches; BENCH='-keyshared.other DIR' takes turns with another build
	$(INTEGRATION) -timeout 60m -v -run '^TestKeySharedRate$$' ./kafka -bin ../../$(BIN) -keyshared.records 1000000 $(BENCH)

measure.websocket: build ## memory of 5,000 WebSockets, and of consumers that do not read
	$(INTEGRATION) -v -run '^TestManySockets$$' ./scale -websocket.sockets 5000 $(BENCH)

measure.tls: build ## CPU time with and without TLS; memory of TLS connections, and 5,000 that reconnect at once
	$(RUN_BENCH) -rounds 3 $(BENCH) tls
	cd integration && $(GO) run ./cmd/connections -bin ../$(BIN) -tls -idle 5000 -dialers 5000

measure.transactions: build ## transactions a second and the time of a commit; BENCH='-url URL' or '-kafka HOST:PORT' for any server
	cd integration && $(GO) run ./cmd/transactions -bin ../$(BIN) $(BENCH)

measure.storage: ## bookies beside the bare disk, raft-wal and raft-boltdb
	cd integration && $(GO) run ./cmd/storagebench $(BENCH)

measure.failover: build ## the time without receipts after 50 kills of a topic's broker, as root
	$(RELIABILITY) $(BENCH) failover

measure.replication: build ## rate and CPU time of geo-replication beside Pulsar's, with and without a delay; needs Maven and Java
	$(INTEGRATION) -timeout 60m -v -run '^TestRateAndCPU$$' ./replication -bin ../../$(BIN) -replication.entries 500000 $(BENCH)

measure.verify: build ## time of geminga migrate verify for a million and ten million messages on Pulsar 5.0.1; needs Maven and Java 21
	$(INTEGRATION) -timeout 120m -v -run '^TestVerifyTime$$' ./migration -bin ../../$(BIN) -migration.pulsar 5.0.1 -migration.verify 1000000,10000000 $(BENCH)

measure.stores: build ## reading history from SeaweedFS beside its bare rate, and the time of a restore of 10 GiB; needs WEED
	$(INTEGRATION) -timeout 60m -v -run '^Test(ReadingHistory|TimeOfARestore)$$' ./stores -bin ../../$(BIN) -weed $(WEED) \
		-history.mb 2048 -restore.mb 10240 $(BENCH)

measure.tables: build tabled $(READERS)/installed $(READERS)/connect.classpath $(READERS)/catalog.classpath ## tabled beside Iceberg's sink for Kafka Connect, and with 1,000 tables; needs Maven and Java 17
	$(TABLE_TESTS) -timeout 60m -v -run '^Test(Rate|ManyTables)$$' -tables.jars "$(abspath $(READERS))" -tables.rows 5000000 -tables.count 1000 $(BENCH)

measure.restart: build ## a bookie's start after a kill, with 1, 5 and 10 GiB
	cd integration && $(GO) run ./cmd/restart -bin ../$(BIN) $(BENCH)
	cd integration && $(GO) run ./cmd/restart -bin ../$(BIN) -entry 1024 $(BENCH)

## Regenerate committed files
.PHONY: gen conf docs screenshots pgo

gen: ## rpc/, from the .proto files
	$(call tool,gen)

conf: PGO = off
conf: build tabled ## deploy/conf, from the daemons' settings
	env -i ./$(BIN)/brokerd config > deploy/conf/brokerd.conf
	env -i ./$(BIN)/bookied config > deploy/conf/bookied.conf
	env -i ./$(BIN)/tabled config > deploy/conf/tabled.conf

docs: ## the tables of docs/reference/admin.md and docs/reference/metrics.md, and the JSON Schema of declarations, from the code
	$(GO) test ./pkg/cli/declare -run JSONSchema -update
	$(GO) test ./pkg/frontend/admin -run Manual -update
	$(GO) test ./pkg/observe/telemetry -run TestCatalog -update

screenshots: build $(NODE_TOOLS) ## docs/images/console/*.png, made small by pngquant; every page in both themes and at phone width in bin/screenshots
	$(INTEGRATION) -timeout 30m -v -run TestScreenshots ./console -browser -console.screenshots "$(abspath $(BIN))/screenshots"
	for name in overview-light subscriptions-light messages-dark; do pngquant --force --strip --speed 1 --nofs -o docs/images/console/$$name.png $(BIN)/screenshots/$$name.png || exit; done

PROFILES := $(BIN)/profiles
pgo: build ## cmd/daemons.pgo, the profile that builds are optimised with
	rm -rf $(PROFILES) && mkdir -p $(PROFILES)/key-shared $(PROFILES)/shared $(PROFILES)/publish
	$(RUN_BENCH) -producers 500 -count 1500000 -subscription Key_Shared -consumers 20 -profile ../$(PROFILES)/key-shared
	$(RUN_BENCH) -count 1500000 -consumers 4 -profile ../$(PROFILES)/shared
	$(RUN_BENCH) -count 2000000 -profile ../$(PROFILES)/publish
	$(MAKE) -o build perf ARGS='goals --rounds 0 --disk=false --out $(PROFILES)/standalone'
	$(call tool,pgo) cmd/daemons.pgo $(PROFILES)/*/*[0-9].prof $(PROFILES)/standalone/*.pprof

test.% lint.% campaign.% measure.%:
	@echo 'make $(basename $@): WHAT must be one of:' $$(sed -n 's/^$(basename $@)\.\([a-z-]*\):.*/\1/p' Makefile) >&2; exit 2
