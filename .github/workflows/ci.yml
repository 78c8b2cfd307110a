name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  all:
    runs-on: ubuntu-latest
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 24, 26]
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "${{ matrix.node }}", cache: npm }
      - uses: actions/setup-go@v5
        with: { go-version: stable, cache: false }
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/pulumi-mke
            ~/.pulumi/bin
          key: programs-${{ runner.os }}-${{ hashFiles('test/world/lab/components.sh', 'test/world/tools/build-pulumi.sh') }}
      - run: sudo --preserve-env=HOME,PATH bash .ci/run --all
