.PHONY: help run demo demo-light drill cluster deploy-demo dist package image docs test test-integration test-all verify fix chaos chaos-mutants soak coverage fuzz bench profile

help: ## List the targets (default)
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: ## Install build dependencies, build, and monitor this host; ARGS='…' is passed to `bellwether run`, FEATURES=aws adds an SDK
	@scripts/run $(ARGS)

demo-light: ## Start three nodes, two teams and a menu of things to break, on the build of `make run` and without root
	@scripts/estate demo-light $(ARGS)

demo: ## The same with databases, Kubernetes and Pulsar, and as root in three regions; ARGS='--parts web redis' selects parts
	@scripts/estate demo $(ARGS)

drill: ## Break the demo and its monitor at random, and count the pages; ARGS='--rounds 30 --seed 7'
	@scripts/estate drill $(ARGS)

cluster: ## Start a three-node cluster on this machine; HISTORY=thanos stores its history in a local Thanos
	@scripts/cluster

deploy-demo: ## Demo: run the Helm chart on real kubelets through failures, an upgrade and scaling; needs root
	@KEEP='$(KEEP)' scripts/deploy-demo

dist: ## Build a release for glibc 2.28 and later: archives, Debian and RPM packages, images, the chart and checksums
	@scripts/dist

package: ## Build a Debian package for this system, and print its path; BIN=bellwether-agent selects the agent, FORMAT=rpm an RPM
	@scripts/package

image: ## Build a container image, without a daemon, and print its path; BIN=bellwether-agent selects the agent
	@scripts/image

docs: ## Build the manual as a searchable site, and print the path of its first page
	@scripts/docs

test: ## Run the tests that need no external server; CRATE=model selects one crate
	@scripts/test $(CRATE)

test-integration: ## Run the tests against real components; AREA='pulsar ui' selects areas
	@scripts/test-integration $(AREA)

test-all: ## Run .ci/run, the other integration areas and feature sets, and rustdoc; needs root; PART=rustdoc selects one part
	@scripts/test-all $(PART)

verify: ## Check formatting, types, lints and licences; changes nothing
	@scripts/verify

coverage: ## Report line coverage per crate; fails below the minimum
	@scripts/coverage

fuzz: ## Fuzz the parsers of untrusted input; TARGET=cursor SECONDS=600
	@scripts/fuzz $(or $(TARGET),all) $(or $(SECONDS),60)

chaos: ## Inject faults into real nodes and check the invariants; ROWS=11,dns ROUNDS=3 runs a subset
	@ROWS='$(ROWS)' ROUNDS='$(ROUNDS)' SEED='$(SEED)' ARGS='$(ARGS)' scripts/chaos run

chaos-mutants: ## Verify that every seeded bug is detected, and report the scenario and round
	@BUGS='$(BUGS)' ROUNDS='$(ROUNDS)' SEED='$(SEED)' ARGS='$(ARGS)' scripts/chaos mutants

soak: ## Inject a fault into three nodes every minute for an hour; checks uptime, pages, the Pulsar topic and memory; MINUTES=90
	@MINUTES='$(MINUTES)' SEED='$(SEED)' ARGS='$(ARGS)' scripts/chaos soak

bench: ## Run the headline benchmarks and write their tables (not part of CI); ONLY=checks runs one; ARGS='--pairs 1 --quick'
	@scripts/bench $(if $(ONLY),--only $(ONLY)) $(ARGS)

profile: ## Generate a flame graph of the nodes in a benchmark; ONLY=nodes selects it
	@scripts/profile $(or $(ONLY),nodes) $(ARGS)

fix: ## Apply formatting and lint fixes, and update generated files
	@scripts/fix
