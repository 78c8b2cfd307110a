import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { cloudPackages } from "./cloud-packages";
import { projectOf, textOf } from "../../world/support/example";

interface Declared {
    readonly type: string;
    readonly args: Readonly<Record<string, unknown>>;
    readonly dependsOn: unknown;
    readonly machine: unknown;
}

/** What an example declares, with one machine per component. A resource's ID and name are its type; a setting's value is its key. */
async function declaredBy(
    example: string,
    optional: readonly string[] = [],
    source = textOf(example),
): Promise<{ of: (types: RegExp) => Declared[]; settings: string[] }> {
    const declared: Declared[] = [];
    const settings: string[] = [];
    const classOf = (type: string) =>
        class implements Declared {
            readonly type = type;
            readonly id = type;
            readonly name = type;
            readonly privateDns = "privateDns";
            readonly dependsOn: unknown;
            readonly machine: unknown;

            constructor(
                name: string,
                readonly args: { machine?: (name: string, options: object, key: string) => unknown } = {},
                options?: { dependsOn?: unknown },
            ) {
                this.dependsOn = options?.dependsOn;
                declared.push(this);
                this.machine = args.machine?.(name, {}, "a");
            }
        };
    class Config {
        readonly get = (key: string): string | undefined => optional.find((one) => one === key);
        readonly getNumber = this.get;
        readonly require = (key: string): string => (settings.push(key), key);
        readonly requireSecret = this.require;
    }
    const output = { apply: (): undefined => undefined };
    const Instance = classOf("Instance");
    await projectOf(
        example,
        {
            ...cloudPackages(classOf, {
                ec2: { Instance, getInstancesOutput: () => ({ ids: output }) },
                compute: { Instance },
            }),
            "@pulumi/kubernetes": {},
            "@pulumi/pulumi": { Config, all: () => output },
            "pulumi-mke": Object.fromEntries(
                ["MkeControlPlane", "MkeWorkerPool", "MkeControllerNode", "MkeWorkerNode"].map((type) => [
                    type,
                    classOf(type),
                ]),
            ),
        },
        source,
    )();
    const of = (types: RegExp): Declared[] => {
        const found = declared.filter(({ type }) => types.test(type));
        assert.notEqual(found.length, 0, `${example} declares no ${types.source}`);
        return found;
    };
    return { of, settings };
}

