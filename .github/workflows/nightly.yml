# All tests on every supported version of Node.js. release.yml calls this workflow for a tag.
name: Nightly
on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  all:
    strategy:
      fail-fast: false
      matrix:
        node: ["20", "22", "24", "26"]
    uses: ./.github/workflows/ci.yml
    with: { node: "${{ matrix.node }}", all: true }
  aws-examples:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26, cache: npm }
      - run: npm ci
      - run: npm run build
      - run: build/check-aws-examples.sh
