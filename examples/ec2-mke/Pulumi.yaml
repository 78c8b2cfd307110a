name: ec2-mke
description: Adopts the controllers of an MKE 4 cluster, and replaces them with EC2 instances
runtime: nodejs
