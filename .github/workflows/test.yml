# SPDX-License-Identifier: Apache-2.0
name: test

on:
  pull_request:
  push:
    branches: [main]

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
      image: golang:1.26-bookworm
      # The tests boot kernels, and install the packages on clean Debian systems.
      options: --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build the last release
      - name: Test
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          # The machines' memory lies there, and is mapped as a program.
          mount -o remount,exec,size=8g /dev/shm
          .ci/run
