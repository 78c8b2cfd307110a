import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { type Machine, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { connectivity, securityGroup, subnet } from "./network";

const config = new pulumi.Config();
// Retries until `timeouts.connect`, because a new instance refuses connections while it boots.
const connection = { user: "ubuntu", privateKey: config.requireSecret("privateKey"), dialErrorLimit: -1 };

function instance(name: string, instanceType: string, options: pulumi.CustomResourceOptions): Machine {
    const args = {
        ami: config.require("ami"),
        instanceType,
        subnetId: subnet.id,
        keyName: config.require("keyName"),
        vpcSecurityGroupIds: [securityGroup.id],
        // kube-router sends packets with pod addresses, which EC2 drops unless this check is off.
        sourceDestCheck: false,
        rootBlockDevice: { volumeSize: 50 },
    };
    return { host: new aws.ec2.Instance(name, args, options).privateIp };
}

// EC2 applies these changes by stopping the instance, which would stop all etcd members at once.
const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];

const controlPlane = new MkeControlPlane(
    "controller",
    {
        connection,
        hosts: ["a", "b", "c"],
        bootstrap: true,
        k0s: { version: "v1.36.3+k0s.2" },
        machine: (name, options) =>
            instance(name, config.get("controllerType") ?? "m6i.xlarge", { ...options, replaceOnChanges }),
    },
    { dependsOn: connectivity },
);
const workers = new MkeWorkerPool(
    "worker",
    {
        cluster: controlPlane.cluster,
        connection,
        hosts: ["a", "b"],
        // Each worker has its own size, so that workers can be resized one at a time and keep their disks.
        machine: (name, options, key) => instance(name, config.get(`workerType-${key}`) ?? "m6i.2xlarge", options),
    },
    { dependsOn: connectivity },
);

export const { members } = controlPlane;
export const drift = pulumi.all([controlPlane.drift, workers.drift]).apply((found) => found.flat());
