# Publishes a tag. Each job can be rerun. npm is last, because it never accepts a version twice.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: release

jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: azure/setup-helm@v5
      - run: npm ci --no-audit --no-fund
      - run: .github/release.sh prepare
      - run: .github/release.sh pack
      - uses: actions/upload-artifact@v7
        with: { name: release, path: dist, overwrite: true, if-no-files-found: error }

  test:
    needs: pack
    uses: ./.github/workflows/test.yml

  full:
    needs: pack
    uses: ./.github/workflows/full.yml

  ghcr:
    needs: [test, full]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/download-artifact@v8
        with: { name: release, path: dist }
      - uses: azure/setup-helm@v5
      - name: Log in
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - run: .github/release.sh image
      - run: .github/release.sh chart

  npm:
    needs: ghcr
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/download-artifact@v8
        with: { name: release, path: dist }
      - uses: actions/setup-node@v7
        with: { node-version: 26, registry-url: "https://registry.npmjs.org" }
      # npm trusts this workflow by its file name, so the job needs no token.
      - run: .github/release.sh npm
