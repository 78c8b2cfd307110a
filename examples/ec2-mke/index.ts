import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane } from "pulumi-mke";
import { attach, hooks } from "./balancer";

const config = new pulumi.Config();
const connection = { user: "ubuntu", privateKey: config.requireSecret("privateKey") };
const zones = ["a", "b", "c"];
// MKE's cloud provider needs an instance profile, the cluster's tag, and Nodes that have their instances' private DNS names.
const clusterName = config.get("clusterName");
const cloudProvider = clusterName
    ? {
          iamInstanceProfile: config.require("instanceProfile"),
          tags: { [`kubernetes.io/cluster/${clusterName}`]: "owned" },
      }
    : undefined;

function instance(name: string, zone: string, options: pulumi.CustomResourceOptions): aws.ec2.Instance {
    const args = {
        ami: config.require("ami"),
        instanceType: config.get("controllerType") ?? "m6i.2xlarge",
        subnetId: config.require(`subnet-${zone}`),
        keyName: config.require("keyName"),
        vpcSecurityGroupIds: [config.require("securityGroup")],
        sourceDestCheck: false,
        rootBlockDevice: { volumeSize: 100 },
        ...cloudProvider,
    };
    // EC2 applies these changes by stopping the instance, without a drain. A replacement keeps all members up.
    const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];
    return new aws.ec2.Instance(name, args, { ...options, replaceOnChanges });
}

export const { members, drift } = new MkeControlPlane("controller", {
    connection,
    hosts: zones,
    cluster: { id: config.require("clusterId") },
    hooks,
    // Encrypted. A CI runner is deleted, so upload this directory after every run, as ec2-nodes' workflows do.
    backup: { directory: "backups", passphrase: config.requireSecret("backupPassphrase") },
    machine: (name, options, zone) => {
        // A zone keeps the controller that mkectl installed until its setting is removed.
        const existing = config.get(`existing-${zone}`);
        if (existing) return { host: pulumi.output(existing) };
        const created = instance(name, zone, options);
        return {
            host: created.privateIp,
            nodeName: cloudProvider && created.privateDns,
            dependsOn: attach(name, created, options),
        };
    },
});
