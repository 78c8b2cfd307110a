# The short list of tests, on one version of Node.js. nightly.yml calls this workflow for the rest.
name: CI
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      node: { type: string, required: true }
      all: { type: boolean, required: true }
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.all && 180 || 60 }}
    # Only the runs of one pull request share a group.
    concurrency:
      group: ci-${{ github.event.pull_request.number || format('{0}-{1}', github.run_id, inputs.node) }}
      cancel-in-progress: true
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: "${{ inputs.node || 26 }}", cache: npm }
      - uses: actions/setup-go@v5
        with: { go-version: "1.27", cache: false }
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/pulumi-mke
            ~/.pulumi/bin
          key: programs-${{ runner.os }}-${{ hashFiles('test/world/lab/components.sh', 'test/world/tools/build-pulumi.sh') }}
      - run: sudo --preserve-env=HOME,PATH bash .ci/run ${{ inputs.all && '--all' || '' }}
