# All tests. release.yml calls this workflow for a tag.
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
    uses: ./.github/workflows/ci.yml
    with: { all: true }
  aws-examples:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - run: npm ci
      - run: npm run build
      - run: build/check-aws-examples.sh
