// @shards 4
import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { afterEach, it } from "mocha";
import { assertTranscript } from "../../../docs/transcripts";
import { LOSS_WARNING } from "../../../world/engine/undeclared";
import { hostEntry, SimMke } from "../../../world/sim/mke";
import type { Simulation } from "../../../world/sim/simulation";
import { KUBERNETES } from "../../e2e/kubernetes";
import { Cloud, ec2InstancesOf, openstackInstancesOf } from "../../../world/support/machines";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine, watchVoters } from "../../e2e/scene";
import { cloudPackages } from "../cloud-packages";
import { addMachines, exampleProgram, textOf } from "../../../world/support/example";

const BALANCER = "192.0.2.200";
const ZONES = ["a", "b", "c"];

/** A setting for each zone. */
const inZones = (key: string, valueAt = (_: number): string => key): Record<string, string> =>
    Object.fromEntries(ZONES.map((zone, at) => [`mke:${key}-${zone}`, valueAt(at)]));

describeEngine("the examples with machines of a cloud", (start) => {
    let cloud: Cloud;

    afterEach(() => cloud.close());

    /** Sets what the program asks for, and its image. */
    const configure = ({ sim, engine }: EndToEndScene, image: string) =>
        engine.configure({
            ...{ "mke:ami": image, "mke:image": image, "mke:privateKey": sim.privateKey },
            ...{ "mke:vpc": "vpc", "mke:natGateway": "nat", "mke:zone": "a", "mke:keyName": "key" },
            ...{ ...inZones("subnetCidr"), ...inZones("natGateway"), ...inZones("subnet") },
            ...{
                "mke:region": "region",
                "mke:securityGroup": "group",
                "mke:backupPassphrase": "correct horse battery staple",
            },
            ...{ "mke:subnetCidr": "10.77.0.0/16", "mke:adminCidr": "10.78.0.0/24" },
            ...{ "mke:controllerFlavor": "large", "mke:workerFlavor-a": "large", "mke:workerFlavor-b": "large" },
            ...{ "mke:keyPair": "key", "mke:router": "router", "mke:dnsServer": "10.78.0.2" },
            ...{ "mke:bastion": sim.bastion.host, "mke:bastionPort": String(sim.bastion.port) },
        });

    for (const example of ["ec2", "openstack"]) {
        it(`${example} comes up with one up, replaces machines for a new image or controller size, and resizes one worker in place @long`, async () => {
            const scene = await start([], { isBlank: true });
            const { sim, engine } = scene;
            cloud = await Cloud.start(sim, "c1");
            const program = exampleProgram(sim, example, packagesOf(cloud, sim));
            await configure(scene, "old");
            await engine.up(program);
            assert.equal(sim.members().length, 3);
            const voters = watchVoters(scene);
            await configure(scene, "new");
            engine.output.length = 0;
            await engine.up(program);
            if (example === "ec2") assertTranscript("config set ami", engine.output);
            assert.doesNotMatch(engine.output.join("\n"), LOSS_WARNING);
            assert.deepEqual(voters, [4, 5, 6, 5, 4, 3]);
            assert.deepEqual(
                cloud.ended.map(({ left }) => left),
                [[], [], [], [], []],
            );

            await engine.configure({ "mke:workerType-a": "huge", "mke:workerFlavor-a": "huge" });
            const { changes } = await engine.up(program);
            assert.deepEqual([changes["update"], changes["replace"], cloud.disrupted.length], [1, undefined, 1]);

            await engine.configure({ "mke:controllerType": "huge", "mke:controllerFlavor": "huge" });
            await engine.up(program);
            assert.deepEqual(voters.slice(6), [4, 5, 6, 5, 4, 3]);
            assert.deepEqual([cloud.ended.length, cloud.disrupted.length], [8, 1]);
        });
    }

    it("ec2-nodes adopts a first controller as its README describes, replaces all machines for a new image, and a worker for a new type @long", async () => {
        const scene = await start([], { isBlank: true });
        const { sim, engine } = scene;
        cloud = await Cloud.start(sim, "c1");
        const program = exampleProgram(sim, "ec2-nodes", {
            ...packagesOf(cloud, sim),
            "@pulumi/kubernetes": KUBERNETES,
        });
        await configure(scene, "old");
        const [, nodes = ""] = /--exclude '(.+?)'/.exec(textOf("ec2-nodes", "README.md")) ?? [];
        await engine.up(program, { exclude: [nodes] });
        const [address] = (await engine.outputs())["controllerAddresses"]?.value as string[];
        const first = sim.hosts.find((host) => host.address === address) ?? assert.fail("there is no instance");
        sim.bootstrapController(first.name, { spec: { api: { externalAddress: BALANCER } } });
        await engine.up(program);
        assert.equal(sim.members().length, 3);
        await engine.configure({ "mke:namespace": "shop" });
        await engine.up(program);
        const provider = await engine.outputsOf("cluster");
        assert.equal(provider["clusterIdentifier"], sim.cluster.id);
        assert.deepEqual(await engine.resourceNames("Namespace"), ["app"]);
        const voters = watchVoters(scene);
        await configure(scene, "new");
        await engine.up(program);
        assert.deepEqual(voters, [4, 5, 6, 5, 4, 3]);
        assert.deepEqual(await engine.outputsOf("cluster"), provider);
        assert.doesNotMatch(engine.output.join("\n"), LOSS_WARNING);
        assert.deepEqual(
            cloud.ended.map(({ left }) => left),
            [[], [], [], [], []],
        );

        await engine.configure({ "mke:workerType-a": "huge" });
        await engine.up(program);
        assert.deepEqual([cloud.ended.slice(5).map(({ left }) => left), cloud.disrupted], [[[]], []]);
    });

    it("ec2-mke adopts three controllers, and replaces them with instances in MkeConfig too @long", async () => {
        const scene = await start(["c2", "c3", "c4"], { isBlank: true });
        const { sim, engine } = scene;
        const config = { spec: { api: { externalAddress: BALANCER } } };
        const old = ["c1", "c2", "c3"];
        const addresses = old.map((name) => sim.getHost(name).address);
        sim.addLoadBalancer(BALANCER, old);
        sim.bootstrapController("c1", config);
        for (const name of old.slice(1)) sim.addJoinedNode(name, "controller+worker", config);
        const mke = new SimMke(
            sim.cluster,
            addresses.map((address) => hostEntry(address)),
        );
        cloud = await Cloud.start(sim, "c4");
        const program = exampleProgram(sim, "ec2-mke", packagesOf(cloud, sim));
        sim.world.network.targetGroups.get(BALANCER)?.register(...old.map((name) => sim.getHost(name)));
        await configure(scene, "new");
        await engine.configure({
            "mke:targetType": "ip",
            ...Object.fromEntries([443, 6443, 8132, 9443].map((port) => [`mke:targetGroup-${port}`, "arn"])),
            "mke:clusterId": sim.cluster.id,
            ...inZones("existing", (at) => addresses[at] ?? ""),
        });
        const voters = watchVoters(scene);
        await engine.up(program);
        assert.deepEqual(voters, []);
        await engine.configure(inZones("existing", () => ""));
        await engine.up(program);
        assert.deepEqual(voters, [4, 5, 6, 5, 4, 3]);
        assert.doesNotMatch(engine.output.join("\n"), LOSS_WARNING);
        assert.equal(mke.hosts.length, 3);
        assert.deepEqual(
            addresses.filter((address) => JSON.stringify(mke.hosts).includes(address)),
            [],
        );
    });

    it("ec2-fixed-addresses comes up with one up, and replaces machines one after the other @long", async () => {
        const scene = await start([], { isBlank: true });
        const { sim, engine } = scene;
        addMachines(sim, textOf("ec2-fixed-addresses"));
        for (const host of sim.hosts) host.powerOff();
        cloud = await Cloud.start(sim, "c1");
        const program = exampleProgram(sim, "ec2-fixed-addresses", packagesOf(cloud, sim));
        await configure(scene, "old");
        await engine.up(program);
        assert.equal(sim.members().length, 3);
        assert.deepEqual(Object.keys(await engine.preview(program)), ["same"]);
        const voters = watchVoters(scene);
        await configure(scene, "new");
        await engine.up(program);
        assert.deepEqual(voters, [2, 3, 2, 3, 2, 3]);
        assert.doesNotMatch(engine.output.join("\n"), LOSS_WARNING);
        assert.equal(cloud.ended.length, 3);
        await engine.configure({ "mke:controllerType": "huge" });
        assert.equal((await engine.preview(program))["replace"], 6);
    });
});

/** Instances and the load balancer are simulated. Other network resources exist only in the state. */
function packagesOf(cloud: Cloud, sim: Simulation): Record<string, unknown> {
    const group = sim.addNetworkLoadBalancer(BALANCER);
    const inert = (type: string) =>
        class extends pulumi.ComponentResource {
            readonly id = pulumi.output(type);
            readonly dnsName = pulumi.output(BALANCER);

            constructor(name: string) {
                super(`test:network:${type}`, name);
            }
        };
    class TargetGroupAttachment extends inert("TargetGroupAttachment") {
        constructor(name: string, { targetId }: { targetId: pulumi.Output<string> }) {
            super(name);
            targetId.apply((id) =>
                group.register(...sim.hosts.filter((host) => host.address === id && !group.targets.includes(host))),
            );
        }
    }
    return cloudPackages(inert, {
        lb: { TargetGroupAttachment },
        ec2: { Instance: ec2InstancesOf(cloud.url), getInstancesOutput: cloud.getInstances.bind(cloud) },
        compute: { Instance: openstackInstancesOf(cloud.url) },
    });
}
