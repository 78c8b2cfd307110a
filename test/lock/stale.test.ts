import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { Kube } from "../../provider/adapters/kube";
import { LockError } from "../../provider/basics/errors";
import { apiAway } from "./fakes";
import { anotherProcess, CONTROL_PLANE, isHeld, LockScene } from "./scene";

/** A killed run of the scene's own stack, org/project/stack, and of somebody else's. */
const OURS = "org/project/stack/c1/0a0a";
const THEIRS = "org/project/other/c1/0a0a";

describe("a lock whose holder stopped renewing", () => {
    let scene: LockScene;

    beforeEach(() => {
        scene = new LockScene();
    });
    afterEach(() => scene.end());

    it("is taken over by the same stack after being observed unchanged for its duration, not for an old timestamp", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: OURS });
        await scene.clock.advance(3_600_000);
        const operation = await scene.start(scene.controlPlane());
        await scene.clock.advance(59_000);
        assert.equal(isHeld(operation), false);
        await scene.clock.advance(6000);
        assert.equal(isHeld(operation), true);
        assert.equal(scene.leases.get(CONTROL_PLANE)?.durationSeconds, 60);
        assert.match(scene.lines.join("\n"), /took over the lock pulumi-mke-control-plane of org\/project\/stack\/c1/);
    });

    it("is not awaited again if the process has seen it unchanged while it waited for another lock", async () => {
        for (const name of ["pulumi-mke-node-w1", "pulumi-mke-drain-0"]) scene.leases.put({ name, holder: OURS });
        const first = await scene.start(scene.node("w1"));
        await scene.clock.advance(66_000);
        assert.equal(isHeld(first), true);
        assert.equal(isHeld(await scene.start(scene.drain(1))), true);
    });

    it("is awaited again if it was renewed after the process last saw it", async () => {
        for (const name of ["pulumi-mke-node-w1", "pulumi-mke-drain-0"]) scene.leases.put({ name, holder: OURS });
        await scene.start(scene.node("w1"));
        await scene.clock.advance(66_000);
        await scene.leases.kube.replaceLease({
            ...(scene.leases.get("pulumi-mke-drain-0") ?? assert.fail()),
            holder: OURS,
        });
        const second = await scene.start(scene.drain(1));
        await scene.clock.advance(55_000);
        assert.equal(isHeld(second), false);
    });

    it("expires after the default duration for the same stack if its Lease specifies none", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: OURS, durationSeconds: 0 });
        const operation = await scene.start(scene.controlPlane());
        await scene.clock.advance(55_000);
        assert.equal(isHeld(operation), false);
        await scene.clock.advance(10_000);
        assert.equal(isHeld(operation), true);
    });

    it("expires after the default duration for the same stack, even if it was extended and the timeout has passed", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: OURS, durationSeconds: 900 });
        const operation = await scene.start(scene.controlPlane({ timeoutSeconds: 61 }));
        await scene.clock.advance(66_000);
        assert.equal(isHeld(operation), true);
    });

    it("is refused to another stack once it is stale, with its holder, its age and the input that takes it over", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: THEIRS });
        await scene.clock.advance(3_600_000);
        const operation = await scene.start(scene.controlPlane({ timeoutSeconds: 600 }));
        await scene.clock.advance(59_000);
        assert.equal(operation.ended, false, "it might still be renewed");
        await scene.clock.advance(6000);
        assert.ok(operation.failure instanceof LockError);
        const { message } = operation.failure;
        assert.match(
            message,
            /held by org\/project\/other\/c1\/0a0a \(stale\)\n +held from laptop, process 7, for 366\d s/,
        );
        assert.match(message, /it is stale: not renewed in the 6\d s that it was watched/);
        assert.match(message, /`lock\.adoptStale: true`.*\n.*kubectl .* delete lease.*\n.*runbook\.md#lock-held/);
        assert.equal(scene.leases.get(CONTROL_PLANE)?.holder, THEIRS, "nothing was changed");
    });

    it("is not awaited by another stack beyond the timeout", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: THEIRS, durationSeconds: 900 });
        const atOnce = await scene.start(scene.controlPlane({ timeoutSeconds: 0, adoptStale: true }));
        assert.match(atOnce.failure?.message ?? "", /did not wait/);
        const patient = await scene.start(scene.controlPlane({ timeoutSeconds: 300 }));
        await scene.clock.advance(301_000);
        assert.match(
            patient.failure?.message ?? "",
            /gave up after 300 s.*\n.*\n.*`timeouts\.lock`.*\n.*\n.*#lock-held/,
        );
    });

    it("is taken over by another stack with adoptStale, after its full extended duration", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: THEIRS, durationSeconds: 900 });
        const operation = await scene.start(scene.controlPlane({ adoptStale: true }));
        await scene.clock.advance(899_000);
        assert.equal(isHeld(operation), false);
        await scene.clock.advance(6000);
        assert.equal(isHeld(operation), true);
    });

    it("does not become stale during an API outage, when it could not be renewed", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: THEIRS });
        const operation = await scene.start(scene.controlPlane({ adoptStale: true }));
        await scene.clock.advance(55_000);
        scene.leases.failure = apiAway;
        await scene.clock.advance(10_000);
        scene.leases.failure = undefined;
        await scene.clock.advance(50_000);
        assert.equal(isHeld(operation), false);
        await scene.clock.advance(20_000);
        assert.equal(isHeld(operation), true);
    });

    it("blocks a control plane operation, even if it locks only a node", async () => {
        scene.leases.put({ name: "pulumi-mke-node-w1", holder: THEIRS });
        const operation = await scene.start(scene.controlPlane());
        await scene.clock.advance(66_000);
        assert.match(operation.failure?.message ?? "", /pulumi-mke-node-w1 is held by .*stale/);
    });

    it("is revoked before a conflicting operation starts, so that a resuming holder finds it gone", async () => {
        let asleep = false;
        const { kube } = scene.leases;
        const replaceLease: Kube["replaceLease"] = (lease) =>
            asleep ? Promise.reject(apiAway) : kube.replaceLease(lease);
        const request = scene.node("w1", { owner: "org/project/other/w1", kube: () => ({ ...kube, replaceLease }) });
        const theirs = await scene.start(request, anotherProcess());
        asleep = true;
        const ours = await scene.start(scene.controlPlane({ adoptStale: true }));
        await scene.clock.advance(66_000);
        assert.equal(isHeld(ours), true);
        assert.equal(scene.leases.get("pulumi-mke-node-w1")?.holder, "");
        await assert.rejects(theirs.held?.assertHeld() ?? Promise.resolve(), LockError);
        asleep = false;
        await scene.clock.advance(25_000);
        await assert.rejects(theirs.held?.assertHeld() ?? Promise.resolve(), /was released by another client/);
    });

    it("is awaited normally if another operation of the same stack takes it over first", async () => {
        scene.leases.put({ name: CONTROL_PLANE, holder: OURS });
        const { kube } = scene.leases;
        let isFirst = true;
        const replaceLease: Kube["replaceLease"] = (lease) => {
            if (isFirst) scene.leases.put({ name: CONTROL_PLANE, holder: "org/project/stack/c2/0b0b" });
            const answer = isFirst ? Promise.resolve(undefined) : kube.replaceLease(lease);
            isFirst = false;
            return answer;
        };
        const ours = await scene.start(scene.node("w1", { kube: () => ({ ...kube, replaceLease }) }));
        await scene.clock.advance(66_000);
        assert.deepEqual([isFirst, ours.ended], [false, false]);
        scene.leases.put({ name: CONTROL_PLANE, holder: "" });
        await scene.clock.advance(6000);
        assert.equal(isHeld(ours), true);
    });
});
