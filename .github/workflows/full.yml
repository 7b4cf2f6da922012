# Runs the steps that `.ci/run --full` adds every night, and those of `--weekly` on Sundays. Each has a job of its own.
name: Full

on:
  schedule:
    - cron: "17 2 * * *"
    - cron: "17 8 * * 0"
  workflow_dispatch:
    inputs:
      level: { type: choice, options: [full, weekly], description: The steps to run }
  workflow_call:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      levels: ${{ steps.list.outputs.levels }}
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false }
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - id: list
        run: |
          levels=$(.ci/run --list)
          echo "levels=$levels" >>"$GITHUB_OUTPUT"

  step:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.levels)[inputs.level || (github.event.schedule == '17 8 * * 0' && 'weekly') || 'full'] }}
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@v7
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: ./.github/actions/checks
        with:
          arguments: ${{ matrix.step }}
