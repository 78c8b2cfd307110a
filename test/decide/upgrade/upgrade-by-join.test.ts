import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { plannedInstallOf, installProblems } from "../../../provider/decide/host/component-versions";
import { needsOlderHelper, upgradeByJoin } from "../../../provider/decide/upgrade/upgrade-by-join";
import { hasHelperBeenUpgraded } from "../../../provider/decide/upgrade/controller-versions";
import { completeInputs } from "../../../provider/inputs/check";
import type { ClusterFacts } from "../../../provider/model/cluster";
import type { NodeInputs, NodeKind } from "../../../provider/model/inputs";
import { withJoinVersion } from "../../../provider/model/versions/upgrade";
import { cluster, controlNode } from "../build";

/** Joins as a voter. The two after it join as learners. */
const OLD = "v1.35.4+k0s.0";
const PATCHED = "v1.35.7+k0s.0";
const NEW = "v1.36.3+k0s.2";

function joiner(kind: NodeKind, version: string): NodeInputs {
    return completeInputs(kind, { upgrade: "in-place", k0s: { version } });
}

/** The helper is c1. */
function running(helper: string, others = helper): ClusterFacts {
    const controlNodes = ["c1", "c2", "c3"].map((name) =>
        controlNode(name, { k0sVersion: name === "c1" ? helper : others }),
    );
    const facts = cluster({ controlNodes });
    return {
        ...facts,
        helperController: { ...facts.helperController, k0sVersion: helper },
        ...(helper !== others && { upgrade: { owner: "", versions: [others, helper] } }),
    };
}

function problems(inputs: NodeInputs, facts: ClusterFacts): string {
    return installProblems(plannedInstallOf(inputs, facts), facts).join("; ");
}

describe("joining at the target version of an upgrade", () => {
    it("starts the upgrade only with the first controller that is newer than the cluster", () => {
        const isFirst = (facts: ClusterFacts): unknown =>
            upgradeByJoin(joiner("controller", NEW), facts)?.isFirstController;
        assert.deepEqual([running(OLD), running(NEW, OLD), running(NEW)].map(isFirst), [true, false, undefined]);
        assert.equal(upgradeByJoin(joiner("worker", NEW), running(OLD)), undefined);
    });

    it("accepts a newer controller only with the opt-in", () => {
        assert.equal(problems(joiner("controller", NEW), running(OLD)), "");
        assert.match(problems(completeInputs("controller", { k0s: { version: NEW } }), running(OLD)), /cluster runs/);
    });

    it("refuses a skipped minor version, a downgrade and MKE", () => {
        assert.match(problems(joiner("controller", NEW), running("v1.34.4+k0s.0")), /skips a minor/);
        assert.match(problems(joiner("controller", OLD), running(NEW)), /cluster runs/);
        for (const kind of ["controller", "worker"] as const)
            assert.match(problems(joiner(kind, PATCHED), { ...running(OLD), mke: true }), /MKE cluster/);
    });

    it("never adds a learner while a k0s that cannot promote it may lead", () => {
        const controller = joiner("controller", NEW);
        assert.equal(needsOlderHelper(controller, running(NEW, OLD)), true);
        assert.match(problems(controller, running(NEW, OLD)), /must join through it/);
        assert.equal(needsOlderHelper(controller, running(NEW, PATCHED)), false);
        assert.equal(problems(controller, running(NEW, PATCHED)), "");
    });

    it("lets a worker be a patch release ahead of the controllers, but not a minor version", () => {
        assert.equal(withJoinVersion(joiner("worker", PATCHED), OLD).k0s.version, PATCHED);
        assert.equal(withJoinVersion(joiner("worker", NEW), OLD).k0s.version, undefined);
        assert.equal(needsOlderHelper(joiner("worker", PATCHED), running(PATCHED, OLD)), false);
        assert.equal(needsOlderHelper(joiner("worker", NEW), running(NEW, PATCHED)), true);
        assert.match(problems(joiner("worker", NEW), running(NEW, PATCHED)), /would be newer/);
    });

    it("notices a helper that was upgraded while the join waited for the lock", () => {
        const facts = running(NEW);
        assert.equal(hasHelperBeenUpgraded(facts), false);
        assert.equal(
            hasHelperBeenUpgraded({ ...facts, helperController: { ...facts.helperController, k0sVersion: OLD } }),
            true,
        );
    });
});
