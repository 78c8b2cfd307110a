import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";

/** k0s's default `spec.network.podCIDR`. */
const POD_CIDR = "10.244.0.0/16";

const config = new pulumi.Config();
export const vpcId = config.require("vpc");

/** Suffixes of the availability zones, which are also the keys of the nodes. */
export const zones = ["a", "b", "c"];

export const subnets = Object.fromEntries(
    zones.map((zone) => {
        const args = {
            vpcId,
            cidrBlock: config.require(`subnetCidr-${zone}`),
            availabilityZone: config.require("region") + zone,
        };
        return [zone, new aws.ec2.Subnet(`nodes-${zone}`, args)];
    }),
);

// Nodes have no public address. They download k0s and images through the NAT gateway of their zone.
const routes = zones.map((zone) => {
    const { id: routeTableId } = new aws.ec2.RouteTable(`nodes-${zone}`, {
        vpcId,
        routes: [{ cidrBlock: "0.0.0.0/0", natGatewayId: config.require(`natGateway-${zone}`) }],
    });
    return new aws.ec2.RouteTableAssociation(`nodes-${zone}`, { subnetId: subnets[zone].id, routeTableId });
});

/** Shared by the nodes and the load balancer. */
export const securityGroup = new aws.ec2.SecurityGroup("nodes", { vpcId });
const securityGroupId = securityGroup.id;
const ingress = (name: string, args: Omit<aws.vpc.SecurityGroupIngressRuleArgs, "securityGroupId">) =>
    new aws.vpc.SecurityGroupIngressRule(name, { securityGroupId, ...args });
const fromAdmin = { cidrIpv4: config.require("adminCidr"), ipProtocol: "tcp" };

/** Nodes depend on these, so that they can be reached from before they join until after they have left. */
export const connectivity = [
    ...routes,
    ingress("ssh", { ...fromAdmin, fromPort: 22, toPort: 22 }),
    ingress("api", { ...fromAdmin, fromPort: 6443, toPort: 6443 }),
    ingress("nodes", { referencedSecurityGroupId: securityGroupId, ipProtocol: "-1" }),
    // A reference to the group matches only the instances' own addresses.
    ingress("pods", { cidrIpv4: POD_CIDR, ipProtocol: "-1" }),
    // The provider removes the egress rule that AWS adds to a new group.
    new aws.vpc.SecurityGroupEgressRule("all", { securityGroupId, cidrIpv4: "0.0.0.0/0", ipProtocol: "-1" }),
];
