name: ec2-autoscaling
description: Controllers on EC2 instances, and workers from an Auto Scaling group
runtime: nodejs
