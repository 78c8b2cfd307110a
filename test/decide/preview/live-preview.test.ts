import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    type ForecastContext,
    predictCluster,
    isDrainFatal,
    severityOf,
} from "../../../provider/decide/preview/live-preview";
import type { Refusal } from "../../../provider/decide/plans/refusal";
import { clusterProblems } from "../../../provider/decide/health/cluster-health";
import { memberIdToHex } from "../../../provider/model/cluster";
import type { DepartingNode } from "../../../provider/model/program/intent";
import { address, cluster, member, memberId } from "../build";

describe("the severity of a refusal in a live preview", () => {
    const earlierSteps = ["c1"];
    const rows: readonly (readonly [Partial<Refusal>, Partial<ForecastContext>, string])[] = [
        [{ concern: "requirements" }, { earlierSteps, isClusterAssumed: true }, "error"],
        [{ concern: "unfit-host" }, { earlierSteps }, "error"],
        [{ concern: "other-owner" }, { earlierSteps, runsLast: true }, "error"],
        [{ concern: "wrong-role" }, {}, "error"],
        [{ concern: "wrong-role" }, { isTentative: true }, "warning"],
        [{ concern: "unfit-host" }, { isClusterAssumed: true }, "open"],
        [{ concern: "name-taken", shouldRecheck: true }, {}, "open"],
        [{ concern: "stranded-workers", mayResolveInRun: true }, {}, "open"],
        [{ failsWithoutWaiting: true }, { isHostUnreachable: true }, "warning"],
        [{ topic: "broken-installation" }, {}, "error"],
        [{ topic: "broken-installation" }, { earlierSteps }, "open"],
        [{ concern: "unhealthy-bystander" }, {}, "warning"],
        [{ concern: "unhealthy-bystander" }, { earlierSteps }, "open"],
        [{ concern: "unhealthy-bystander" }, { runsLast: true }, "open"],
        [{ concern: "quorum", failsWithoutWaiting: true }, {}, "error"],
        [{ concern: "quorum", failsWithoutWaiting: true }, { runsLast: true }, "open"],
    ];
    for (const [refusal, circumstances, level] of rows) {
        it(`is ${level} for ${JSON.stringify(refusal)} with ${JSON.stringify(circumstances)}`, () => {
            const refused: Refusal = { kind: "refuse", what: "no", evidence: [], shouldRecheck: false, ...refusal };
            assert.equal(severityOf(refused, { earlierSteps: [], ...circumstances }).level, level);
        });
    }
});

describe("a disruption budget in a live preview", () => {
    const rows = [
        [true, true, {}, true],
        [false, true, {}, false],
        [true, false, {}, false],
        [true, true, { runsLast: true }, false],
        [true, true, { isTentative: true }, false],
    ] as const;
    for (const [isPermanent, failsOnTimeout, circumstances, isFatal] of rows) {
        it(`${isFatal ? "fails" : "does not fail"} it with ${JSON.stringify({ isPermanent, failsOnTimeout, ...circumstances })}`, () => {
            assert.equal(
                isDrainFatal({ isPermanent }, failsOnTimeout, { earlierSteps: [], ...circumstances }),
                isFatal,
            );
        });
    }
});

describe("the cluster after the earlier steps of a run", () => {
    const c2: DepartingNode = {
        owner: "c2",
        host: address("c2"),
        nodeName: "c2",
        memberId: memberIdToHex(memberId("c2")),
    };
    const rows = [
        ["lacks a removed member", "healthy", [c2], [], ["c1"]],
        ["has a joined controller once", "healthy", [], ["c3", "c3"], ["c1", "c2", address("c3")]],
        ["does not count a member twice", "healthy", [], ["c2"], ["c1", "c2"]],
        ["keeps a healthy member that is reinstalled", "healthy", [c2], ["c2"], ["c1", "c2"]],
        ["replaces an unhealthy member that is reinstalled", "unhealthy", [c2], ["c2"], ["c1", address("c2")]],
    ] as const;
    for (const [title, health, removed, joined, names] of rows) {
        it(title, () => {
            const before = cluster({ members: [member("c1"), member("c2", { health })] });
            const after = predictCluster(before, { removed, joined: joined.map(address) });
            assert.deepEqual(
                after.members.map(({ name }) => name),
                names,
            );
            assert.deepEqual(clusterProblems(after, { nodeNames: [], memberIds: [] }), []);
        });
    }
});
