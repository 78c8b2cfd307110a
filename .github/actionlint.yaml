# The runners of the workflows in examples/.
self-hosted-runner:
  labels: [preview, prod]
