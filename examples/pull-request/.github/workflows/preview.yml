name: Preview
on: pull_request
permissions:
  contents: read
jobs:
  preview:
    # The job runs the pull request's code with the stack's SSH keys: no forks, and only after approval.
    if: github.event.pull_request.head.repo.full_name == github.repository
    environment: preview
    # Ephemeral runners that run no other kind of job. They must reach port 22 of every host.
    runs-on: [self-hosted, preview]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: pulumi/actions@v6
        with: { pulumi-version: 3.274.1 }
      - run: npm ci
      - run: pulumi preview --non-interactive 2>&1 | sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"
        # An explicit bash sets pipefail, so a failed preview fails the job.
        shell: bash
        env:
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_STACK: prod
          # The CLI saves its token in PULUMI_HOME. GitHub empties the temporary directory after each job.
          PULUMI_HOME: ${{ runner.temp }}/pulumi
