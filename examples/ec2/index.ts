import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { createBalancer, hooks } from "./balancer";
import { connectivity, securityGroup, subnets, vpcId, zones } from "./network";

const config = new pulumi.Config();
const connection = { user: "ubuntu", privateKey: config.requireSecret("privateKey") };

const balancer = createBalancer({
    vpcId,
    subnets: zones.map((zone) => subnets[zone].id),
    securityGroups: [securityGroup.id],
    // The Kubernetes API, konnectivity and the join API.
    ports: { 6443: 6443, 8132: 8132, 9443: 9443 },
});

function instance(
    name: string,
    zone: string,
    instanceType: string,
    options: pulumi.CustomResourceOptions,
): aws.ec2.Instance {
    const args = {
        ami: config.require("ami"),
        instanceType,
        subnetId: subnets[zone].id,
        keyName: config.require("keyName"),
        vpcSecurityGroupIds: [securityGroup.id],
        // kube-router sends packets with pod addresses, which EC2 drops unless this check is off.
        sourceDestCheck: false,
        rootBlockDevice: { volumeSize: 50 },
    };
    return new aws.ec2.Instance(name, args, options);
}

// EC2 applies these changes by stopping the instance, without a drain. A replacement keeps all members up.
const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];

const controlPlane = new MkeControlPlane(
    "controller",
    {
        connection,
        hosts: zones,
        bootstrap: true,
        k0s: { version: "v1.37.4+k0s.0" },
        k0sConfig: { spec: { api: { externalAddress: balancer.dnsName } } },
        hooks,
        // Encrypted. A CI runner is deleted, so upload this directory after every run, as ec2-nodes' workflows do.
        backup: { directory: "backups", passphrase: config.requireSecret("backupPassphrase") },
        machine: (name, options, zone) => {
            const type = config.get("controllerType") ?? "m6i.xlarge";
            const { privateIp } = instance(name, zone, type, { ...options, replaceOnChanges });
            // The node depends on its attachments, so it is a target before it joins and until it has left.
            return { host: privateIp, dependsOn: balancer.attach(name, privateIp, options) };
        },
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
        machine: (name, options, zone) => ({
            host: instance(name, zone, config.get(`workerType-${zone}`) ?? "m6i.2xlarge", options).privateIp,
        }),
    },
    { dependsOn: connectivity },
);

export const apiAddress = balancer.dnsName;
export const { members } = controlPlane;
export const drift = pulumi.all([controlPlane.drift, workers.drift]).apply((found) => found.flat());
