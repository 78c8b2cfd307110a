import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { type Machine, MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { connectivity, network, securityGroup } from "./network";

const config = new pulumi.Config();
const privateKey = config.requireSecret("privateKey");
const bastion = {
    host: config.require("bastion"),
    port: config.getNumber("bastionPort") ?? 22,
    user: "jump",
    privateKey,
};
const connection = { user: "ubuntu", privateKey, proxy: bastion };

// OpenStack applies these changes in place, without a drain. A rebuild erases the disk; a resize reboots the server.
const REBUILDS = ["imageName", "imageId", "personalities"];
const RESIZES = ["flavorName", "flavorId"];

function server(name: string, flavorName: string, options: pulumi.CustomResourceOptions): Machine {
    const args = {
        imageName: config.require("image"),
        flavorName,
        keyPair: config.require("keyPair"),
        networks: [{ uuid: network.id }],
        securityGroups: [securityGroup.name],
    };
    return { host: new openstack.compute.Instance(name, args, options).accessIpV4 };
}

const { cluster } = new MkeControlPlane(
    "controller",
    {
        connection,
        hosts: ["a", "b", "c"],
        bootstrap: true,
        k0s: { version: "v1.37.4+k0s.0" },
        // Port security drops packets with pod addresses, so Calico wraps them in VXLAN. `mtu` is the network's, usually 1450, less 50.
        k0sConfig: {
            spec: { network: { provider: "calico", calico: { mode: "vxlan", overlay: "Always", mtu: 1400 } } },
        },
        machine: (name, options) =>
            server(name, config.require("controllerFlavor"), {
                ...options,
                replaceOnChanges: [...REBUILDS, ...RESIZES],
            }),
    },
    { dependsOn: connectivity },
);
new MkeWorkerPool(
    "worker",
    {
        cluster,
        connection,
        hosts: ["a", "b"],
        // Each worker has its own size, so that workers can be resized one at a time and keep their disks.
        machine: (name, options, key) =>
            server(name, config.require(`workerFlavor-${key}`), { ...options, replaceOnChanges: REBUILDS }),
    },
    { dependsOn: connectivity },
);
