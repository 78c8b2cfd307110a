name: Pulumi
on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:
    inputs:
      unlock:
        description: Release the stack's lock first. Only if no update is running anywhere
        type: boolean
        default: false
      remove_unreachable:
        description: Dead hosts to remove from the cluster, separated by commas
        type: string
      replace:
        description: URNs of resources to replace, such as a dead instance, separated by commas
        type: string
      accept_degraded:
        description: Nodes whose checks are waived, separated by commas. Their volumes and workloads may be lost
        type: string
permissions:
  contents: read
env:
  PULUMI_STACK: prod
defaults:
  run:
    # An explicit bash sets pipefail, so a failed preview fails the job.
    shell: bash
jobs:
  preview:
    # The job runs the pull request's code with the stack's SSH keys: no forks, and only after approval.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    environment: preview
    # Ephemeral runners that run no other kind of job. They must reach port 22 of every host.
    runs-on: [self-hosted, preview]
    concurrency:
      group: preview-${{ github.event.pull_request.number }}
      cancel-in-progress: true
    env:
      PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
    steps:
      # The CLI saves its token in PULUMI_HOME. GitHub empties the temporary directory after each job.
      - run: echo "PULUMI_HOME=$RUNNER_TEMP/pulumi" >>"$GITHUB_ENV"
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: pulumi/actions@v6
        with: { pulumi-version: 3.274.1 }
      - run: npm ci
      - run: pulumi preview --refresh --non-interactive 2>&1 | sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"

  up:
    if: github.event_name != 'pull_request' && github.ref == 'refs/heads/main'
    environment: prod
    runs-on: [self-hosted, prod]
    timeout-minutes: 360
    # A later run waits for this one. GitHub keeps only the newest waiting run, so a push drops a waiting manual run.
    concurrency:
      group: up-prod
      cancel-in-progress: false
    env:
      PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
      BACKUP_BUCKET: ${{ vars.BACKUP_BUCKET }}
    steps:
      # The CLI saves its token in PULUMI_HOME. GitHub empties the temporary directory after each job.
      - run: echo "PULUMI_HOME=$RUNNER_TEMP/pulumi" >>"$GITHUB_ENV"
      - uses: actions/checkout@v7
        # The newest commit, also when an old run is repeated: its program would erase the nodes added since.
        with: { ref: main }
      - uses: actions/setup-node@v6
        with: { node-version: 26, cache: npm }
      - uses: pulumi/actions@v6
        with: { pulumi-version: 3.274.1 }
      - run: npm ci
      - name: Check that backups can be stored
        run: date | aws s3 cp - "s3://${BACKUP_BUCKET:?}/$PULUMI_STACK/last-run"
      # `pulumi cancel` cannot tell a killed run's lock from that of a running update.
      - name: Release the stack's lock
        if: inputs.unlock
        run: pulumi cancel --yes
      # Without `exec`, only the shell would get the signal that cancels the job. GitHub kills Pulumi 10 s after it.
      - name: Update
        # Leaves time for the upload.
        timeout-minutes: 330
        run: |
          IFS=, read -ra urns <<<"${REPLACE_URNS//, /,}"
          exec pulumi up --refresh --yes --non-interactive "${urns[@]/#/--replace=}"
        env:
          # Passed as variables, so that no shell interprets the text.
          REPLACE_URNS: ${{ inputs.replace }}
          PULUMI_MKE_REMOVE_UNREACHABLE: ${{ inputs.remove_unreachable }}
          PULUMI_MKE_ACCEPT_DEGRADED: ${{ inputs.accept_degraded }}
      # After a cancellation, GitHub allows this step 5 minutes.
      - name: Store the encrypted backups
        if: always()
        run: test ! -d backups || aws s3 cp backups "s3://$BACKUP_BUCKET/$PULUMI_STACK/" --recursive --exclude '*' --include '*.age'
      # Only after a successful update, which needs them to find the nodes that a killed run has joined.
      - name: Clear pending creates
        run: exec pulumi refresh --clear-pending-creates --yes --non-interactive
