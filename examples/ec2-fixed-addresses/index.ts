import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane } from "pulumi-mke";
import { connectivity, securityGroup, subnet, vpcId } from "./network";

const config = new pulumi.Config();

export const { members, drift } = new MkeControlPlane(
    "controller",
    {
        connection: { user: "ubuntu", privateKey: config.requireSecret("privateKey") },
        hosts: ["10.77.0.11", "10.77.0.12", "10.77.0.13"],
        bootstrap: true,
        k0s: { version: "v1.37.4+k0s.0" },
        strategy: "in-place",
        // Encrypted. A CI runner is deleted, so upload this directory after every run, as ec2-nodes' workflows do.
        backup: { directory: "backups", passphrase: config.requireSecret("backupPassphrase") },
        machine: (name, options, privateIp) => {
            const args = {
                ami: config.require("ami"),
                instanceType: config.get("controllerType") ?? "m6i.xlarge",
                subnetId: subnet.id,
                keyName: config.require("keyName"),
                vpcSecurityGroupIds: [securityGroup.id],
                // kube-router sends packets with pod addresses, which EC2 drops unless this check is off.
                sourceDestCheck: false,
                rootBlockDevice: { volumeSize: 50 },
                privateIp,
            };
            // EC2 applies these changes by stopping the instance, without waiting for etcd to recover in between.
            const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];
            // An existing instance waits for the nodes before it. A missing one is created at once, because a bootstrap must reach every host.
            const { ids } = aws.ec2.getInstancesOutput({
                filters: [
                    { name: "vpc-id", values: [vpcId] },
                    { name: "private-ip-address", values: [privateIp] },
                ],
                instanceStateNames: ["pending", "running", "stopping", "stopped"],
            });
            const dependsOn = ids.apply((found) => (found.length > 0 ? options.dependsOn : []));
            return { triggers: [new aws.ec2.Instance(name, args, { ...options, dependsOn, replaceOnChanges }).id] };
        },
    },
    { dependsOn: connectivity },
);
