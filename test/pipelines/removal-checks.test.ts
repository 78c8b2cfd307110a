import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { NO_LOCK } from "../../provider/lock/no-lock";
import type { AutopilotPlanObject } from "../../provider/model/mke";
import { dryRunRemoval } from "../../provider/pipelines/removal-checks";
import { cluster, member } from "../decide/build";
import { leaving, removalOfC3 } from "./leaving";

async function refusedTopics(clusterFacts = cluster(), plans: AutopilotPlanObject[] = []) {
    const world = leaving();
    world.operation.cluster.kube.mke.plans = async () => plans;
    const { failed } = await dryRunRemoval({ ...world.operation, clusterFacts, heldLock: NO_LOCK }, removalOfC3(world));
    return failed.map(({ refusal }) => refusal.topic);
}

describe("the dry run of a removal's checks", () => {
    it("passes a healthy cluster", async () => {
        assert.deepEqual(await refusedTopics(), []);
    });

    it("refuses beside a ghost member", async () => {
        const members = [...cluster().members, member("c9")];
        assert.deepEqual(await refusedTopics({ ...cluster(), members }), ["ghost-member"]);
    });

    it("refuses while k0s is being upgraded", async () => {
        const upgrade = { name: "autopilot", state: "Schedulable" } as AutopilotPlanObject;
        assert.deepEqual(await refusedTopics(cluster(), [upgrade]), ["version-mismatch"]);
    });
});
