import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { beforeEach, describe, it } from "mocha";
import { Deadline } from "../../provider/basics/deadline";
import { Queue, NamedQueues } from "../../provider/basics/queue";

describe("a queue", () => {
    let inside: string[];
    let ends: Map<string, () => void>;

    beforeEach(() => {
        inside = [];
        ends = new Map();
    });

    /** Stays inside until it is ended. */
    const stay = (name: string) => (): Promise<void> => {
        inside.push(name);
        return new Promise((resolve) => {
            ends.set(name, () => {
                inside = inside.filter((other) => other !== name);
                resolve();
            });
        });
    };
    const end = async (name: string): Promise<void> => {
        ends.get(name)?.();
        await nextTurn();
    };
    const late = (): Error => new Error("late");
    const soon = (): Deadline => Deadline.after(60_000);

    it("admits callers up to its limit, and the rest in order", async () => {
        const queue = new Queue(2);
        for (const name of ["a", "b", "c", "d"]) void queue.run(stay(name));
        await nextTurn();
        assert.deepEqual(inside, ["a", "b"]);
        await end("b");
        assert.deepEqual(inside, ["a", "c"]);
        await end("a");
        assert.deepEqual(inside, ["c", "d"]);
    });

    it("passes a failed caller's slot to the next one", async () => {
        const queue = new Queue(1);
        const failing = queue.run(() => Promise.reject(new Error("failed")));
        void queue.run(stay("next"));
        await assert.rejects(failing, /failed/);
        await nextTurn();
        assert.deepEqual(inside, ["next"]);
    });

    it("holds back a caller with a lower limit, and all callers behind it", async () => {
        const queue = new Queue(3);
        const ahead: number[] = [];
        const onWait = (count: number): void => void ahead.push(count);
        void queue.run(stay("a"));
        void queue.run(stay("alone"), { maxActive: 1, onWait });
        void queue.run(stay("later"), { onWait });
        await nextTurn();
        assert.deepEqual([inside, ahead], [["a"], [1, 2]]);
        await end("a");
        assert.deepEqual(inside, ["alone", "later"]);
    });

    it("drops a waiter at its deadline, and still admits the others", async () => {
        const queue = new Queue(1);
        const leave = await queue.acquire(soon(), late);
        await assert.rejects(queue.acquire(Deadline.after(0), late), /late/);
        const next = queue.acquire(soon(), late);
        leave();
        leave();
        await next;
        assert.equal(queue.activeCount, 1, "a place is given back once");
    });

    it("can have its limit removed, or lowered to no less than one", async () => {
        const queue = new Queue(8);
        queue.lowerLimit(0);
        for (const name of ["a", "b", "c"]) void queue.run(stay(name));
        await nextTurn();
        assert.deepEqual(inside, ["a"]);
        queue.removeLimit();
        await nextTurn();
        assert.deepEqual(inside, ["a", "b", "c"]);
    });

    it("is independent of queues with other names", async () => {
        const queues = new NamedQueues();
        const ahead: number[] = [];
        for (const name of ["x", "x", "y"]) {
            void queues.run(name, 1, (count) => void ahead.push(count), stay(`${name}${ends.size}`));
            await nextTurn();
        }
        assert.deepEqual([inside, ahead], [["x0", "y1"], [1]]);
    });
});
