name: ec2-nodes
description: Plain node resources on EC2 instances; a new image replaces them, new nodes first
runtime: nodejs
