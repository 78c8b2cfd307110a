name: Drift
on:
  schedule: [{ cron: "0 3 * * *" }]
  workflow_dispatch:
jobs:
  drift:
    # One that reaches port 22 of every host, and that runs no pull requests.
    runs-on: [self-hosted, prod]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: pulumi/actions@v6
        with: { pulumi-version: 3.274.1 }
      - run: npm ci
      - run: pulumi refresh --preview-only --non-interactive --expect-no-changes
        env:
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_STACK: prod
          # The CLI saves its token in PULUMI_HOME. GitHub empties the temporary directory after each job.
          PULUMI_HOME: ${{ runner.temp }}/pulumi
