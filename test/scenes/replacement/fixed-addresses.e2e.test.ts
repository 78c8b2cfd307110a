// @shards 2
import assert from "node:assert/strict";
import { it } from "mocha";
import { type ComponentResourceOptions, type CustomResourceOptions, output } from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, type MkeControllerNodeArgs, MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import { asProgram, guideProgram } from "../../world/support/guide-program";
import { Cloud, ec2InstancesOf } from "../../world/support/machines";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

const NAMES = ["c1", "c2", "c3"] as const;
/** The addresses of the guide are those of the simulation but for this. */
const [NETWORK, SIMULATED] = ["10.0.1.", "10.77.0."];
const GUIDE = guideProgram("docs/changing-nodes.md", "before = [node]").replaceAll(NETWORK, SIMULATED);
/** The same controllers in a component, which builds the chain itself. */
const COMPONENT = `
import * as aws from "@pulumi/aws";
import * as pulumi from "@pulumi/pulumi";
import { MkeControlPlane } from "pulumi-mke";

const config = new pulumi.Config();

new MkeControlPlane("controller", {
  connection: { user: "ubuntu", privateKey: config.requireSecret("privateKey") },
  hosts: ["10.77.0.11", "10.77.0.12", "10.77.0.13"],
  strategy: "in-place",
  machine: (name, options, privateIp) => {
    const args = {
      ami: config.require("ami"),
      instanceType: "m6i.xlarge",
      subnetId: config.require("subnet"),
      privateIp,
      keyName: config.require("keyName"),
      vpcSecurityGroupIds: [config.require("securityGroup")],
      sourceDestCheck: false,
      rootBlockDevice: { volumeSize: 50 },
    };
    return {
      triggers: [
        new aws.ec2.Instance(name, args, {
          ...options,
          replaceOnChanges: ["instanceType", "userData", "userDataBase64"],
        }).id,
      ],
    };
  },
});
`;
const FIXED_HOST = "host: privateIp, triggers: [instance.id]";
const CHAIN = "  before = [node];\n";
const UNTIED = /its machine "controller-\S+" would be replaced while the node is still in the cluster/;
const AT_ONCE = /more than one controller would be out of the cluster at a time/;

