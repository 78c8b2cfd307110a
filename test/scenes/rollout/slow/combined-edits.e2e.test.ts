// @shards 4
import assert from "node:assert/strict";
import { secret } from "@pulumi/pulumi";
import { it } from "mocha";
import { apiServerOf } from "../../../world/engine/queries";
import { adopt, BALANCED, type Edit, installed, nodeNames, outputOf, programOf, RESET } from "../../e2e/edits";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine, watchVoters } from "../../e2e/scene";

const ABC = { a: "c1", b: "c2", c: "c3" };
const AB = { a: "c1", b: "c2" };
const PERMITTED = { onUnreachable: "remove-from-cluster" } as const;

async function powerOff({ sim }: EndToEndScene, name: string): Promise<void> {
    sim.getHost(name).powerOff();
    await sim.runFor(600);
}

/** One `up` must apply the edit, and leave nothing for the next. */
async function converge(scene: EndToEndScene, edit: Edit): Promise<void> {
    await scene.engine.up(programOf(scene, edit));
    assert.deepEqual(Object.keys(await scene.engine.preview(programOf(scene, edit))), ["same"]);
}

describeEngine("combined edits in one run @long", (start) => {
    for (const [permission, settings] of [
        ["without", {}],
        ["with", PERMITTED],
    ] as const) {
        it(`changes the SSH user and resets the dropped hosts, ${permission} onUnreachable`, async () => {
            const scene = await start(["c2", "w1"], BALANCED);
            const shared = { plane: settings, pool: settings };
            await adopt(scene, { controllers: AB, workers: ["w1"], ...shared });
            scene.sim.renameUser("ops");
            await converge(scene, { controllers: { a: "c1" }, workers: [], ...shared });
            assert.deepEqual(installed(scene), ["c1"]);
        });
    }

    it("redirects the workers of a controller that it replaces, without a load balancer", async () => {
        const scene = await start(["c2", "w1"], { flapNewNodes: false });
        await scene.engine.up(programOf(scene, { controllers: { a: "c1" }, workers: ["w1"] }));
        const edit = { controllers: { a: "c2" }, workers: ["w1"] };
        const preview = await outputOf(scene, () => scene.engine.preview(programOf(scene, edit)));
        assert.match(preview, /k0s restarts to use another controller/);
        await converge(scene, edit);
        assert.equal(apiServerOf(scene.sim.getHost("w1")), scene.sim.getHost("c2").address);
        assert.deepEqual(nodeNames(scene), ["c2", "w1"]);
    });

    it("defers a setting until a dead controller is replaced, and keeps the old value secret meanwhile", async () => {
        const scene = await start(["c2", "c3", "c4"], BALANCED);
        const plane = (flag: string) => ({ ...PERMITTED, installFlags: [secret(`--kubelet-extra-args=--v=${flag}`)] });
        await adopt(scene, { controllers: ABC, plane: plane("31337") });
        await powerOff(scene, "c3");
        const edit = { controllers: { ...ABC, c: "c4" }, plane: plane("2") };
        assert.match(await outputOf(scene, () => scene.engine.up(programOf(scene, edit))), /update deferred/);
        assert.doesNotMatch(await scene.engine.stateFiles(), /--v=31337/);
        await converge(scene, edit);
        assert.match(String(scene.sim.getHost("c1").units.installed?.args), /--v=2/);
    });

    it("renames a control plane with an alias and drops a controller", async () => {
        const scene = await start(["c2", "c3"], BALANCED);
        await adopt(scene, { controllers: ABC });
        await converge(scene, { controllers: AB, planeName: "main", planeOpts: { aliases: [{ name: "cp" }] } });
        assert.deepEqual(nodeNames(scene), ["c1", "c2"]);
    });
});

describeEngine(
    "a restart beside a dropped, dead controller @long",
    (start) => {
        it("changes k0sConfig and drops a dead controller", async () => {
            const scene = await start(["c2", "c3"], BALANCED);
            await adopt(scene, { controllers: ABC, plane: PERMITTED });
            await powerOff(scene, "c3");
            const voters = watchVoters(scene);
            const k0sConfig = { spec: { api: { extraArgs: { "max-requests-inflight": "500" } } } };
            await converge(scene, { controllers: AB, plane: { ...PERMITTED, k0sConfig } });
            assert.deepEqual(voters, [2]);
            assert.match(scene.sim.getHost("c2").files.text("/etc/k0s/k0s.yaml") ?? "", /max-requests-inflight/);
        });
    },
    // Two controllers remain, and neither has quorum while the other restarts.
    /no quorum at/,
);

describeEngine(
    "destroy with a dead first controller @long",
    (start) => {
        it('removes the dead member and resets the other hosts with onDestroy: "reset"', async () => {
            const scene = await start(["c2", "c3"], BALANCED);
            await adopt(scene, { controllers: ABC, plane: { ...PERMITTED, ...RESET } });
            await powerOff(scene, "c1");
            await scene.engine.destroy();
            assert.deepEqual(installed(scene), ["c1"]);
        });

        it("changes nothing without that opt-in", async () => {
            const scene = await start(["c2", "c3"], BALANCED);
            await adopt(scene, { controllers: ABC, plane: { ...PERMITTED, cluster: { minControllers: 1 } } });
            await powerOff(scene, "c1");
            // Only a provider that can read the CLI's arguments knows that every controller would go.
            await assert.rejects(scene.engine.destroy(), /quorum|nothing permits that/);
            assert.equal(scene.sim.members().length, 3);
        });
    },
    /no quorum|is a ghost/,
);
