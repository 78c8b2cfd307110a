import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane, MkeJoinToken } from "pulumi-mke";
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
        k0sConfig: {
            spec: {
                api: { externalAddress: balancer.dnsName },
                // A launch template cannot turn off EC2's source check, which drops kube-router's pod traffic.
                network: { provider: "calico", calico: { mode: "vxlan", overlay: "Always" } },
            },
        },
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

// Valid for 90 days. Any `pulumi up` in the last 45 replaces it, and updates the launch template.
const token = new MkeJoinToken("worker", { cluster: controlPlane.cluster, labels: { pool: "autoscaled" } });

const template = new aws.ec2.LaunchTemplate("worker", {
    imageId: config.require("ami"),
    instanceType: config.get("workerType") ?? "m6i.2xlarge",
    keyName: config.require("keyName"),
    vpcSecurityGroupIds: [securityGroup.id],
    blockDeviceMappings: [{ deviceName: "/dev/sda1", ebs: { volumeSize: 50 } }],
    // The user data contains the token. One hop keeps it from pods, except those on the host's network.
    metadataOptions: { httpEndpoint: "enabled", httpTokens: "required", httpPutResponseHopLimit: 1 },
    userData: token.userDataBase64,
});
const group = new aws.autoscaling.Group(
    "worker",
    {
        minSize: config.getNumber("minWorkers") ?? 2,
        maxSize: config.getNumber("maxWorkers") ?? 10,
        vpcZoneIdentifiers: zones.map((zone) => subnets[zone].id),
        launchTemplate: { id: template.id, version: template.latestVersion.apply(String) },
    },
    { dependsOn: connectivity },
);

export const apiAddress = balancer.dnsName;
export const groupName = group.name;
export const tokenExpiresAt = token.expiresAt;
export const { members } = controlPlane;
export const drift = pulumi.all([controlPlane.drift, token.drift]).apply((found) => found.flat());
