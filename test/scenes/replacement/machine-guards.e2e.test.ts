// @shards 3
/** Runs in which Pulumi deletes or stops machines without calling the provider of their nodes (safety.md 45). */
import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControllerNode, MkeControlPlane, MkeWorkerNode, protectMachines } from "pulumi-mke";
import { skipWithout } from "../../world/support/prerequisites";
import { root } from "../../world/support/root";
import { THE_END } from "../e2e/ends";
import { Machine } from "../../world/support/machines";
import { describeEngine } from "../e2e/scene";
import { type Edit, preflight, Site } from "../../world/soak/machine-site";

const SKIPPED = /the run stops before its deletes, because it skips a node whose machine may have been replaced/;

class ElasticIp extends pulumi.dynamic.Resource {
    declare readonly publicIp: pulumi.Output<string>;

    constructor(name: string, args: pulumi.Inputs) {
        super({ create: async (outs: object) => ({ id: "eip", outs }) }, name, args, {}, "cloud", "Eip");
    }
}

/** Makes one of the engine's built-in functions fail during the program. */
function withFailingCall(name: string, program: PulumiFn): PulumiFn {
    type Invoke = (request: { getTok(): string }, done: (error: Error) => void) => void;
    return () => {
        const monitor = pulumi.runtime.getMonitor() as unknown as { invoke: Invoke };
        const invoke = monitor.invoke.bind(monitor);
        monitor.invoke = (request, done) =>
            request.getTok().endsWith(name) ? done(new Error("the engine is busy")) : invoke(request, done);
        return program();
    };
}

