# SPDX-License-Identifier: Apache-2.0
name: release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  soak:
    uses: ./.github/workflows/soak.yml

  packages:
    needs: [test, soak]
    permissions:
      contents: write # to make the release
    runs-on: ubuntu-latest
    timeout-minutes: 30
    container: golang:1.27-bookworm
    steps:
      - uses: actions/checkout@v6
      - name: Build the packages
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          apt-get install --yes --no-install-recommends rpm gh
          version=${GITHUB_REF_NAME#v}
          mkdir release
          for arch in amd64 arm64; do
            make dist ARCH="$arch" VERSION="$version"
            mv bin/dist/*.deb bin/dist/*.rpm release/
          done
          cd release
          sha256sum -- *.deb *.rpm >SHA256SUMS
          cat SHA256SUMS
      - name: Make the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          # What the changelog says of this version.
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { found = $2 == version; next } found' CHANGELOG.md >notes.md
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "$GITHUB_REF_NAME" --notes-file notes.md release/*
