# Runs the same make targets as .ci/run, with all of their cases, and a short test on Windows and macOS. It publishes nothing.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yml
  schedule:
    - cron: "0 5 * * 1" # a new release of a dependency can break `make test-versions`

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: python:3.15-bookworm
      options: --init --shm-size=4g # the tests store their files in /dev/shm
    strategy:
      fail-fast: false
      matrix:
        target: [test, docs, test-slow, test-hosting, test-dist, test-versions, test-brokers]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # For RabbitMQ, actionlint, Mailpit, MinIO and Gitea.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/install
      - run: make ${{ matrix.target }}

  laptop:
    name: the demo and the README on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 15
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: python -m pip install --upgrade pip
      - run: python -m pip install -c constraints.txt ".[django,fastapi,flask,postgres]" --group laptop
      - run: python -m pytest --noconftest tests/system/laptop
