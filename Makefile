# Each target is one line of cargo or of a script. `make` alone lists them.

# Where build output goes: CARGO_TARGET_DIR if that is set, else ASTERISM_BUILD_CACHE, else target/. A directory outside
# of the clone keeps the compiled dependencies for the next clone. Clones that are used at the same time need one each:
# cargo compares modification times, and would mix up their programs.
ifdef ASTERISM_BUILD_CACHE
export CARGO_TARGET_DIR ?= $(ASTERISM_BUILD_CACHE)
endif

# Tools that build an emulated machine from Debian packages.
EMULATION := mmdebstrap genext2fs
# What the laboratory's tests of libvirt and of the router guide run. Up to Debian 12, libvirt-daemon contains the
# network driver.
VM_TOOLS := libvirt-daemon libvirt-daemon-driver-qemu optional:libvirt-daemon-driver-network libvirt-clients \
	qemu-system-x86 ipxe-qemu dnsmasq-base keepalived busybox

# For the tests of `asterctl web`, the HTTP API, the packages, and of certificates after years.
CLIENTS := chromium chromium-driver python3-venv dpkg-dev rpm libfaketime
# For the test of subnets. None of them starts a service by itself.
DHCP_CLIENTS := isc-dhcp-client udhcpc dhcpcd-base systemd libfaketime
EXTERNAL := $(EMULATION) $(VM_TOOLS) $(CLIENTS) $(DHCP_CLIENTS) nftables etcd-server etcd-client
# For .ci/lint-scripts.sh.
LINTERS := shellcheck python3-venv

# The number of cases of each property test in `make test`. Empty: as many as the test asks for, mostly 256.
PROPTEST_CASES ?= 32

# `make demo`, `make test` and `make check` share a build with little optimisation. Empty: they use the same build as
# the tests that judge times or run many cases.
QUICK_BUILD ?= RUSTC_WORKSPACE_WRAPPER="$(CURDIR)/.ci/quick-rustc.sh"

# Bash would start its own timer, which has the same name, at this value.
unexport SECONDS

# The cargo profile of the programs in packages. PROFILE=dev is quicker, for trying the packages.
PROFILE := dist
PACKAGED := $(or $(CARGO_TARGET_DIR),target)/$(patsubst dev,debug,$(PROFILE))

.DEFAULT_GOAL := help
.PHONY: help setup build deb rpm npm release demo check test test-lab test-external test-all soak upgrade-test install-test first-ping-test host-test e2e-kernel lint audit fmt bench cost chaos chaos-long chaos-self-test fuzz

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

setup: ## install or name what is missing, and compile RocksDB once
	@.ci/setup.sh

build: setup ## build the programs, optimised
	cargo build --release --workspace --bins

deb: ## build Debian packages of the daemon and the CLI, in target/deb
	@.ci/setup.sh dpkg-dev
	cargo build --profile $(PROFILE) --locked --package asterismd --package asterctl --bins
	cluster-config/packaging/deb.sh --binaries $(PACKAGED)

rpm: ## build RPM packages with the same files, in target/rpm
	@.ci/setup.sh rpm
	cargo build --profile $(PROFILE) --locked --package asterismd --package asterctl --bins
	cluster-config/packaging/rpm.sh --binaries $(PACKAGED)

npm: ## build the npm archive of the plugin for Xen Orchestra, in target/npm
	cluster-config/packaging/npm.sh

release: ## build all packages of a release; refuses an audit that is older than a month
	.ci/dependencies.py release
	$(MAKE) deb rpm npm

# With --examples, cargo selects the features that the tests need, so `make test` reuses this build.
# Status 75 means that the machine was too busy for some steps, which the demo has said.
demo: setup ## run three controllers and nine hosts in the laboratory, and inject failures
	$(QUICK_BUILD) cargo build --workspace --bin asterismd --bin asterctl --bin asterism-lab --examples --locked
	@$(or $(CARGO_TARGET_DIR),target)/debug/asterism-lab demo || { [ $$? = 75 ] && [ -z "$$CI" ]; }

check: lint ## run lint and the tests that need no laboratory
	$(QUICK_BUILD) PROPTEST_CASES=$(PROPTEST_CASES) .ci/test.sh --quick

test: setup ## run the pure tests, the components, and each feature once on real switches; works on a busy machine
	$(QUICK_BUILD) PROPTEST_CASES=$(PROPTEST_CASES) .ci/test.sh

test-lab: setup ## run the other tests on real switches, which judge times and duplicates; needs an idle machine
	.ci/test.sh --lab

test-external: lint ## run lint and the tests that need other software: Chromium, libvirt, an emulated kernel, ...
	@.ci/setup.sh $(EXTERNAL)
	.ci/test.sh --external

