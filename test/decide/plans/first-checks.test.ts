import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type Checked, refuseToBeginRemoval } from "../../../provider/decide/plans/first-checks";
import { completeInputs } from "../../../provider/inputs/check";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { PlanObject } from "../../../provider/model/mke";
import { address, cluster, member, OWNER } from "../build";
import { leaving, removed } from "../situations";

const inputs = completeInputs("controller", { host: address("c3"), owner: OWNER });
const UPGRADE = { name: "autopilot", state: "Schedulable" } as PlanObject;

function checked(facts: ClusterFacts, plans: readonly PlanObject[] = []): Checked {
    return { inputs, cluster: facts, nodeName: "c3", plans, mkeConfig: undefined };
}

/** Besides, a member that nobody runs. */
function haunted(facts: ClusterFacts): ClusterFacts {
    return { ...facts, members: [...facts.members, member("c9")] };
}

describe("the forecast of a removal's first checks", () => {
    const removal = removed(leaving());

    it("passes a healthy cluster", () => {
        assert.equal(refuseToBeginRemoval(removal, checked(cluster())), undefined);
    });

    it("refuses beside a ghost member", () => {
        assert.equal(refuseToBeginRemoval(removal, checked(haunted(cluster())))?.topic, "ghost-member");
    });

    it("refuses while k0s is being upgraded", () => {
        assert.equal(refuseToBeginRemoval(removal, checked(cluster(), [UPGRADE]))?.topic, "version-mismatch");
    });
});
