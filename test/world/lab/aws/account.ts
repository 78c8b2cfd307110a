/** Queries and changes the AWS account in moto, independently of Pulumi. */
import assert from "node:assert/strict";
import type { Machine } from "../machines";
import type { Moto } from "./moto";

/** An EC2 instance. `name` is the host name that EC2 derives from its private address. */
export interface Instance extends Machine {
    readonly id: string;
    readonly ami: string;
    readonly type: string;
    readonly subnet: string;
    readonly isRunning: boolean;
    readonly autoScalingGroup: string | undefined;
}

interface InstanceDescription {
    readonly InstanceId: string;
    readonly ImageId: string;
    readonly InstanceType: string;
    readonly PrivateIpAddress: string;
    readonly SubnetId: string;
    readonly State: { readonly Name: string };
    readonly Tags?: readonly { Key: string; Value: string }[];
}

export class Account {
    private constructor(
        private readonly moto: Moto,
        readonly vpc: string,
    ) {}

    /** Creates a VPC that contains the lab's network. */
    static async create(moto: Moto): Promise<Account> {
        const { Vpc } = await moto.call<{ Vpc: { VpcId: string } }>("ec2/create_vpc", { CidrBlock: "10.77.0.0/16" });
        return new Account(moto, Vpc.VpcId);
    }

    async createSubnet(CidrBlock: string): Promise<string> {
        const args = { VpcId: this.vpc, CidrBlock };
        return (await this.moto.call<{ Subnet: { SubnetId: string } }>("ec2/create_subnet", args)).Subnet.SubnetId;
    }

    async createNatGateway(): Promise<string> {
        const { AllocationId } = await this.moto.call<{ AllocationId: string }>("ec2/allocate_address");
        const args = { SubnetId: await this.createSubnet("10.77.9.0/24"), AllocationId };
        const created = await this.moto.call<{ NatGateway: { NatGatewayId: string } }>("ec2/create_nat_gateway", args);
        return created.NatGateway.NatGatewayId;
    }

    async createKeyPair(): Promise<string> {
        return (await this.moto.call<{ KeyName: string }>("ec2/create_key_pair", { KeyName: "lab" })).KeyName;
    }

    async createSecurityGroup(): Promise<string> {
        const args = { VpcId: this.vpc, GroupName: "nodes", Description: "nodes" };
        return (await this.moto.call<{ GroupId: string }>("ec2/create_security_group", args)).GroupId;
    }

    async createTargetGroup(Port: number, targets: readonly Machine[]): Promise<string> {
        type Created = { TargetGroups: [{ TargetGroupArn: string }] };
        const args = { VpcId: this.vpc, Name: `port-${Port}`, Protocol: "TCP", Port, TargetType: "ip" };
        const [{ TargetGroupArn }] = (await this.moto.call<Created>("elbv2/create_target_group", args)).TargetGroups;
        const Targets = targets.map(({ address }) => ({ Id: address }));
        await this.moto.call("elbv2/register_targets", { TargetGroupArn, Targets });
        return TargetGroupArn;
    }

    /** Returns two of moto's Ubuntu images. Both boot the lab's Debian. */
    async images(): Promise<{ readonly first: string; readonly next: string }> {
        const args = { Filters: [{ Name: "name", Values: ["ubuntu/*"] }] };
        const [first, next] = (await this.moto.call<{ Images: { ImageId: string }[] }>("ec2/describe_images", args))
            .Images;
        assert.ok(first && next, "moto has fewer than two Ubuntu images");
        return { first: first.ImageId, next: next.ImageId };
    }

    /** Returns the instances in these states, sorted by name. */
    async instances(states: readonly string[] = ["running"]): Promise<Instance[]> {
        type Described = { Reservations: { Instances: InstanceDescription[] }[] };
        const args = { Filters: [{ Name: "instance-state-name", Values: states }] };
        const { Reservations } = await this.moto.call<Described>("ec2/describe_instances", args);
        return Reservations.flatMap(({ Instances }) => Instances.map(instanceOf)).sort((a, b) =>
            a.name.localeCompare(b.name),
        );
    }

    async userDataOf({ id }: Instance): Promise<string> {
        type Described = { UserData?: { Value?: string } };
        const args = { InstanceId: id, Attribute: "userData" };
        const { UserData } = await this.moto.call<Described>("ec2/describe_instance_attribute", args);
        return Buffer.from(UserData?.Value ?? "", "base64").toString();
    }

    async terminate({ id }: Instance): Promise<void> {
        await this.moto.call("ec2/terminate_instances", { InstanceIds: [id] });
    }

    /** Makes every launch in the subnet fail, or succeed again. */
    async setFull(subnet: string, isFull: boolean): Promise<void> {
        const args = { Resources: [subnet], Tags: [{ Key: "full", Value: "yes" }] };
        await this.moto.call(isFull ? "ec2/create_tags" : "ec2/delete_tags", args);
    }

    async scale(AutoScalingGroupName: string, DesiredCapacity: number): Promise<void> {
        await this.moto.call("autoscaling/set_desired_capacity", { AutoScalingGroupName, DesiredCapacity });
    }

    async balancerNames(): Promise<string[]> {
        const described = await this.moto.call<{ LoadBalancers: { DNSName: string }[] }>(
            "elbv2/describe_load_balancers",
        );
        return described.LoadBalancers.map(({ DNSName }) => DNSName);
    }

    /** Returns the sorted addresses in the target group of this port, and the port of its health check. */
    async targetGroup(port: number): Promise<{ readonly addresses: string[]; readonly healthPort: number }> {
        type Groups = { TargetGroups: { TargetGroupArn: string; Port: number; HealthCheckPort?: string }[] };
        type Health = { TargetHealthDescriptions: { Target: { Id: string } }[] };
        const { TargetGroups } = await this.moto.call<Groups>("elbv2/describe_target_groups");
        const group = TargetGroups.find(({ Port }) => Port === port);
        if (group === undefined) return { addresses: [], healthPort: port };
        const { TargetGroupArn, HealthCheckPort = "traffic-port" } = group;
        const health = await this.moto.call<Health>("elbv2/describe_target_health", { TargetGroupArn });
        return {
            addresses: health.TargetHealthDescriptions.map(({ Target }) => Target.Id).sort(),
            healthPort: HealthCheckPort === "traffic-port" ? port : Number(HealthCheckPort),
        };
    }
}

function instanceOf(described: InstanceDescription): Instance {
    return {
        id: described.InstanceId,
        name: `ip-${described.PrivateIpAddress.replaceAll(".", "-")}`,
        address: described.PrivateIpAddress,
        ami: described.ImageId,
        type: described.InstanceType,
        subnet: described.SubnetId,
        isRunning: described.State.Name === "running",
        autoScalingGroup: described.Tags?.find(({ Key }) => Key === "aws:autoscaling:groupName")?.Value,
    };
}
