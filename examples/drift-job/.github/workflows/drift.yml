name: Drift
on:
  schedule: [{ cron: "0 3 * * *" }]
  workflow_dispatch:
jobs:
  drift:
    # One that reaches port 22 of every host.
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 22, cache: npm }
      - uses: pulumi/actions@v6
      - run: npm ci
      - run: pulumi refresh --preview-only --non-interactive --expect-no-changes
        env:
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_STACK: prod
