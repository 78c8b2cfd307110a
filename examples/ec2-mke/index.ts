import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane } from "pulumi-mke";
import { createBalancer, hooks } from "./balancer";

const config = new pulumi.Config();
// Retries until `timeouts.connect`, because a new instance refuses connections while it boots.
const connection = { user: "ubuntu", privateKey: config.requireSecret("privateKey"), dialErrorLimit: -1 };
const zones = ["a", "b", "c"];
const securityGroups = [config.require("securityGroup")];

const balancer = createBalancer({
    vpcId: config.require("vpc"),
    subnets: zones.map((zone) => config.require(`subnet-${zone}`)),
    securityGroups,
    // 443 is MKE's dashboard and login, which its ingress serves on a NodePort.
    ports: { 443: 33001, 6443: 6443, 8132: 8132, 9443: 9443 },
});

function instance(name: string, zone: string, options: pulumi.CustomResourceOptions): aws.ec2.Instance {
    const args = {
        ami: config.require("ami"),
        instanceType: config.get("controllerType") ?? "m6i.2xlarge",
        subnetId: config.require(`subnet-${zone}`),
        keyName: config.require("keyName"),
        vpcSecurityGroupIds: securityGroups,
        sourceDestCheck: false,
        rootBlockDevice: { volumeSize: 100 },
    };
    // EC2 applies these changes by stopping the instance, which would stop all etcd members at once.
    const replaceOnChanges = ["instanceType", "userData", "userDataBase64"];
    return new aws.ec2.Instance(name, args, { ...options, replaceOnChanges });
}

export const { members, drift } = new MkeControlPlane("controller", {
    connection,
    hosts: zones,
    cluster: { id: config.require("clusterId") },
    hooks,
    machine: (name, options, zone) => {
        // A zone keeps the controller that mkectl installed until its setting is removed.
        const existing = config.get(`existing-${zone}`);
        const host = existing ? pulumi.output(existing) : instance(name, zone, options).privateIp;
        return { host, dependsOn: balancer.attach(name, host, options) };
    },
});

export const apiAddress = balancer.dnsName;
