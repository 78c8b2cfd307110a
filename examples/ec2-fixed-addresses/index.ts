import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane } from "pulumi-mke";

const config = new pulumi.Config();

export const { members, drift } = new MkeControlPlane("controller", {
    connection: { user: "ubuntu", privateKey: config.requireSecret("privateKey") },
    // A bootstrap must reach every host, but these instances are created one by one: set `controllers` to 1 for the first run.
    hosts: ["10.77.0.11", "10.77.0.12", "10.77.0.13"].slice(0, config.getNumber("controllers", { min: 1 })),
    bootstrap: true,
    k0s: { version: "v1.36.3+k0s.2" },
    strategy: "in-place",
    machine: (name, options, privateIp) => {
        const args = {
            ami: config.require("ami"),
            instanceType: config.get("controllerType") ?? "m6i.xlarge",
            subnetId: config.require("subnet"),
            keyName: config.require("keyName"),
            vpcSecurityGroupIds: [config.require("securityGroup")],
            privateIp,
        };
        // EC2 applies these changes by stopping the instance, without waiting for etcd to recover in between.
        const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];
        return { triggers: [new aws.ec2.Instance(name, args, { ...options, replaceOnChanges }).id] };
    },
});
