# The short list of tests. nightly.yml calls this workflow for the rest.
name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      all: { type: boolean, required: true }
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.all && 180 || 60 }}
    # Only the runs of one pull request share a group.
    concurrency:
      group: ci-${{ github.event.pull_request.number || github.run_id }}
      cancel-in-progress: true
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache: false }
      - uses: actions/cache@v6
        with:
          path: |
            ~/.cache/pulumi-mke
            ~/.pulumi/bin
          key: programs-${{ runner.os }}-${{ hashFiles('test/world/lab/components.sh', 'test/world/tools/build-pulumi.sh') }}
      - run: sudo --preserve-env=HOME,PATH bash .ci/run ${{ inputs.all && '--all' || '' }}
