import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";

const config = new pulumi.Config();

export const network = new openstack.networking.Network("nodes");
const subnet = new openstack.networking.Subnet("nodes", {
    networkId: network.id,
    cidr: config.require("subnetCidr"),
    dnsNameservers: [config.require("dnsServer")],
});

// The router connects the nodes to the bastion, and to the internet for k0s and images.
const route = new openstack.networking.RouterInterface("nodes", {
    routerId: config.require("router"),
    subnetId: subnet.id,
});

// A new group allows all egress.
export const securityGroup = new openstack.networking.SecGroup("nodes");
const ingress = (name: string, args: Partial<openstack.networking.SecGroupRuleArgs>) =>
    new openstack.networking.SecGroupRule(name, {
        securityGroupId: securityGroup.id,
        direction: "ingress",
        ethertype: "IPv4",
        ...args,
    });
const fromAdmin = { remoteIpPrefix: config.require("adminCidr"), protocol: "tcp" };

/** Nodes depend on these, so that they can be reached from before they join until after they have left. */
export const connectivity = [
    route,
    ingress("ssh", { ...fromAdmin, portRangeMin: 22, portRangeMax: 22 }),
    ingress("api", { ...fromAdmin, portRangeMin: 6443, portRangeMax: 6443 }),
    // Without `protocol`, a rule matches all protocols.
    ingress("nodes", { remoteGroupId: securityGroup.id }),
];
