import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { CommandError, RefusedError } from "../../../provider/basics/errors";
import type { NodeObject } from "../../../provider/model/cluster";
import { nothingToDo } from "../../../provider/stages/stage";
import { waitForNode } from "../../../provider/stages/node/wait-for-node";
import { blankHost, cluster, node, workerHost } from "../../decide/build";
import {
    type OperationFixtureOptions,
    type OperationFixture,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

/** w1 joins; `registered` is the Node of that name. */
function joining(registered: NodeObject | undefined, options: OperationFixtureOptions = {}): OperationFixture {
    const { nodes } = cluster();
    return buildOperation({
        name: "w1",
        cluster: cluster({ nodes: registered === undefined ? nodes : [...nodes, registered] }),
        ...options,
    });
}

const wait = (world: OperationFixture, seconds = 0): Promise<unknown> => stageOutcome(world, waitForNode, seconds);

describe("waiting for the Node", () => {
    it("ends when this machine's Node is Ready", async () => {
        assert.equal(await wait(joining(node("w1"))), "w1 is Ready");
        assert.equal(await wait(joining(node("w1", { machineId: "" }))), "w1 is Ready");
    });

    it("shows the kubelet's reason for NotReady, without elapsed times", async () => {
        const notReadyReason = "PLEG is not healthy: pleg was last seen active 3m5.2s ago; threshold is 3m0s";
        const world = joining(node("w1", { ready: false, notReadyReason }));
        await assert.rejects(
            wait(world),
            /NotReady\s+\(PLEG is not healthy: .* active too long ago; threshold is 3m0s\)/,
        );
    });

    it("accepts registration on request, but not from a silent kubelet or a Node that was Ready before", async () => {
        const options = { inputs: { waitFor: "registered" } } as const;
        const pending = node("w1", { ready: false, notReadyReason: "no CNI" });
        assert.equal(await wait(joining(pending, options)), "registered; Node w1 is NotReady (no CNI)");
        await assert.rejects(wait(joining(node("w1", { ready: false }), options)), /is NotReady/);
        const restarted = joining(node("w1"), options);
        restarted.kube.nodes = [pending];
        await assert.rejects(wait(restarted), /is NotReady/);
    });

    it("does not end with a Node that another machine registered, Ready or not", async () => {
        const older = node("w1", { machineId: "another" });
        await assert.rejects(wait(joining(older)), /last seen: Node w1 still belongs to machine another/);
    });

    it("fails immediately with advice if the machine was renamed", async () => {
        const hostFacts = workerHost("w1", { hostName: "Other" });
        for (const registered of [undefined, node("w1", { ready: false })]) {
            await assert.rejects(wait(joining(registered, { hostFacts }), 60), (error: Error) => {
                assert.ok(error instanceof RefusedError);
                assert.equal(error.topic, "renamed-machine");
                assert.match(error.message, /the machine was renamed to other, but its Node is w1\n.*set-hostname w1/);
                return true;
            });
        }
        assert.equal(await wait(joining(node("w1"), { hostFacts })), "w1 is Ready");
        // Before its service is installed nothing tells the name that it will have.
        const blank = blankHost("w1", { hostName: "other" });
        await assert.rejects(wait(joining(undefined, { hostFacts: blank })), /last seen: Node w1 is not registered/);
    });

    it("reports what is missing and what to check on a timeout", async () => {
        await assert.rejects(wait(joining(undefined)), /last seen: Node w1 is not registered\nCheck .* k0sworker on /);
        await assert.rejects(wait(joining(node("w1", { ready: false }))), /last seen: Node w1 is NotReady/);
    });

    for (const state of [
        { active: "failed", sub: "failed", restarts: 0 },
        { active: "activating", sub: "auto-restart", restarts: 3 },
    ]) {
        it(`ends at once when k0s is ${state.active} after ${state.restarts} restarts, with the journal`, async () => {
            const target = { serviceState: async () => state, journal: async () => "no space left on device" };
            await assert.rejects(wait(joining(undefined, { target }), 60), (error: Error) => {
                assert.ok(error instanceof CommandError);
                assert.match(error.message, /\n {2}no space left on device\n/);
                return true;
            });
        });
    }

    it("goes on while k0s has no unit yet, or restarted twice", async () => {
        for (const state of [undefined, { active: "activating", sub: "auto-restart", restarts: 2 }]) {
            const world = joining(undefined, { target: { serviceState: async () => state } });
            await assert.rejects(wait(world), /is not registered/);
        }
    });

    it("is skipped for a controller without a kubelet", async () => {
        const world = buildOperation({ inputs: { role: "controller" } });
        assert.deepEqual(await wait(world), nothingToDo("a plain controller has no Node"));
        assert.deepEqual(world.calls, []);
    });

    it("also applies to a controller with a kubelet", async () => {
        await assert.rejects(wait(buildOperation({ cluster: cluster({}, ["c1", "c2"]) })), /Node c3 is not registered/);
    });
});
