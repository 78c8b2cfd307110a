import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { describe, it } from "mocha";
import { textLog } from "../../provider/basics/log";
import { type Action, InFlightOperations, startIdleCheck, waitForOtherOperations } from "../../provider/run/in-flight";
import { blankHost } from "../decide/build";
import { trackedNode } from "./tracked-node";

describe("the registry of operations in flight", () => {
    let inFlight: InFlightOperations;
    beforeEach(() => void (inFlight = new InFlightOperations()));

    /** Starts an operation that runs until `end` is called. */
    function start(action: Action, ...identity: Parameters<typeof trackedNode>) {
        const node = trackedNode(...identity);
        let finish: (error?: Error) => void = () => undefined;
        const running = new Promise<void>((resolve, reject) => {
            finish = (error) => (error ? reject(error) : resolve());
        });
        const ended = inFlight.track(node, action, () => running).catch(() => undefined);
        return Object.assign(node, { end: (error?: Error) => (finish(error), ended) });
    }
    const through = (name: string, host: string, clusterId = "ours") =>
        Object.assign(start("add", name), { helper: { host, clusterId } });

    it("removes or upgrades a controller after the workers of its cluster that join or leave", async () => {
        const [w1] = [start("remove", "w1"), start("remove", "w2"), start("remove", "w8", { clusterId: "other" })];
        const [w3] = [through("w3", "c1"), through("w4", "c2"), through("w9", "c9", "other")];
        const [c1] = [start("remove", "c1"), start("remove", "c2")];
        assert.deepEqual(inFlight.listBlockingOperations(c1, "remove", false), ["w1", "w2", "w3", "w4"]);
        assert.deepEqual(inFlight.listBlockingOperations(c1, "upgrade", true), ["w1", "w2", "w3", "w4"]);
        assert.deepEqual(inFlight.listBlockingOperations(c1, "update", false), []);
        assert.deepEqual(inFlight.listBlockingOperations(w1, "remove", false), []);
        await w1.end();
        await w3.end(new Error("failed"));
        assert.deepEqual(inFlight.listBlockingOperations(c1, "remove", false), ["w2", "w4"]);
    });

    it("removes the last controller after all other removals", () => {
        const [c1] = [start("remove", "c1"), start("remove", "c2"), start("remove", "w1")];
        assert.deepEqual(inFlight.listBlockingOperations(c1, "remove", true), ["c2", "w1"]);
    });

    it("removes a controller after the unhealthy member that blocks it, unless that one is blocked too", () => {
        const [c1, c2] = [start("remove", "c1"), start("remove", "c2", { memberId: "f2" })];
        c1.blockingMemberIds = ["f2"];
        assert.deepEqual(inFlight.listBlockingOperations(c1, "remove", false), ["c2"]);
        c2.blockingMemberIds = ["f3"];
        assert.deepEqual(inFlight.listBlockingOperations(c1, "remove", false), []);
    });

    it("removes a controller without a stored cluster ID after the workers that join through it", () => {
        through("w1", "c1");
        assert.deepEqual(
            inFlight.listBlockingOperations(start("remove", "c1", { clusterId: undefined }), "remove", false),
            ["w1"],
        );
    });

    it("lists the Nodes of a cluster that are being removed or rebuilt, until their operations end", async () => {
        const [w1, w2] = [start("remove", "w1"), start("update", "w2"), start("update", "w3")];
        start("remove", "w4", { clusterId: "other" });
        w2.mayRebuild = true;
        assert.deepEqual(inFlight.listNodesInTransition("ours"), ["w1", "w2"]);
        await w1.end(new Error("failed"));
        assert.deepEqual(inFlight.listNodesInTransition("ours"), ["w2"]);
    });

    for (const [failure, reason] of [
        [undefined, /: this run has removed it\n/],
        [new Error("the drain failed"), /: this run tried to remove it\n/],
    ] as const) {
        it(`waits for the removal of a helper, and reports that it ${failure ? "failed" : "succeeded"}`, async () => {
            const c1 = start("remove", "c1");
            const lines: string[] = [];
            let isOver = false;
            const waiting = inFlight.waitForHelperRemoval(
                "c1",
                textLog((text) => lines.push(text)),
            );
            void waiting.then(() => (isOver = true));
            await setImmediate();
            assert.equal(isOver, false);
            await c1.end(failure);
            assert.match((await waiting).message, reason);
            assert.deepEqual(lines, ["waiting for this run's operations on c1"]);
            assert.equal(inFlight.isRemovingController("c1"), false);
        });
    }

    it("reports a helper as removed only if its removal succeeded after the watch began", async () => {
        const early = inFlight.watchRemoval("c1");
        await start("remove", "c1").end(new Error("refused"));
        assert.equal(early(), false);
        await start("remove", "c1").end();
        assert.equal(early(), true);
        assert.equal(inFlight.watchRemoval("c1")(), false);
    });

    it("lists a controller as half removed from its first change until its removal ends", async () => {
        const [c1, , w1] = [start("remove", "c1"), start("remove", "c2"), start("remove", "w1")];
        w1.progress.hasStartedChanges = c1.progress.hasStartedChanges = true;
        assert.deepEqual(inFlight.listPartlyRemoved(["c2", "w1"]), []);
        assert.deepEqual(inFlight.listPartlyRemoved(["c1", "c2", "w1"]), ["c1"]);
        await c1.end(new Error("the reset failed"));
        assert.deepEqual(inFlight.listPartlyRemoved(["c1"]), []);
    });

    for (const [removed, helper, isSame] of [
        ["C1.example.com", "c1.example.com", true],
        ["c2.example.com.", "c2.example.com", true],
        ["2001:DB8:0:0::11", "2001:db8::11", true],
        ["[2001:db8::12]", "2001:db8::12", true],
        ["2001:db8::13", "2001:db8::14", false],
        ["c1.example.org", "c1.example.net", false],
    ] as const) {
        it(`treats ${removed} and ${helper} as ${isSame ? "one host" : "two hosts"}`, async () => {
            const isRemoved = inFlight.watchRemoval(helper);
            through("w1", helper);
            const removal = start("remove", removed, { clusterId: undefined });
            assert.equal(inFlight.isRemovingController(helper), isSame);
            assert.deepEqual(inFlight.listBlockingOperations(removal, "remove", false), isSame ? ["w1"] : []);
            await removal.end();
            assert.equal(isRemoved(), isSame);
        });
    }

    it("detects a clone of a machine that is joining, and keeps the first claim", () => {
        const [original, clone] = [blankHost("w1"), blankHost("w2", { machineId: "machine-w1" })];
        assert.equal(inFlight.findCloneAddress(clone), undefined);
        [original, clone].forEach((host) => inFlight.claimMachine(host));
        assert.equal(inFlight.findCloneAddress(clone), original.address);
        assert.equal(inFlight.findCloneAddress(original), undefined);
    });

    it("does not compare machines that have no ID", () => {
        inFlight.claimMachine(blankHost("w1", { machineId: "" }));
        assert.equal(inFlight.findCloneAddress(blankHost("w2", { machineId: "" })), undefined);
    });
});

describe("waiting for other operations", () => {
    it("counts a run as quiet only if nothing was running at the start and nothing is running now", () => {
        const names: string[] = [];
        const isQuiet = startIdleCheck(() => names);
        assert.equal(isQuiet(), true);
        names.push("w1");
        assert.equal(isQuiet(), false);
        const since = startIdleCheck(() => names);
        names.pop();
        assert.deepEqual([isQuiet(), since()], [true, false]);
    });

    it("logs once which operations it waits for", async () => {
        const names = ["w1", "w2", "w3", "w4", "w5", "w6", "w7"];
        const lines: string[] = [];
        const waiting = waitForOtherOperations(
            () => names,
            textLog((text) => lines.push(text)),
        );
        await setImmediate();
        assert.deepEqual(lines, ["waiting for this run's operations on w1, w2, w3, w4, w5, 2 more"]);
        names.length = 0;
        await waiting;
        assert.equal(lines.length, 1);
    });
});
