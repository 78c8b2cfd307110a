import * as aws from "@pulumi/aws";
import * as kubernetes from "@pulumi/kubernetes";
import * as pulumi from "@pulumi/pulumi";
import { getClusterOutput, getKubeconfigOutput, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { createBalancer, hooks } from "./balancer";
import { connectivity, securityGroup, subnets, vpcId, zones } from "./network";

const config = new pulumi.Config();
const connection = { user: "ubuntu", privateKey: config.requireSecret("privateKey") };
// Encrypted. The workflows upload this directory after every run, because a CI runner is deleted.
const backup = { directory: "backups", passphrase: config.requireSecret("backupPassphrase") };

const balancer = createBalancer({
    vpcId,
    subnets: zones.map((zone) => subnets[zone].id),
    securityGroups: [securityGroup.id],
    // The Kubernetes API, konnectivity and the join API.
    ports: { 6443: 6443, 8132: 8132, 9443: 9443 },
});

function instance(name: string, zone: string, instanceType: string): aws.ec2.Instance {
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
    // EC2 applies these changes by stopping the instance, without a drain.
    const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];
    return new aws.ec2.Instance(name, args, { replaceOnChanges });
}

const controllers = zones.map((zone) => {
    const name = `controller-${zone}`;
    const type = config.get("controllerType") ?? "m6i.xlarge";
    return { name, host: instance(name, zone, type).privateIp };
});
// Not `zones.length`: a list that is shortened by mistake would lower its own limit.
const cluster = { controllers: controllers.map(({ host }) => host), connection, minControllers: 3 };
const shared = { connection, cluster };

for (const { name, host } of controllers) {
    // The node depends on its attachments, so it is a target before it joins and until it has left.
    const dependsOn = [...connectivity, ...balancer.attach(name, host, {})];
    new MkeControllerNode(name, { ...shared, host, hooks, backup }, { dependsOn });
}
for (const zone of ["a", "b"]) {
    const name = `worker-${zone}`;
    const { privateIp } = instance(name, zone, config.get(`workerType-${zone}`) ?? "m6i.2xlarge");
    new MkeWorkerNode(name, { ...shared, host: privateIp }, { dependsOn: connectivity });
}

// A setting, because the first `pulumi up` runs before the cluster exists.
const namespace = config.get("namespace");
if (namespace !== undefined) {
    const provider = new kubernetes.Provider("cluster", {
        kubeconfig: getKubeconfigOutput({ cluster }),
        // Keeps the provider and its objects while the controllers are replaced.
        clusterIdentifier: getClusterOutput({ cluster }).id,
    });
    new kubernetes.core.v1.Namespace("app", { metadata: { name: namespace } }, { provider });
}

export const apiAddress = balancer.dnsName;
export const controllerAddresses = cluster.controllers;
