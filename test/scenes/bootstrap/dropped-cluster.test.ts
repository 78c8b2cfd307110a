import assert from "node:assert/strict";
import type { Resource } from "@pulumi/pulumi";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool } from "pulumi-mke";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isChange } from "../../world/engine/events";
import { isReset, type Scene } from "../../world/engine/scene";
import { registerProgram, type SceneProgram } from "../../world/engine/scene-program";
import type { Phase } from "../../world/engine/sdk-program";
import { K0S_VERSION } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";

type Inputs = Partial<MkeControlPlaneArgs>;

const REFUSED = /cannot bootstrap in a run that drops every controller of a cluster:\s+cp-n1/;
const start = {
    cp: "c1 c2",
    plane: { bootstrap: true, k0s: { version: K0S_VERSION }, onDestroy: "reset" },
    beforeAdoption: ({ sim }: Scene) => publishRelease(sim, K0S_VERSION),
} as const;

/** A control plane for each name, with its hosts. `pool` has workers of the control plane before it. */
function planes(hostLists: Record<string, string>, inputs: Inputs = {}): Partial<SceneProgram> {
    const { cp = "", ...pools } = hostLists;
    const declare: SceneProgram["declare"] = (shared, hostsOf) => {
        let plane: MkeControlPlane;
        return Object.keys(hostLists).flatMap((name): Resource[] => {
            const args = { ...shared, hosts: hostsOf(name) };
            if (name === "pool")
                return Object.values(new MkeWorkerPool(name, { ...args, cluster: plane.cluster }).nodes);
            plane = new MkeControlPlane(name, { ...args, ...start.plane, ...inputs });
            return Object.values(plane.nodes);
        });
    };
    return { cp, pools, declare };
}

function pinOf(errors: string): Inputs {
    return { cluster: { id: /cluster: \{ id: "(.*)" \}/.exec(errors)?.[1] ?? assert.fail(errors) } };
}

function clusterCount({ sim }: Scene): number {
    return sim.world.clusters.length;
}

