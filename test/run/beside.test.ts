import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { describe, it } from "mocha";
import { Beside, quietSince, type Removal, untilEnded } from "../../provider/run/beside";

type Begun = { -readonly [K in keyof Removal]: Removal[K] };

let clusters = 0;

describe("operations of one run", () => {
    const started: Task[] = [];
    let beside: Beside;
    let clusterId: string;

    beforeEach(() => {
        beside = new Beside();
        clusterId = `cluster ${(clusters += 1)}`;
    });
    afterEach(async () => {
        for (const task of started.splice(0)) await task.end();
    });

    /** An operation that runs until it is told to end. */
    class Task {
        itself: Begun | undefined;
        private finish: (error?: Error) => void = () => undefined;
        private readonly ended: Promise<void>;

        constructor(run: (action: (itself?: Begun) => Promise<void>) => Promise<void>) {
            this.ended = run((itself) => {
                this.itself = itself;
                return new Promise<void>((resolve, reject) => {
                    this.finish = (error) => (error ? reject(error) : resolve());
                });
            }).catch(() => undefined);
            started.push(this);
        }

        async end(error?: Error): Promise<void> {
            this.finish(error);
            await this.ended;
        }
    }

    const removal = (kind: "controller" | "worker", nodeName: string, of = clusterId): Task => {
        const host = `${nodeName} of ${of}`;
        const itself = { kind, clusterId: of, nodeName, host, hasBegun: false };
        return new Task((action) => beside.whileRemoving(itself, () => action(itself)));
    };
    const work = (name: string, through: string, of = clusterId): Task =>
        new Task((action) =>
            beside.whileWorking({ name, clusterId: of, through: `${through} of ${of}` }, () => action()),
        );
    const itselfOf = ({ itself }: Task): Begun => itself ?? assert.fail("it has not begun");

    it("a controller goes after the workers of its cluster that go or come, through whichever controller", async () => {
        const [w1] = [removal("worker", "w1"), removal("worker", "w2"), removal("worker", "x1", "elsewhere")];
        const [w3, w4] = [work("w3", "c1"), work("w4", "c2"), work("x2", "c1", "elsewhere")];
        const c1 = itselfOf(removal("controller", "c1"));
        const c2 = removal("controller", "c2");
        assert.deepEqual(beside.endBefore(c1), ["w1", "w2", "w3", "w4"]);
        assert.deepEqual(beside.endBeforeLast(c1), ["w1", "w2", "c2", "w3", "w4"], "the last one after all others");
        await w1.end();
        await w3.end(new Error("failed"));
        assert.deepEqual(beside.endBefore(c1), ["w2", "w4"]);
        for (const one of [w4, c2]) await one.end();
        assert.deepEqual(beside.endBeforeLast(c1), ["w2"]);
    });

    it("a controller whose cluster is not in its state goes after what joins through it", () => {
        work("w1", "c1");
        const itself = { kind: "controller", clusterId: undefined, nodeName: "c1", hasBegun: false } as const;
        const c1 = { ...itself, host: `c1 of ${clusterId}` };
        assert.deepEqual(beside.endBefore(c1), ["w1"]);
    });

    it("the end of a controller's removal is waited for by who would work through it, with a word on what came of it", async () => {
        for (const [failure, said] of [
            [undefined, /: this run has removed it\n/],
            [new Error("the drain failed"), /: this run tried to remove it\n/],
        ] as const) {
            const c1 = removal("controller", "c1");
            const { host } = itselfOf(c1);
            assert.equal(beside.isLeaving(host), true);
            const lines: string[] = [];
            let isOver = false;
            const waiting = beside.untilLeft(host, { line: (text) => lines.push(text) }).finally(() => (isOver = true));
            await setImmediate();
            assert.equal(isOver, false);
            assert.deepEqual(beside.endBefore(itselfOf(c1)), [], "the removal does not wait for it");
            await c1.end(failure);
            assert.match((await waiting).message, said);
            assert.deepEqual(lines, [`waiting for this run's operations on ${host}`]);
            assert.equal(beside.isLeaving(host), false);
        }
    });

    it("one that waited learns that its helper was removed meanwhile, and not that a removal failed or ended before", async () => {
        const host = `c1 of ${clusterId}`;
        const early = beside.watch(host);
        await removal("controller", "c1").end(new Error("refused"));
        assert.equal(early(), false);
        await removal("controller", "c1").end();
        assert.equal(early(), true);
        assert.equal(beside.watch(host)(), false);
    });

    it("one that finds no controller learns of the removals of such that have begun, and of no other", async () => {
        const [c1, c2, w1] = [removal("controller", "c1"), removal("controller", "c2"), removal("worker", "w1")];
        const hosts = [c1, c2, w1].map((one) => itselfOf(one).host);
        itselfOf(w1).hasBegun = true;
        assert.deepEqual(beside.begunOf(hosts), []);
        itselfOf(c1).hasBegun = true;
        assert.deepEqual(beside.begunOf(hosts.slice(1)), []);
        assert.deepEqual(beside.begunOf(hosts), hosts.slice(0, 1));
        await c1.end(new Error("the reset failed"));
        assert.deepEqual(beside.begunOf(hosts), []);
    });

    describe("a controller that the program spells in two ways", () => {
        for (const [removed, through, isSame] of [
            ["C1.example.com", "c1.example.com", true],
            ["c2.example.com.", "c2.example.com", true],
            ["2001:DB8:0:0::11", "2001:db8::11", true],
            ["[2001:db8::12]", "2001:db8::12", true],
            ["2001:db8::13", "2001:db8::14", false],
            ["c1.example.org", "c1.example.net", false],
        ] as const) {
            it(`is ${isSame ? "one host" : "two hosts"}: ${removed} and ${through}`, async () => {
                const itself = { clusterId: undefined, nodeName: removed, host: removed, hasBegun: true } as const;
                const isRemoved = beside.watch(through);
                const joining = new Task((action) => beside.whileWorking({ name: "w1", clusterId, through }, action));
                const removed1 = { kind: "controller", ...itself } as const;
                const removing = new Task((action) => beside.whileRemoving(removed1, () => action(removed1)));
                assert.equal(beside.isLeaving(through), isSame);
                assert.deepEqual(beside.endBefore(itselfOf(removing)), isSame ? ["w1"] : []);
                await joining.end();
                await removing.end();
                assert.equal(isRemoved(), isSame);
            });
        }
    });

    describe("quiet", () => {
        it("is where none was under way, and none is by now", () => {
            const names: string[] = [];
            const isQuiet = quietSince(() => names);
            assert.equal(isQuiet(), true);
            names.push("w1");
            assert.equal(isQuiet(), false);
            const since = quietSince(() => names);
            names.pop();
            assert.deepEqual([isQuiet(), since()], [true, false]);
        });

        it("is waited for, with a word on whom for", async () => {
            const names = ["w1", "w2", "w3", "w4", "w5", "w6", "w7"];
            const lines: string[] = [];
            const waiting = untilEnded(() => names, { line: (text) => lines.push(text) });
            await setImmediate();
            assert.deepEqual(lines, ["waiting for this run's operations on w1, w2, w3, w4, w5, 2 more"]);
            names.length = 0;
            await waiting;
            assert.equal(lines.length, 1);
        });
    });
});
