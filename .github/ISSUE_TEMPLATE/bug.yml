name: Something went wrong
description: A refusal that should not be, a node in a wrong state, an error that does not help
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        Is the cluster in danger now? Look at the [runbook](docs/runbook.md) first, and take a backup before you mend anything by hand.
        Please look through what you paste: keys and tokens are not part of what this package prints, but may be of what others do.
  - type: textarea
    id: happened
    attributes:
      label: What happened, and what should have
      description: With the program's lines for the node, and what `pulumi up`, `refresh` or `destroy` printed (`PULUMI_MKE_LOG=debug` tells more).
    validations:
      required: true
  - type: textarea
    id: cluster
    attributes:
      label: The cluster
      description: Controllers and workers, `k0s etcd member-list`, `k0s kubectl get nodes -o wide`, and who else works on it (k0sctl, mkectl, autopilot).
  - type: input
    id: versions
    attributes:
      label: Versions
      description: pulumi-mke, @pulumi/pulumi, Pulumi CLI, Node.js, k0s or MKE
      placeholder: 0.16.0, 3.280.0, v3.274.1, 26.15.1, v1.37.4+k0s.0
    validations:
      required: true