describeEngine("the guards of machines", (start) => {
    it("keep the old machines if one new machine fails under --continue-on-error, and a plain up finishes", async () => {
        using site = await Site.start(start, "c1 c2 c3");
        await site.engine.up(site.program());
        site.cloud.missingImages.add("rare");
        for (const _ of ["first", "retry"]) {
            const failing = site.program({ images: { c1: "new", c3: "rare" } });
            await assert.rejects(site.engine.up(failing, { continueOnError: true }));
            assert.match(site.printed(), SKIPPED);
            assert.deepEqual(site.cloud.ended, []);
        }
        await site.engine.up(site.program({ images: { c1: "new" } }));
        assert.deepEqual(site.cloud.ended, [{ name: "c1", left: [] }]);
        assert.equal(site.sim.memberNames().length, 3);
    });

    it("refuse to target a machine without its node, and let other targets pass @long", async () => {
        using site = await Site.start(start, "c1 w1");
        await site.engine.up(site.program());
        const edited = site.program({ images: { w1: "new" } });
        const [own, other] = [await site.machineUrn("w1"), await site.machineUrn("c1")];
        for (const _ of ["healthy", "half replaced"]) {
            await site.engine.up(edited, { target: [other] });
            await assert.rejects(site.engine.up(edited, { target: [own] }));
            assert.match(site.printed(), SKIPPED);
        }
        assert.deepEqual(site.cloud.ended, []);
        await assert.rejects(site.engine.up(edited), /pulumi up --exclude/);
        await site.engine.up(edited, { exclude: [own] });
        await site.engine.up(edited);
        assert.deepEqual(site.cloud.ended, [{ name: "w1", left: [] }]);
    });

    it("do so in a program on disk, which needs no call @long", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        using site = await Site.start(start, "c1 w1");
        const save = (image: string) =>
            site.engine.saveProgram(`
                const mke = require("pulumi-mke");
                const { Machine } = require(${JSON.stringify(`${root}/dist/test/world/support/machines`)});
                const connection = ${JSON.stringify(site.sim.connectionArgs("c1"))}, cloud = "${site.cloud.url}";
                const shared = { connection, cluster: { controllers: ["${site.addressOf("c1")}"] }, preflight: ${JSON.stringify(preflight)} };
                new mke.MkeControllerNode("c1", { ...shared, host: "${site.addressOf("c1")}" });
                const address = "${image}" === "old" ? "${site.addressOf("w1")}" : undefined;
                const machine = new Machine("w1-vm", { cloud, image: "${image}", address });
                setTimeout(() => new mke.MkeWorkerNode("w1", { ...shared, host: machine.address }), 500);
            `);
        const run = (flags: string) => site.engine.shell(`pulumi up --yes --non-interactive ${flags} 2>&1`);
        await save("old");
        assert.equal((await run("--skip-preview")).status, 0);
        await save("new");
        for (const flags of ["", "--skip-preview"]) {
            const { status, stdout } = await run(`${flags} --target '**::w1-vm'`);
            assert.match(stdout, SKIPPED);
            assert.notEqual(status, 0);
        }
        assert.equal((await run("--skip-preview --target '**::c1'")).status, 0);
        assert.deepEqual(site.cloud.ended, []);
    });

    it("refuse to replace or drop the machine of a literal address, before any create, so that a revert changes nothing @long", async () => {
        using site = await Site.start(start, "c1 w1");
        await site.engine.up(site.program({ link: "literal" }));
        const edit = { link: "literal", images: { w1: "new" } } as const;
        await assert.rejects(site.engine.up(site.program({ link: "literal", droppedMachine: "w1" })));
        assert.match(site.printed(), /the machine of a node that stays is dropped\s+the node "w1" on "w1-vm"/);
        await assert.rejects(site.engine.preview(site.program(edit)), /add the machine's ID to the node's `triggers`/);
        await assert.rejects(site.engine.up(site.program(edit)), /"w1-vm" still runs the node w1/);
        assert.deepEqual(await site.engine.preview(site.program({ link: "literal" })), { same: 5 });
        await site.engine.up(site.program({ images: edit.images }));
        assert.deepEqual(site.cloud.ended, [{ name: "w1", left: [] }]);
    });

    it("are not turned off by deletedWith, ignoreChanges or the triggers of another machine @long", async () => {
        using site = await Site.start(start, "c1 w1");
        const address = site.sim.addHost("bastion", { address: "10.77.0.99" }).address;
        const nodeInputs: { triggers?: unknown[] } = {};
        const machineOptions = () => {
            const bastion = new Machine("bastion", { cloud: site.cloud.url, image: "old", address });
            nodeInputs.triggers = [bastion.id];
            return { deletedWith: bastion };
        };
        for (const unlinked of [
            { nodeOptions: { ignoreChanges: ["host"] } },
            { link: "literal", fixed: true },
        ] as Edit[]) {
            const edit = { ...unlinked, machineOptions, nodeInputs };
            await site.engine.up(site.program(edit));
            const replacing = site.program({ ...edit, images: { w1: "new" } });
            const target = [await site.machineUrn("w1")];
            await assert.rejects(site.engine.up(replacing, { target }), /still runs the node w1/);
        }
        assert.deepEqual(site.cloud.ended, []);
    });

    it("resize machines one at a time while they move into a component @long", async () => {
        using site = await Site.start(start, "c1 c2 c3");
        await site.engine.up(site.program());
        const mostAway = site.stopOnUpdate();
        const machineOptions = () => ({
            parent: new pulumi.ComponentResource("acme:index:Fleet", "fleet"),
            aliases: [{ parent: pulumi.rootStackResource }],
        });
        await site.engine.up(site.program({ machineOptions, inputs: { instanceType: "large" } }));
        assert.deepEqual([site.cloud.disrupted.length, mostAway()], [3, 1]);
    });

    it("stop a delete-first machine of a literal address, until triggers remove the hook @long", async () => {
        using site = await Site.start(start, "c1 w1");
        await site.engine.up(site.program({ link: "literal" }));
        const replaced = { images: { w1: "new" }, fixed: true } as const;
        await assert.rejects(
            site.engine.up(site.program({ ...replaced, link: "literal" })),
            /"w1-vm" still runs the node w1/,
        );
        assert.deepEqual(site.cloud.ended, []);
        await site.engine.up(site.program({ link: "triggers" }));
        assert.ok(!(await site.hooksOf("w1-vm")).includes("pulumi-mke-before-delete"));
        await site.engine.up(site.program({ ...replaced, link: "triggers" }));
        assert.deepEqual(site.cloud.ended, [{ name: "w1", left: [] }]);
    });

    it("let a dead machine go, but not in a preview that cannot read the cluster @long", async () => {
        using site = await Site.start(start, "c1 w1");
        await site.engine.up(site.program({ link: "literal" }));
        const edit = { link: "literal", images: { w1: "new" }, fixed: true } as const;
        site.sim.getHost("w1").powerOff();
        site.sim.advance(400);
        assert.equal((await site.engine.preview(site.program(edit))).replace, 1);
        const offline = { nodeInputs: { preview: "offline" } };
        await site.engine.up(site.program({ link: "literal", ...offline }), {
            target: [await site.engine.urnOf("w1")],
        });
        await assert.rejects(
            site.engine.preview(site.program({ ...edit, ...offline })),
            /PULUMI_MKE_REMOVE_UNREACHABLE/,
        );
        await site.engine.up(site.program({ ...edit, ...offline }));
        assert.equal(site.cloud.ended.length, 1);
    });

    it("resize a control plane's machines one at a time, and leave other machines and the user's hooks alone", async () => {
        using site = await Site.start(start, "c1 c2 c3");
        const bastion = site.sim.addHost("bastion", { address: "10.77.0.99" });
        let ownHookCalls = 0;
        const sized = (instanceType: string) => async () => {
            protectMachines();
            const hooks = { beforeUpdate: [new pulumi.ResourceHook("own", () => void (ownHookCalls += 1))] };
            new MkeControlPlane("cp", {
                connection: site.sim.connectionArgs("c1"),
                preflight,
                hosts: site.names,
                machine: (_, options, key) => ({
                    host: site.machineOf(key, { inputs: { instanceType } }, { ...options, hooks }).address,
                }),
            });
            new Machine("bastion", { cloud: site.cloud.url, image: "old", address: bastion.address });
        };
        await site.engine.up(sized("small"));
        const mostAway = site.stopOnUpdate();
        await site.engine.up(sized("large"));
        assert.deepEqual([site.cloud.disrupted.length, mostAway(), ownHookCalls], [3, 1, 3]);
        assert.deepEqual(await site.hooksOf("bastion"), []);
        assert.ok(!(await site.hooksOf("c1-vm")).includes("pulumi-mke-before-delete"));
    });

    it("refuse a stop that ends the quorum, and update no machine after a failed one @long", async () => {
        using site = await Site.start(start, "c1 c2 c3");
        await site.engine.up(site.program());
        const resized = site.program({ inputs: { instanceType: "large" } });
        site.cloud.onUpdate = () => assert.fail("throttled");
        await assert.rejects(
            site.engine.up(resized, { continueOnError: true }),
            /was not updated, because the update of/,
        );
        assert.equal(site.cloud.disrupted.splice(0).length, 1);
        site.cloud.onUpdate = () => undefined;
        site.sim.getHost("c3").powerOff();
        site.sim.advance(120);
        await assert.rejects(site.engine.up(resized), /could end etcd's quorum\s+2 of 3 voting members are healthy/);
        assert.equal(site.cloud.disrupted.splice(0).length, 1);
        await site.engine.up(site.program({ inputs: { tags: { team: "a" } } }), {
            target: [await site.machineUrn("c1")],
        });
        assert.equal(site.cloud.disrupted.length, 1);
        site.sim.getHost("c3").powerOn();
        site.sim.advance(120);
        const mostAway = site.stopOnUpdate();
        await site.engine.up(resized);
        assert.equal(mostAway(), 1);
    });

    it("resize workers one at a time, and refuse to erase a disk @long", async () => {
        using site = await Site.start(start, "c1 w1 w2");
        await site.engine.up(site.program({ inputs: { imageName: "a" } }));
        const erasing = site.program({ inputs: { imageName: "b" } });
        await assert.rejects(site.engine.preview(erasing), /would erase the disk.*replaceOnChanges: \["imageName"\]/s);
        await assert.rejects(site.engine.up(erasing), /would erase the disk/);
        assert.deepEqual(site.cloud.disrupted, []);
        const mostAway = site.stopOnUpdate();
        const target = await Promise.all(["w1", "w2"].map((name) => site.machineUrn(name)));
        await site.engine.up(site.program({ inputs: { imageName: "a", flavorName: "large" } }), { target });
        assert.deepEqual([site.cloud.disrupted.length, mostAway()], [2, 1]);
    });

    it("stop a delete-first machine whose node follows only an elastic IP @long", async () => {
        using site = await Site.start(start, "c1");
        const [host, connection] = [site.addressOf("c1"), site.sim.connectionArgs("c1")];
        const program = (image: string) => async () => {
            protectMachines();
            const { id } = site.machineOf("c1", { images: { c1: image }, fixed: true });
            const { publicIp } = new ElasticIp("ip", { instance: id, publicIp: host });
            new MkeControllerNode("c1", { host: publicIp, connection, cluster: { controllers: [host] }, preflight });
        };
        await site.engine.up(program("old"));
        await site.engine.up(program("old"));
        await assert.rejects(site.engine.up(program("new")), /"c1-vm" still runs the node c1/);
        assert.deepEqual(site.cloud.ended, []);
    });

    it("keep the hook when a literal node is renamed, and give none to a node that follows through an apply @long", async () => {
        using site = await Site.start(start, "c1");
        const [address, connection] = [site.addressOf("c1"), site.sim.connectionArgs("c1")];
        const program = (name: string, hostOf: (machine: Machine) => pulumi.Input<string>) => async () => {
            protectMachines();
            const machine = new Machine("vm", { cloud: site.cloud.url, image: "old" }, { deleteBeforeReplace: true });
            const args = { host: hostOf(machine), connection, cluster: { controllers: [address] }, preflight };
            new MkeControllerNode(name, args, { aliases: [{ name: "c1" }] });
        };
        const isHooked = async () => (await site.hooksOf("vm")).includes("pulumi-mke-before-delete");
        await site.engine.up(program("c1", () => address));
        await site.engine.up(program("renamed", () => address));
        assert.ok(await isHooked());
        const later = (machine: Machine) =>
            new ElasticIp("ip", { instance: machine.id }).id.apply(() => machine.address);
        await site.engine.up(program("renamed", later));
        assert.ok(!(await isHooked()));
    });

    it("take a failed read of the state or of a resource for no evidence @long", async () => {
        using site = await Site.start(start, "c1 w1");
        await site.engine.up(site.program());
        const blind = withFailingCall("readStackResourceOutputs", site.program({ images: { w1: "new" } }));
        await assert.rejects(site.engine.up(blind), /cannot protect the machines of nodes\s+the engine is busy/);
        const dropped = withFailingCall("getResource", site.program({ droppedMachine: "w1" }));
        await assert.rejects(site.engine.preview(dropped), /the engine is busy/);
        assert.deepEqual([site.cloud.ended, await site.engine.preview(site.program())], [[], { same: 5 }]);
    });

    it("keep a machine whose replaced node may await its removal, while the cluster cannot be read @long", async () => {
        using site = await Site.start(start, "c1 w1");
        const [address, next] = [site.addressOf("w1"), site.sim.addHost("next", { address: "10.77.0.99" }).address];
        const connection = site.sim.connectionArgs("c1");
        const shared = { connection, cluster: { controllers: [site.addressOf("c1")] }, preflight };
        const program =
            (host: string, hasMachine = true) =>
            async () => {
                protectMachines();
                new MkeControllerNode("c1", { ...shared, host: site.addressOf("c1"), timeouts: { connect: 2 } });
                new MkeWorkerNode("w1", { ...shared, host });
                if (hasMachine) site.machineOf("w1", {});
            };
        await site.engine.up(program(address));
        const target = [await site.machineUrn("w1")];
        await site.engine.up(program(next), { exclude: target });
        site.sim.getHost("c1").refusesSsh = true;
        const error = await site.engine.up(program(next, false), { target }).then(() => "passed", String);
        assert.match(error, /"w1-vm" may still run a node.*the cluster cannot be read/s);
        assert.ok(error.includes(`PULUMI_MKE_REMOVE_UNREACHABLE=${address}`), error);
        assert.deepEqual(site.cloud.ended, []);
        site.sim.getHost("c1").refusesSsh = false;
        await site.engine.up(program(next, false));
        assert.deepEqual(site.cloud.ended, [{ name: "w1", left: [] }]);
    });

    it("warn an inline program that registers a machine before any node, and does not call protectMachines @long", async () => {
        using site = await Site.start(start, "c1");
        await site.engine.up(site.program());
        const connection = site.sim.connectionArgs("c1");
        const late = async () => {
            const host = await new Promise<string>((resolve) => site.machineOf("c1", {}).address.apply(resolve));
            new MkeControllerNode("c1", { host, connection, cluster: { controllers: [host], connection }, preflight });
        };
        await site.engine.up(late);
        assert.match(site.printed(), /the machine "c1-vm" is not protected.*mke\.protectMachines\(\)/s);
    });
});

describeEngine(
    "the machines of literal addresses",
    (start) => {
        it("are deleted after their nodes, if the program drops both and in a destroy @long", async () => {
            using site = await Site.start(start, "c1 w1");
            const kept = {
                link: "literal",
                nodeInputs: { onLastController: "reset" },
                droppedMachine: "w1",
                droppedNode: "w1",
            } as const;
            await site.engine.up(site.program({ link: "literal" }));
            await site.engine.up(site.program(kept));
            await site.engine.destroyWithProgram(site.program(kept));
            assert.deepEqual([site.cloud.ended.length, site.endedWithK0s()], [2, []]);
        });
    },
    THE_END,
);
