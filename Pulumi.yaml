name: mke
description: The pulumi-mke quick start, which adds nodes to an existing MKE 4 or k0s cluster
runtime: nodejs
main: examples/quickstart/index.ts
config:
  controller:
    type: string
    description: Address of an existing controller
  controllers:
    type: array
    items: { type: string }
    default: []
    description: Addresses of the hosts to join as controllers
  workers:
    type: array
    items: { type: string }
    default: []
    description: Addresses of the hosts to join as workers
  user:
    type: string
    default: root
    description: SSH user on all hosts
