# Runs the release check, the weekly stages, and an hour of searches with fresh seeds. This workflow
# passes actionlint, but it has not been run on GitHub yet.
name: Weekly

on:
  schedule:
    - cron: "23 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: release-check
            command: make release-check
          - name: weekly
            command: .ci/run weekly
          - name: fresh-seeds
            command: .ci/programs java && make -k search schedules FOR=1h 2>&1 | tee build/ci/search.log
    container: # for the same reasons as in tests.yml
      image: python:3.11-bookworm
      options: --init --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory '*' && mkdir -p build/ci
      - run: ${{ matrix.command }}
        shell: bash # sets pipefail
      - if: failure() || cancelled() # The upload would refuse sockets and some file names.
        run: tar --ignore-failed-read -czf reports.tar.gz build/ci runs
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v7
        with:
          name: reports-${{ matrix.name }}
          retention-days: 14
          path: reports.tar.gz