describeEngine("replacing machines that keep their addresses, with the program of the guide", (start) => {
    let cloud: Cloud;

    afterEach(() => cloud.close());

    const settled = async (source = GUIDE): Promise<EndToEndScene> => {
        const scene = await start(["c2", "c3"]);
        for (const name of ["c2", "c3"]) scene.sim.addJoinedNode(name, "controller+worker");
        cloud = await Cloud.start(scene.sim, "c1");
        await up(scene, source, "old");
        return scene;
    };

    const configure = (scene: EndToEndScene, image: string) =>
        scene.engine.configure({
            "mke:ami": image,
            "mke:subnet": "subnet",
            "mke:keyName": "key",
            "mke:securityGroup": "group",
            "mke:privateKey": scene.sim.privateKey,
        });

    /** As a person who edits the program, sets the image and runs `pulumi up --skip-preview`. */
    const up = async (scene: EndToEndScene, source: string, image: string) => {
        await configure(scene, image);
        return (await scene.engine.up(programOf(scene, cloud, source))).changes;
    };

    const preview = async (scene: EndToEndScene, source: string, image: string) => {
        await configure(scene, image);
        return scene.engine.preview(programOf(scene, cloud, source));
    };

    it("refuses a new image for nodes that are not tied to their machines, until the advised triggers are stored @long", async () => {
        const withInputs = (inputs: string) => GUIDE.replace(FIXED_HOST, inputs);
        const untied = withInputs("host: privateIp");
        const scene = await settled(untied);
        const edits = [
            untied,
            GUIDE,
            withInputs("host: instance.privateIp"),
            withInputs('host: privateIp, dataDir: "/srv/k0s"'),
        ];
        for (const source of edits) await assert.rejects(preview(scene, source, "new"), UNTIED);

        const before = identities(scene);
        for (const source of [GUIDE, untied, GUIDE])
            assert.deepEqual(await up(scene, source, "old"), { same: 4, update: 3 });
        assert.deepEqual(identities(scene), before);
        assert.deepEqual(await preview(scene, GUIDE, "new"), { same: 1, replace: 6 });
        await up(scene, GUIDE, "new");
        assert.deepEqual(
            cloud.ended,
            NAMES.map((name) => ({ name, left: [] })),
        );
    });

    it("ends no machine if a run without a preview adds triggers together with the image @long", async () => {
        const scene = await settled(GUIDE.replace(FIXED_HOST, "host: privateIp"));
        await assert.rejects(up(scene, GUIDE, "new"), /still runs the node c1/);
        await up(scene, GUIDE, "old");
        assert.deepEqual([scene.sim.memberNames().sort(), cloud.ended], [[...NAMES], []]);
    });

    it("lets the dead machine of a node without triggers be replaced after a refresh @long", async () => {
        const untied = GUIDE.replace(FIXED_HOST, 'host: privateIp, onUnreachable: "remove-from-cluster"');
        const scene = await settled(untied);
        const edited = untied.replace('config.require("ami")', 'privateIp === addresses[2] ? "new" : "old"');
        await assert.rejects(preview(scene, edited, "old"), UNTIED);
        scene.sim.getHost("c3").powerOff();
        scene.sim.advance(120);
        await scene.engine.refresh();
        assert.equal((await preview(scene, edited, "old")).replace, 1);
        // The first run finds the blank machine, and the second announces the rebuild.
        for (const _ of [1, 2]) await up(scene, edited, "old");
        assert.deepEqual(scene.sim.memberNames().sort(), [...NAMES]);
    });

    it("takes them one after the other, in one up @long", async () => {
        const scene = await settled();
        const { sim } = scene;
        const before = identities(scene);
        const seen = watch(scene);
        assert.deepEqual(await up(scene, GUIDE, "new"), { same: 1, replace: 6 });
        assert.deepEqual(seen, { voters: [2, 3, 2, 3, 2, 3], unavailableLimitFor: 1 });
        assert.deepEqual(scene.sim.memberNames(), [...NAMES]);
        assert.deepEqual(
            cloud.ended,
            NAMES.map((name) => ({ name, left: [] })),
        );
        identities(scene).forEach((identity, index) => {
            assert.equal(identity.filter((value) => before[index]?.includes(value)).length, 0);
        });
        assert.equal(sim.world.clusters.length, 1);
        assert.deepEqual(await up(scene, GUIDE, "new"), { same: 7 });
    });

    it("does the same as a component @long", async () => {
        const scene = await settled(COMPONENT);
        const seen = watch(scene);
        assert.deepEqual(await up(scene, COMPONENT, "new"), { same: 2, replace: 6 });
        assert.deepEqual(seen, { voters: [2, 3, 2, 3, 2, 3], unavailableLimitFor: 1 });
        assert.deepEqual(
            cloud.ended,
            NAMES.map((name) => ({ name, left: [] })),
        );
        assert.deepEqual(await up(scene, COMPONENT, "new"), { same: 8 });
    });

    it("takes at most one controller out without the chain or without a machine to be had, and goes on after that @long", async () => {
        const chained = GUIDE.replace(FIXED_HOST, "host: instance.privateIp");
        assert.notEqual(chained, GUIDE);
        const scene = await settled(chained);
        const { sim } = scene;
        assert.ok(chained.includes(CHAIN));
        const seen = watch(scene);
        // A removal that begins late finds the one before back already. How far that gets is not said without the chain.
        const refusal = await up(scene, chained.replace(CHAIN, ""), "new").then(
            () => undefined,
            (error: unknown) => String(error),
        );
        if (refusal !== undefined) assert.match(refusal, AT_ONCE);
        assert.ok(seen.unavailableLimitFor <= 1);
        // It may be the last of the chain that is away, and the first one may not go before it is back.
        await up(scene, chained, "old");
        assert.deepEqual(scene.sim.memberNames(), [...NAMES]);
        cloud.isFull = true;
        await assert.rejects(up(scene, chained, "new"), /no capacity/);
        assert.equal(sim.members().length, 2);
        cloud.isFull = false;
        await up(scene, chained, "new");
        assert.equal(seen.unavailableLimitFor, 1);
        assert.deepEqual(scene.sim.memberNames(), [...NAMES]);
        assert.deepEqual(
            cloud.ended.flatMap(({ left }) => left),
            [],
        );
    });

    it("removes nothing if a node's inputs come from the one before @long", async () => {
        const cascade = GUIDE.replace("[instance.id]", "[instance.id, ...before.map(({ id }) => id)]");
        assert.notEqual(cascade, GUIDE);
        const scene = await settled(cascade);
        const seen = watch(scene);
        // The engine takes out all that depend on the first, the last one first, before it makes any.
        for (const run of [preview, up]) await assert.rejects(run(scene, cascade, "new"), AT_ONCE);
        const limited = cascade.replace("addresses, connection }", "addresses, connection, minControllers: 2 }");
        await assert.rejects(
            preview(scene, limited, "new"),
            /0 controllers would be left, but cluster\.minControllers requires 2/,
        );
        assert.deepEqual([cloud.ended, seen.voters], [[], []]);
    });
});

/** The page's own program, with instances of that cloud, and nodes that are logged in to as the simulation wants. */
function programOf({ sim }: EndToEndScene, cloud: Cloud, source: string): PulumiFn {
    const connection = sim.connectionArgs("c1");
    const preflight = { os: false, minDiskMiB: false } as const;
    class Node extends MkeControllerNode {
        constructor(name: string, args: MkeControllerNodeArgs, options?: CustomResourceOptions) {
            const controllers = NAMES.map((controller) => ({ host: sim.getHost(controller).address, connection }));
            const cluster = output(args.cluster).apply((given) => ({ ...given, controllers }));
            super(name, { ...args, cluster, connection, preflight }, options);
        }
    }
    class Plane extends MkeControlPlane {
        constructor(name: string, args: MkeControlPlaneArgs, options?: ComponentResourceOptions) {
            super(name, { ...args, connection, preflight }, options);
        }
    }
    return asProgram(source, {
        "@pulumi/aws": { ec2: { Instance: ec2InstancesOf(cloud.url) } },
        "pulumi-mke": { MkeControllerNode: Node, MkeControlPlane: Plane },
    });
}

/** What a machine and its member are known by. */
function identities({ sim }: EndToEndScene): (string | undefined)[][] {
    return NAMES.map((name) => {
        const { hostKey, machineId } = sim.getHost(name);
        return [
            hostKey,
            machineId,
            sim
                .members()
                .find((member) => member.name === name)
                ?.id.toString(16),
        ];
    });
}

/** From now on: how many voters there are after each change, and how many machines were without k0s at once at most. */
function watch({ sim }: EndToEndScene): { readonly voters: number[]; unavailableLimitFor: number } {
    const seen = { voters: [] as number[], unavailableLimitFor: 0 };
    let last = sim.cluster.etcd.voters.length;
    sim.onEvent(() => {
        const { length } = sim.cluster.etcd.voters;
        if (length !== last) seen.voters.push(length);
        last = length;
        const away = NAMES.filter((name) => sim.getHost(name).units.installed?.active !== "active");
        seen.unavailableLimitFor = Math.max(seen.unavailableLimitFor, away.length);
    });
    return seen;
}
