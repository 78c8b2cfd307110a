drift:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  # One that reaches port 22 of every host, and that runs no merge requests.
  tags: [datacenter]
  image: pulumi/pulumi-nodejs:3.274.1
  variables:
    PULUMI_STACK: prod # and in the settings of the project, masked: PULUMI_ACCESS_TOKEN
    # The CLI saves its token here. Not in the build directory, which later jobs reuse.
    PULUMI_HOME: /tmp/pulumi-$CI_JOB_ID
  script:
    - npm ci
    - pulumi refresh --preview-only --non-interactive --expect-no-changes
  after_script:
    - rm -rf "$PULUMI_HOME"
