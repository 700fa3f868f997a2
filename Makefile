# The entry point for developers and for CI. `make` alone lists the targets.
SHELL := /bin/bash
# Prefer the system's Python if it has the version of `python3` and the venv module. Distributions
# optimize their builds and pyenv does not, so the tests run faster. `make PYTHON=...` selects another.
VERSION_OF := -c 'import ensurepip, sqlite3, sys; print(sys.implementation.cache_tag)' 2> /dev/null
PYTHON ?= $(if $(filter $(shell python3 $(VERSION_OF)),$(shell /usr/bin/python3 $(VERSION_OF))),/usr/bin/python3,python3)
VENV := .venv
BIN := $(VENV)/bin
PIP_INSTALL := $(BIN)/python -m pip install --disable-pip-version-check -c constraints.txt
INSTALL := $(PIP_INSTALL) --quiet
# Shortens pip's output to one line per package. Errors go to standard error, and are not filtered.
PROGRESS := { while read -r verb name _; do case "$$verb $$name" in \
	"Collecting "*) echo "  $${name%%[<>=!~]*}";; "Installing collected") echo "Unpacking";; esac; done; }
# Always cache bytecode. Many tests start processes, which would spend a quarter of their time compiling.
export PYTHONDONTWRITEBYTECODE :=
# Four workers suit two cores, because a test spends half of its time waiting for a process, a disk or a network.
WORKERS ?= 4
PYTEST := $(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -q
# With PART=2/3, test-slow and test-versions run only the second third of each test's cases.
ONLY_PART := $(if $(PART),-p tests.support.parts --part=$(PART))

.DEFAULT_GOAL := help
.PHONY: help setup setup-ci demo cells test test-main test-slow test-deployment test-upgrade test-ordinary test-cluster test-hosting test-brokers test-debian-postgres dist test-dist test-versions test-release long explore conform check bench sizing clean pins

help: ## Print this list
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## (.*)/  make \1\t\2/' | expand -t 30

# The pip that comes with Python is often old: it is slower, and lacks --group.
$(VENV)/.created:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2> /dev/null || { \
	  echo "Landed needs Python 3.15 or newer, but '$(PYTHON) --version' prints: $$($(PYTHON) --version 2>&1)"; \
	  echo "Install Python 3.15 or newer, and select it, as in: make $(MAKECMDGOALS) PYTHON=python3.15"; exit 1; } >&2
	@$(PYTHON) -c 'import ensurepip, venv' 2> /dev/null || { \
	  echo "$(PYTHON) cannot create a virtual environment, because it lacks the module venv or ensurepip."; \
	  $(PYTHON) -c 'import sys; print("On Debian or Ubuntu, run: sudo apt-get install python3.%d-venv" % sys.version_info[1])'; exit 1; } >&2
	@echo "Creating $(VENV) with $(PYTHON)"
	@$(PYTHON) -m venv $(VENV)
	@echo "Upgrading pip"
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --upgrade pip
	@touch $@

# Only what the demo needs, so that the first `make demo` starts sooner.
$(VENV)/.demo: pyproject.toml constraints.txt | $(VENV)/.created
	@echo "Installing Landed and FastAPI (only the first time)"
	@set -o pipefail; $(PIP_INSTALL) --no-compile -e '.[fastapi]' | $(PROGRESS)
	@touch $@

# The tests import only a part of these packages, and compile that part.
$(VENV)/.dev: pyproject.toml constraints.txt | $(VENV)/.created
	@echo "Installing Landed with all extras and the development tools"
	@set -o pipefail; $(PIP_INSTALL) --no-compile -e '.[all]' --group dev | $(PROGRESS)
	@touch $(VENV)/.demo $@

setup: $(VENV)/.dev ## Create .venv with what `make test` needs

setup-ci: $(VENV)/.slow $(VENV)/.hosting $(VENV)/.release $(VENV)/.docs ## Install what all of CI's targets need

demo: $(VENV)/.demo ## Start the demo and print its URL (no services needed)
	@echo "Starting the demo. Stop it with Ctrl-C."
	@$(BIN)/python -m demo

cells: setup ## Start the example of two cells; needs haproxy; options: ARGS=--help
	@$(BIN)/python -m examples.applications.cells.local $(ARGS)

test: setup ## The checks and the main test suite, in under five minutes
	@$(MAKE) --no-print-directory --jobs 2 check test-main

test-main: setup ## The main test suite, without the checks
	@# Compile the tests once. Otherwise every pytest worker would compile them.
	@$(BIN)/python -m pytest --collect-only -qq > /dev/null 2>&1 || true
	$(PYTEST) -m 'not long and not slow'

$(VENV)/.slow: $(VENV)/.dev
	$(INSTALL) --no-compile --group slow
	$(INSTALL) --no-compile --no-deps --upgrade --target $(VENV)/paddle --group paddle
	@rm -rf $(VENV)/paddle/tests $(VENV)/paddle/examples
	@touch $@

test-slow: $(VENV)/.slow ## The tests that the main suite leaves out, and those in browsers
	$(PYTEST) $(ONLY_PART) -m 'slow and not long'
	@# Fewer workers, because each starts its own browsers.
	$(PYTEST) $(ONLY_PART) -n 2 -m 'not long' tests/system/browser

test-deployment: setup ## A deploy, a failover and a restore under load; needs postgresql and pgbouncer
	$(BIN)/python -m pytest -n 4 -q -o faulthandler_timeout=850 tests/system/deployment

test-upgrade: setup ## From a killed 0.4.0, 0.5.0 and 0.6.0 under traffic to the working tree; needs the Git history
	$(BIN)/python -m pytest -n 3 --dist loadfile -q -o faulthandler_timeout=850 tests/system/upgrade $(ARGS)

test-ordinary: setup ## Deploys, outages and bad releases with default settings; needs postgresql and prometheus; options: ARGS=--help
	$(BIN)/python -m tests.system.ordinary_days $(ARGS)

$(VENV)/.cluster: $(VENV)/.dev
	$(INSTALL) --group cluster
	@touch $@

test-cluster: $(VENV)/.cluster ## Switchovers and crashes on Patroni; needs postgresql, etcd-server and haproxy; options: ARGS=--help
	$(BIN)/python -m tests.system.cluster $(ARGS)

$(VENV)/.hosting: $(VENV)/.dev
	$(INSTALL) --no-compile --group hosting
	@touch $@

test-hosting: $(VENV)/.hosting ## Each framework on real servers, drivers and poolers; needs postgresql and pgbouncer; options: ARGS=--help
	$(BIN)/python -m tests.system.hosting $(ARGS)

test-brokers: $(VENV)/.slow ## The inbox and the outbox on Kafka, RabbitMQ and NATS; installs the first two
	$(BIN)/python -m tests.support.brokers
	LANDED_TEST_BROKERS=kafka,rabbitmq,nats $(BIN)/python -m pytest -q -m 'not long' tests/system/brokers

.PHONY: test-broker-clusters
test-broker-clusters: setup ## Killed, frozen and restarted nodes of Kafka and RabbitMQ; installs both; options: ARGS=--help
	$(BIN)/python -m tests.system.broker_clusters $(ARGS)

test-debian-postgres: $(VENV)/.slow ## The tests that use PostgreSQL, on the server that the distribution installed
	LANDED_TEST_POSTGRES=debian $(PYTEST) -m 'postgres and not long'

$(VENV)/.release: pyproject.toml constraints.txt | $(VENV)/.created
	$(INSTALL) --no-compile --group release
	@touch $@

dist: $(VENV)/.release ## Build an sdist and, from it, a wheel in dist/; publishes nothing
	rm -rf dist
	$(BIN)/python -m build --quiet
	$(BIN)/twine check --strict dist/*

test-dist: setup dist ## Check the contents of dist/, and run each extra alone in a new environment; installs Kafka and RabbitMQ
	$(BIN)/python -m tests.support.brokers
	LANDED_TEST_BROKERS=kafka,rabbitmq,nats $(BIN)/python -m pytest -q tests/system/smoke/check_dist.py $(ARGS)

test-versions: $(VENV)/.release ## Test with the lowest and with the newest dependencies; options: ARGS=--help
	$(BIN)/python -m tools.versions $(ONLY_PART) $(ARGS)

.PHONY: test-windows
test-windows: setup $(VENV)/.release ## The demo and the README's examples on CPython for Windows; needs wine, wine64, binutils and micromamba
	$(BIN)/mypy --platform win32 --no-warn-unreachable --cache-dir .mypy_cache/win32
	$(BIN)/python -m tests.system.laptop.wine $(ARGS)

test-release: test-slow test-windows test-deployment test-upgrade test-ordinary test-cluster test-broker-clusters test-debian-postgres ## What .ci/run leaves out: all slow cases, the rehearsals, a second PostgreSQL, more tests of versions, loads and mutations
	$(MAKE) --no-print-directory test-versions ARGS=--release
	$(PYTEST) -m long tests/system/cost tests/simulation/test_mutations.py

long: $(VENV)/.slow ## The tests with many more seeds, kills and rows
	LANDED_TEST_LONG=1 $(PYTEST) --timeout 3600 -o faulthandler_timeout=3500
	LANDED_TEST_LONG=1 $(PYTEST) --timeout 3600 -o faulthandler_timeout=3500 tests/system/brokers tests/system/browser

explore: setup ## Simulate the event log under faults; options: make explore ARGS=--help
	$(BIN)/python -m tests.simulation.fleet $(ARGS)

conform: setup ## Check every storage engine against the log's requirements; options: ARGS=--help
	$(BIN)/python -m tests.log.conformance $(ARGS)

check: setup ## Format, lint, types and the direction of imports
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/lint-imports --no-cache
	$(BIN)/mypy

$(VENV)/.docs: $(VENV)/.slow
	$(INSTALL) --no-compile --group docs
	@touch $@

.PHONY: docs
docs: $(VENV)/.docs ## Build the documentation in build/docs; any warning or broken link is an error
	rm -rf build/docs
	$(BIN)/python -m sphinx -q -W --keep-going -E -d build/doctrees docs build/docs
	$(BIN)/python -m pytest -q tests/project/site
	@echo "Open file://$(abspath build/docs/index.html)"

$(VENV)/.bench: $(VENV)/.dev
	$(INSTALL) --group bench
	@touch $@

bench: $(VENV)/.bench ## Compare with other job queues and hand-written code; needs redis-server; options: ARGS=--help
	$(BIN)/python -m benchmarks $(ARGS)

.PHONY: compare
compare: $(VENV)/.bench ## Print the table of docs/compared.md; Temporal's rows need temporalio-cli; options: ARGS=--help
	$(BIN)/python -m benchmarks.compare $(ARGS)

sizing: setup ## Measure the tables of docs/operations/sizing.md; options: ARGS=--help
	$(BIN)/python -m benchmarks.sizing $(ARGS)

clean: ## Remove .venv and all build output
	rm -rf $(VENV) .landed-demo .landed-cells build dist

pins: setup-ci ## Write the installed versions into constraints.txt
	(echo "# Versions that were tested together: names and versions only. Renew: make pins"; \
	 $(BIN)/python -m pip freeze --exclude-editable | grep -v '@ ') > constraints.txt
