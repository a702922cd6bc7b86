name: Release gate

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - id: list
        run: |
          stages=$(npm run --silent test:release -- --list)
          echo "stages=$stages" >> "$GITHUB_OUTPUT"

  stage:
    needs: list
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    container:
      image: node:26-bookworm
      # Tests create network namespaces and mount small file systems, and orphaned processes must be reaped.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The gate asks git for the commit, and the checkout belongs to another user than the container's.
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/release "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          # An artifact's name cannot contain the slash of a stage's name.
          name: stage-${{ strategy.job-index }}
          path: test-results
          overwrite: true

  verdict:
    needs: stage
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          path: test-results
      - run: npm run --silent test:release -- --verdict