describe("the networks of the cloud examples", () => {
    for (const example of ["ec2", "ec2-fixed-addresses", "ec2-nodes"]) {
        it(`${example} lets packets with pod addresses leave and enter every instance`, async () => {
            const { of } = await declaredBy(example);
            for (const { args } of of(/^Instance$/)) {
                assert.deepEqual([args["sourceDestCheck"], args["vpcSecurityGroupIds"]], [false, ["SecurityGroup"]]);
            }
            const unrestricted = of(/IngressRule$/).filter(({ args }) => args["ipProtocol"] === "-1");
            assert.deepEqual(
                unrestricted.map(({ args }) => args["cidrIpv4"] ?? args["referencedSecurityGroupId"]),
                ["SecurityGroup", "10.244.0.0/16"],
            );
        });
    }

    it("ec2 makes a controller depend on its attachment to every target group", async () => {
        const { of } = await declaredBy("ec2");
        assert.deepEqual(
            of(/^TargetGroup$/).map(({ args }) => [args["port"], args["preserveClientIp"]]),
            [6443, 8132, 9443].map((port) => [port, "false"]),
        );
        const healthPorts = of(/^TargetGroup$/).map(({ args }) => (args["healthCheck"] as { port: string }).port);
        assert.deepEqual(healthPorts, ["9443", "8132", "9443"]);
        const { dependsOn } = of(/^MkeControlPlane$/)[0]?.machine as { dependsOn: Declared[] };
        assert.equal(dependsOn.filter(({ type }) => type === "TargetGroupAttachment").length, 3);
    });

    it("ec2-nodes makes every node depend on the network, and each controller on its own attachments", async () => {
        const { of } = await declaredBy("ec2-nodes");
        const network = [...of(/^RouteTableAssociation$/), ...of(/Rule$/)];
        for (const { dependsOn } of of(/^MkeWorkerNode$/)) assert.deepEqual(dependsOn, network);
        const attachments = of(/^TargetGroupAttachment$/);
        for (const [index, node] of of(/^MkeControllerNode$/).entries()) {
            const needed = [...network, ...attachments.slice(3 * index, 3 * index + 3)];
            assert.equal(
                needed.filter((one) => (node.dependsOn as Declared[]).includes(one)).length,
                network.length + 3,
            );
        }
    });

    it("ec2-nodes keeps its minControllers if a zone is dropped", async () => {
        const { of } = await declaredBy(
            "ec2-nodes",
            [],
            textOf("ec2-nodes").replace("const config", "zones.pop(); $&"),
        );
        const limits = of(/^MkeControllerNode$/).map(
            ({ args }) => (args["cluster"] as { minControllers: number }).minControllers,
        );
        assert.deepEqual(limits, [3, 3]);
    });

    it("ec2-mke only attaches instances to the existing balancer", async () => {
        const { of } = await declaredBy("ec2-mke");
        const { dependsOn } = of(/^MkeControlPlane$/)[0]?.machine as { dependsOn: Declared[] };
        assert.deepEqual(of(/Balancer|Listener|Target/), dependsOn);
        assert.deepEqual(
            dependsOn.map(({ args }) => args),
            [443, 6443, 8132, 9443].map((port) => ({ targetGroupArn: `targetGroup-${port}`, targetId: "Instance" })),
        );
    });

    it("ec2-mke gives a controller what the cloud provider needs", async () => {
        const { of } = await declaredBy("ec2-mke", ["clusterName"]);
        const { iamInstanceProfile, tags } = of(/^Instance$/)[0]?.args ?? {};
        const { nodeName } = of(/^MkeControlPlane$/)[0]?.machine as { nodeName: unknown };
        assert.deepEqual(
            [iamInstanceProfile, tags, nodeName],
            ["instanceProfile", { "kubernetes.io/cluster/clusterName": "owned" }, "privateDns"],
        );
    });

    it("openstack encapsulates pod traffic, and allows it between all instances", async () => {
        const { of } = await declaredBy("openstack");
        assert.deepEqual(of(/^MkeControlPlane$/)[0]?.args["k0sConfig"], {
            spec: { network: { provider: "calico", calico: { mode: "vxlan", overlay: "Always", mtu: 1400 } } },
        });
        for (const { args } of of(/^Instance$/)) assert.deepEqual(args["securityGroups"], ["SecGroup"]);
        const unrestricted = of(/Rule$/).filter(({ args }) => args["protocol"] === undefined);
        assert.deepEqual(
            unrestricted.map(({ args }) => args["remoteGroupId"]),
            ["SecGroup"],
        );
    });

    for (const [example, readme] of [
        ["ec2", "ec2"],
        ["ec2-fixed-addresses", "ec2"],
        ["openstack", "openstack"],
    ] as const) {
        it(`${example} makes its nodes depend on the route and on every rule`, async () => {
            const { of } = await declaredBy(example);
            const needed = [...of(/^(RouteTableAssociation|RouterInterface)$/), ...of(/Rule$/)];
            for (const { dependsOn } of of(/^Mke/)) assert.deepEqual(dependsOn, needed);
        });

        it(`${example} documents every setting that it requires`, async () => {
            const { settings } = await declaredBy(example);
            assert.ok(settings.includes("adminCidr"));
            assert.deepEqual(
                settings.filter(
                    (key) => !(textOf(readme, "README.md") + textOf(example, "README.md")).includes(`\`${key}\``),
                ),
                [],
            );
        });
    }
});
