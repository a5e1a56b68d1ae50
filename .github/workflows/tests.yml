# Runs the checks. This workflow passes actionlint, but it has not been run on GitHub yet.
name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.13"]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: make test PYTHON=python ARGS=--junitxml=build/ci/test.xml
      - if: failure() || cancelled() # The upload would refuse sockets and some file names.
        run: tar --ignore-failed-read -czf reports.tar.gz build/ci runs
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: reports-${{ matrix.python }}
          retention-days: 14
          path: reports.tar.gz

  # macOS has only been imitated so far. Remove continue-on-error once this job has passed.
  macos:
    runs-on: macos-latest
    continue-on-error: true
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.13"
      - run: make test PYTHON=python
      - if: ${{ !cancelled() }}
        run: make chaos PYTHON=python

  # .ci/run installs Debian packages and creates network namespaces, so it runs as root in a
  # privileged container.
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: python:3.11-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory '*'
      - run: .ci/run
      - if: failure() || cancelled() # The upload would refuse sockets and some file names.
        run: tar --ignore-failed-read -czf reports.tar.gz build/ci runs
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: reports-ci
          retention-days: 14
          path: reports.tar.gz
