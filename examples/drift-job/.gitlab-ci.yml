drift:
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  # One that reaches port 22 of every host.
  tags: [datacenter]
  image: pulumi/pulumi-nodejs
  variables:
    PULUMI_STACK: prod # and in the settings of the project, masked: PULUMI_ACCESS_TOKEN
  script:
    - npm ci
    - pulumi refresh --preview-only --non-interactive --expect-no-changes