test-all: test ## run these three, all cases of the properties, the slow tests and 3,000 fixed seeds
	@.ci/setup.sh $(EXTERNAL) $(LINTERS)
	$(QUICK_BUILD) PROPTEST_CASES= .ci/test.sh --rest

soak: build ## search for new faults with fresh seeds and long chaos, and try the benchmarks: over an hour; SECONDS=N sets the time of its two longest parts
	seed=$$(date +%s) && echo "PROPTEST_RNG_SEED=$$seed" && PROPTEST_RNG_SEED=$$seed PROPTEST_CASES=1000 .ci/test.sh --quick
	cargo run --release --bin asterism-chaos -- sim --fresh $(or $(SECONDS),1200)
	seed=$$(date +%s) && cargo run --release --bin asterism-chaos -- protocol --seeds $$seed..$$((seed + 200))
	cargo run --release --bin asterism-chaos -- run --for $(or $(SECONDS),1200)
	@.ci/setup.sh $(EXTERNAL)
	.ci/test.sh --benchmarks

upgrade-test: ## test a rolling upgrade from the last release, or FROM=COMMIT, and a rollback, while VMs send traffic
	@.ci/setup.sh dpkg-dev
	chaos-tests/releases/upgrade-test.sh $(FROM)

install-test: deb ## as root: install, upgrade and purge the packages on new Debian 12 and 13 systems; BUILD=1 builds them there, README=1 runs demo and test there
	@.ci/setup.sh mmdebstrap systemd-container
	chaos-tests/releases/install-test.sh $(if $(BUILD),--build) $(if $(README),--readme) $(or $(FROM),bd983e3) $(or $(RELEASES),bookworm trixie)

first-ping-test: deb ## as root: follow README on new Debian systems, from the packages to a network with a gateway and a firewall
	@.ci/setup.sh mmdebstrap systemd-container udhcpc
	chaos-tests/releases/first-ping.sh $(RELEASE)

host-test: setup ## as root: run `host prepare --encryption` on new Debian 12 and 13 systems
	@.ci/setup.sh mmdebstrap systemd-container
	cargo build --workspace --bins --locked
	chaos-tests/releases/host-test.sh $(or $(CARGO_TARGET_DIR),target)/debug/asterctl $(or $(RELEASES),bookworm trixie)

audit: ## compare Cargo.lock with RustSec's advisories; ADVISORY_DB=DIR names a clone of them
	.ci/audit.sh $(ADVISORY_DB)

lint: ## check formatting, clippy, documentation, scripts, licences and the last audit
	@.ci/setup.sh $(LINTERS)
	.ci/lint.sh

fmt: ## format all code
	cargo fmt --all

e2e-kernel: build ## test plain and encrypted networks, gateways, firewalls and subnets on the kernel datapath, in an emulated machine: make e2e-kernel IKE=libreswan TIMES=10
	@.ci/setup.sh $(EMULATION)
	chaos-tests/kernel/run.sh firewall
	chaos-tests/kernel/run.sh addresses
	chaos-tests/kernel/run.sh encrypted $(or $(IKE),strongswan) $(TIMES)
	chaos-tests/kernel/run.sh guards
	chaos-tests/kernel/run.sh mesh $(or $(IKE),strongswan)
	chaos-tests/kernel/run.sh shared $(or $(IKE),strongswan)
	chaos-tests/kernel/run.sh options $(or $(IKE),strongswan)
	chaos-tests/kernel/run.sh plain
	chaos-tests/kernel/run.sh failover strongswan $(or $(TIMES),4)
	chaos-tests/kernel/run.sh gateway

bench: setup ## measure everything (hours); ONLY=overview gives the figures of BENCHMARKS, and docs/internals/MEASURING.md lists the other sections
	.ci/bench.sh $(ONLY)

cost: setup ## compare three asterismd with three etcd: writes, reads, failover, memory (two minutes)
	.ci/bench.sh cost

chaos: build ## inject faults into simulated and real clusters, with new seeds (eight minutes)
	cargo run --release --bin asterism-chaos -- sim --fresh 300
	cargo run --release --bin asterism-chaos -- run --for 180

chaos-long: build ## inject all faults into real controllers and hosts, for two hours or SECONDS=N
	cargo run --release --bin asterism-chaos -- run --for $(or $(SECONDS),7200)

chaos-self-test: build ## check that the chaos tests detect deliberate bugs
	cargo run --release --bin asterism-chaos -- self-test
	cargo run --release --bin asterism-chaos -- self-test --processes

fuzz: setup ## fuzz the parsers of untrusted input, a minute each (needs cargo-fuzz)
	chaos-tests/fuzz/fuzz.sh 60