describeScenes("a new control plane with `bootstrap`", __filename, [
    {
        title: "fails the preview of a rename onto new hosts, and takes the cluster along with the advised pin",
        start: { ...start, pools: { pool: "w1" } },
        async play(scene) {
            const renamed = (inputs?: Inputs) => planes({ plane: "c4 c5", pool: "w1" }, inputs);
            const unknown = ["host", "cluster.controllers"];
            const newMachines = { unknownInputs: { "plane-n1": unknown, "plane-n2": unknown, "pool-n1": ["cluster"] } };
            assert.match(await scene.preview(renamed(), newMachines), REFUSED);
            const errors = await scene.preview(renamed());
            assert.match(errors, REFUSED);
            assert.equal(await scene.preview(renamed(pinOf(errors)), newMachines), "");
            await scene.up(renamed(pinOf(errors)));
            assert.deepEqual([clusterCount(scene), scene.usable], [1, ["c4", "c5", "w1"]]);
        },
    },
    {
        title: "erases nothing if every component is renamed, and the revert leaves the new hosts blank",
        start: { ...start, pools: { old: "w1" } },
        async play(scene) {
            const renamed = planes({ plane: "c4 c5", pool: "w2" });
            assert.equal(await scene.preview(renamed), "");
            assert.match(scene.warnings, /drops every controller[^]*unless the program goes on to declare/);
            assert.match(await scene.tryUp(renamed, { continueOnError: true }), REFUSED);
            assert.deepEqual([clusterCount(scene), scene.erased], [1, []]);
            await scene.up();
            assert.equal(scene.sim.getHost("c4").files.exists("/etc/pulumi-mke/node.json"), false);
        },
    },
    {
        title: "takes the cluster along if the advised pin follows a refused update @long",
        start,
        async play(scene) {
            const errors = await scene.tryUp(planes({ plane: "c4 c5" }));
            await scene.up(planes({ plane: "c4 c5" }, pinOf(errors)));
            assert.deepEqual([clusterCount(scene), scene.usable], [1, ["c4", "c5"]]);
        },
    },
    {
        title: "takes over the running hosts of plain resources @long",
        start: { ...start, plain: true, plane: {} },
        async play(scene) {
            const component = planes({ plane: "c1 c2" }, { adopt: "takeOver" });
            assert.equal(await scene.preview(component), "");
            await scene.up(component);
            assert.deepEqual([clusterCount(scene), scene.erased], [1, []]);
        },
    },
    {
        title: "joins the dropped controllers that it lists @long",
        start,
        async play(scene) {
            const listing = planes({ plane: "c4" }, { cluster: { controllers: [scene.sim.getHost("c1").address] } });
            assert.equal(await scene.preview(listing), "");
            await scene.up(listing);
            assert.deepEqual([clusterCount(scene), scene.usable], [1, ["c4"]]);
        },
    },
    {
        title: "is refused beside an unreachable cluster, until that is deleted from the state @long",
        start: { ...start, cp: "c1" },
        async play(scene) {
            scene.sim.getHost("c1").powerOff();
            assert.match(await scene.tryUp(planes({ plane: "c4" })), /drops every controller[^]*pulumi state delete/);
            scene.stack.state.delete("cp-n1");
            await scene.up(planes({ plane: "c4" }));
            assert.equal(clusterCount(scene), 2);
        },
    },
    {
        title: "creates a cluster after a destroy was killed on the last controller",
        start: { ...start, cp: "c1" },
        async play(scene) {
            assert.match(await scene.tryUp(planes({ plane: "c4" })), REFUSED);
            await scene.up();
            scene.once(isReset, scene.kill);
            await scene.destroy();
            assert.ok(scene.stack.state.has("cp-n1"));
            assert.equal(await scene.preview(planes({ plane: "c4" })), "");
            await scene.up(planes({ plane: "c4" }));
            assert.deepEqual([clusterCount(scene), scene.stack.state.has("cp-n1")], [2, false]);
        },
    },
    {
        title: "creates a cluster beside a kept one, which a later run drops @long",
        start,
        async play(scene) {
            assert.equal(await scene.preview(planes({ plane: "c4", cp: "c1 c2" })), "");
            assert.doesNotMatch(scene.warnings, REFUSED);
            await scene.up(planes({ plane: "c4", cp: "c1 c2" }));
            await scene.up(planes({ plane: "c4" }));
            assert.deepEqual([clusterCount(scene), scene.erased], [2, ["c2", "c1"]]);
        },
    },
    {
        title: "creates a cluster beside one that the program declares after an await @long",
        start,
        async play(scene) {
            const { sim, stack } = scene;
            const inBatches = async (phase: Phase): Promise<string> => {
                const early = await registerProgram(sim, stack, { ...start, ...planes({ plane: "c4" }) }, phase);
                const late = await registerProgram(sim, stack, start, phase);
                const program = new Map([...early.program, ...late.program]);
                // The late nodes reach the engine only after the new ticket.
                const dependencies = new Map([...early.dependencies, ...late.dependencies]);
                dependencies.set("cp-bootstrap", ["plane-bootstrap"]);
                const command = phase === "preview" ? "preview" : "up";
                return scene.runCommand((options) => stack[command](program, options), { dependencies });
            };
            assert.deepEqual([await inBatches("preview"), await inBatches("update")], ["", ""]);
            assert.deepEqual([clusterCount(scene), scene.erased], [2, []]);
        },
    },
    {
        title: "creates a cluster beside one that another new control plane takes over @long",
        start,
        async play(scene) {
            await scene.up(planes({ plane: "c4", renamed: "c1 c2" }, { adopt: "takeOver" }));
            assert.deepEqual([clusterCount(scene), scene.erased], [2, []]);
        },
    },
    {
        title: "creates a cluster if `--target` spares the dropped one @long",
        start,
        async play(scene) {
            const since = scene.sim.events.length;
            const flags = ["--target=**::plane-*"];
            await scene.up(planes({ plane: "c4" }), { targets: ["plane-bootstrap", "plane-n1"], flags });
            const changedHosts = new Set(
                scene.sim.events.slice(since).flatMap((one) => (isChange(one) ? one.host : [])),
            );
            assert.deepEqual([clusterCount(scene), changedHosts.has("c1")], [2, false]);
        },
    },
]);
