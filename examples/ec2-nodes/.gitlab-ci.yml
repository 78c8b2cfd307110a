# Also set BACKUP_BUCKET in the project's CI/CD variables, and a masked PULUMI_ACCESS_TOKEN for each environment.
# Mark the token of `prod` as protected, so that no other branch can read it.
variables:
  PULUMI_STACK: prod
  # The CLI saves its token here. Not in the build directory, which later jobs reuse.
  PULUMI_HOME: /tmp/pulumi-$CI_JOB_ID
  UNLOCK:
    description: Release the stack's lock first. Only if no update is running anywhere
    value: "false"
    options: ["false", "true"]
  PULUMI_MKE_REMOVE_UNREACHABLE:
    description: Dead hosts to remove from the cluster, separated by commas
    value: ""
    expand: false
  REPLACE_URNS:
    description: URNs of resources to replace, such as a dead instance, separated by commas. Write each $ as $$
    value: ""
    expand: false
  PULUMI_MKE_ACCEPT_DEGRADED:
    description: Nodes whose checks are waived, separated by commas. Their volumes and workloads may be lost
    value: ""
    expand: false

default:
  # Includes Node.js and the AWS CLI.
  image: { name: "pulumi/pulumi:3.274.1", entrypoint: [""] }

preview:
  # The job runs the merge request's code with the stack's SSH keys: no forks, and only when started by hand.
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_MERGE_REQUEST_PROJECT_ID
      when: manual
  environment: preview
  # Ephemeral runners that run no other kind of job. They must reach port 22 of every host.
  tags: [preview]
  resource_group: preview-$CI_MERGE_REQUEST_IID
  interruptible: true
  script:
    - npm ci
    - pulumi preview --refresh --non-interactive
  after_script:
    - rm -rf "$PULUMI_HOME"

up:
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && ($CI_PIPELINE_SOURCE == "push" || $CI_PIPELINE_SOURCE == "web")
  environment: prod
  # Protected runners, which accept no job of another branch. Their maximum job timeout must allow 6 hours.
  tags: [datacenter]
  # A later job waits for this one.
  resource_group: up-prod
  interruptible: false
  # The default of one hour would kill a long replacement.
  timeout: 6h
  variables:
    # GitLab skips `after_script` at the job's timeout, so the script must end earlier.
    RUNNER_SCRIPT_TIMEOUT: 5h30m
    RUNNER_AFTER_SCRIPT_TIMEOUT: 15m
  script:
    # The newest commit, also when an old job is retried: its program would erase the nodes added since.
    - git fetch "$CI_REPOSITORY_URL" "$CI_DEFAULT_BRANCH"
    - git checkout --detach FETCH_HEAD
    - npm ci
    # Check that backups can be stored.
    - date | aws s3 cp - "s3://${BACKUP_BUCKET:?}/$PULUMI_STACK/last-run"
    # `pulumi cancel` cannot tell a killed run's lock from that of a running update.
    - if [ "$CI_PIPELINE_SOURCE" = web ] && [ "$UNLOCK" = true ]; then pulumi cancel --yes; fi
    - IFS=, read -ra urns <<<"${REPLACE_URNS//, /,}"
    - pulumi up --refresh --yes --non-interactive "${urns[@]/#/--replace=}"
    # Here too, because an error in `after_script` does not fail the job.
    - &store-backups test ! -d backups || aws s3 cp backups "s3://$BACKUP_BUCKET/$PULUMI_STACK/" --recursive --exclude '*' --include '*.age'
    # Only after a successful update, which needs them to find the nodes that a killed run has joined.
    - pulumi refresh --clear-pending-creates --yes --non-interactive
  # Also runs after a failure, the script's timeout or, since GitLab 17, a cancellation.
  after_script:
    - rm -rf "$PULUMI_HOME"
    - if [ "$CI_JOB_STATUS" = success ]; then exit 0; fi
    - *store-backups
