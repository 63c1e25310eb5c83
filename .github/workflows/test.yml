# SPDX-License-Identifier: Apache-2.0
name: test

on:
  pull_request:
  push:
    branches: [main]
  workflow_call: # release.yml tests a tag before it publishes

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: share ${{ matrix.share }}
    runs-on: ubuntu-latest
    timeout-minutes: 70
    strategy:
      fail-fast: false
      matrix:
        share: [1, 2, 3, 4] # together they have all tests
    container:
      image: golang:1.27-bookworm
      # The tests boot kernels, and install the packages on clean Debian systems.
      options: --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build the last release
      - name: Test
        timeout-minutes: 60 # leaves time to keep the logs
        env:
          SHARE: ${{ matrix.share }}
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          # The machines' memory lies there, and is mapped as a program.
          mount -o remount,exec,size=8g /dev/shm
          .ci/run
      - name: Keep the logs of a failure
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-share-${{ matrix.share }}-${{ github.run_attempt }}
          path: |
            .cache/phases
            .cache/unit/*.log
            .cache/suite/*.log
            .cache/suite/*.log.lost
            .cache/roots/*.log
            .cache/lab
            .cache/outside
          include-hidden-files: true
