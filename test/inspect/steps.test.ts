import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { completeInputs } from "../../provider/inputs/check";
import { nodeKindOf } from "../../provider/model/inputs";
import { type HostReport, buildHostReport } from "../../provider/inspect/host-report";
import { dryRun } from "../../provider/operations/dry-run";
import { Run } from "../../provider/run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../provider/state/outputs";
import { captureStages, TestCluster } from "../world/support/test-cluster";

const HOOKS = { beforeAdd: ["true"], afterAdd: ["true"], beforeRemove: ["true"], afterRemove: ["true"] };
/** At the same time as others. */
const BESIDE = "deleting the EtcdMember";
/** A removal adds these if the cluster stays, which `inspect` cannot know. */
const PROTECTIVE = [
    "waiting for the new nodes' labels",
    "waiting for starting pods",
    "comparing the successor's settings",
    "checking for losses",
];

describe("the steps of a dry run", function () {
    this.timeout("10m");
    let world: TestCluster;

    before(async () => (world = await TestCluster.start(["c2"], { speed: 20 })));
    after(() => world.close());

    async function reportOn(name: string, outs?: NodeOutputs): Promise<HostReport> {
        const checked = await world.checkedInputs(name, { hooks: HOOKS });
        const inputs =
            outs === undefined ? completeInputs(nodeKindOf(checked["role"]), checked) : inputsFromOutputs(outs);
        const described = { name, host: inputs.host, role: inputs.role };
        return buildHostReport(described, await dryRun(new Run(), inputs, outs));
    }

    for (const name of ["w1", "c3"]) {
        it(`are those that run when ${name} joins and when it is removed`, async () => {
            let made = { id: "", outs: {} };
            const { create, state } = await reportOn(name);
            assert.equal(state, "drift");
            assertListed(create, await captureStages(async () => (made = await world.create(name, { hooks: HOOKS }))));
            await world.settle();

            const there = await reportOn(name, made.outs as NodeOutputs);
            assert.deepEqual([there.state, there.drift, there.update], ["as-described", [], NOTHING]);
            const removed = await captureStages(async () => TestCluster.providerFor(name).delete(made.id, made.outs));
            for (const stage of PROTECTIVE) {
                assert.ok(removed.includes(stage), stage);
                removed.splice(removed.lastIndexOf(stage), 1);
            }
            // The drain slot reads the workloads too, before the listed step of that name.
            removed.splice(removed.indexOf("noting the workloads"), 1);
            assertListed(there.delete, removed);
            assert.ok(removed.includes("running afterRemove"));
        });
    }

    it("are those that run when the first controller is adopted and sealed", async () => {
        const { create } = await reportOn("c1");
        const ran = await captureStages(() => world.create("c1", { hooks: HOOKS }));
        assertListed(create, ran);
        assert.ok(ran.includes("sealing an adopted controller"));
    });

    it("are those that run when a stopped node is repaired and a wiped one is rebuilt", async () => {
        const made = await world.create("w1");
        const host = world.sim.getHost("w1");
        for (const damage of [() => host.stopService(), () => host.replaceWithBlankMachine({ keepsHostKey: true })]) {
            damage();
            await world.settle();
            const outs = await world.refresh("w1", made);
            const { update } = await reportOn("w1", outs as unknown as NodeOutputs);
            assertListed(update, await captureStages(() => world.update("w1", made.id, outs)));
        }
    });
});

const NOTHING = { does: "nothing", steps: [], notes: [] };

function assertListed(result: HostReport["create"], ran: readonly string[]): void {
    assert.ok(result !== undefined && "steps" in result, JSON.stringify(result));
    const inOrder = (stages: readonly string[]): string[] => stages.filter((stage) => stage !== BESIDE);
    assert.deepEqual(inOrder(result.steps), inOrder(ran));
    assert.equal(result.steps.includes(BESIDE), ran.includes(BESIDE));
}
