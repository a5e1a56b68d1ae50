# Runs the full run. This workflow passes actionlint, but it has not been run on GitHub yet.
name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container: # for the same reasons as in tests.yml
      image: python:3.11-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory '*'
      - run: .ci/run full
      - if: failure() || cancelled() # The upload would refuse sockets and some file names.
        run: tar --ignore-failed-read -czf reports.tar.gz build/ci runs
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: reports
          retention-days: 14
          path: reports.tar.gz
