# SPDX-License-Identifier: Apache-2.0
#
# The tests that take too long for each change. Each part of tests/parts.toml has its own job.
name: soak

on:
  schedule:
    - cron: '17 1 * * 0'
  workflow_dispatch:
  workflow_call: # release.yml needs all parts

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    container: golang:1.27-bookworm
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v6
      - id: list
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          names=$(make parts)
          echo "parts=[$(echo "$names" | sed 's/.*/"&"/' | paste -s -d ,)]" >>"$GITHUB_OUTPUT"

  part:
    name: ${{ matrix.part }}
    needs: list
    runs-on: ubuntu-latest
    timeout-minutes: 100
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    container:
      image: golang:1.27-bookworm
      # The tests boot kernels, and install the packages on clean Debian systems.
      options: --privileged
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the tests of upgrades build earlier releases
      - name: Test
        timeout-minutes: 90 # leaves time to keep the logs
        env:
          PART: ${{ matrix.part }}
          DEBIAN_FRONTEND: noninteractive
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          # The machines' memory lies there, and is mapped as a program.
          mount -o remount,exec,size=8g /dev/shm
          make soak PART="$PART"
      - name: Keep the report of the test from outside
        if: always() && startsWith(matrix.part, 'outside')
        uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.part }}
          path: .cache/outside
          include-hidden-files: true
      - name: Print the inputs that fuzzing has found
        if: failure()
        run: git ls-files -z --others --exclude-standard -- '*/testdata/fuzz/*' | xargs -0 -r tail -v -n +1
      - name: Keep the logs of a failure
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
          path: |
            .cache/unit/*.log
            .cache/suite/*.log
            .cache/suite/*.log.lost
            .cache/roots/*.log
            .cache/lab
            .cache/outside
          include-hidden-files: true
