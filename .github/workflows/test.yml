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
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: golang:1.27-bookworm
      # The tests boot kernels, and install the packages on clean Debian systems.
      options: --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build the last release
      - name: Test
        timeout-minutes: 110 # leaves time to keep the logs
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          # The machines' memory lies there, and is mapped as a program.
          mount -o remount,exec,size=8g /dev/shm
          .ci/run
      - name: Keep the logs of a failure
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ github.run_attempt }}
          path: |
            .cache/phases
            .cache/unit/*.log
            .cache/suite/*.log
            .cache/suite/*.log.lost
            .cache/roots/*.log
            .cache/lab
            .cache/outside
          include-hidden-files: true
