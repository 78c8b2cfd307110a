import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, it } from "mocha";
import { silentLog } from "../../provider/basics/log";
import { FailureLog } from "../../provider/run/failures";
import { Program } from "../../provider/run/program";
import { ReplacementTurns, type ReplacementTurn } from "../../provider/run/replacement-turns";
import { useFakeClock } from "../world/support/fake-clock";

const turnOf = (name: string, limit: number | undefined, pool = "p"): ReplacementTurn => ({
    ...{ owner: name, host: name, role: "worker", clusterId: "blue", limit, log: silentLog },
    pool: { name: pool, maxUnavailable: limit ?? 1 },
});
const failure = () => Promise.reject(new Error("no space left"));

function rollout(createTimeoutMs = 60_000) {
    const failures = new FailureLog(new Program());
    const turns = new ReplacementTurns(failures, { checkSettleMs: 0, createTimeoutMs });
    const events: string[] = [];
    const note = (event: string) => sleep(1).then(() => void events.push(event));
    const remove = (turn: ReplacementTurn) => turns.remove(turn, () => note(`-${turn.host}`));
    const replace = async (turn: ReplacementTurn, join = () => note(`+${turn.host}`)) => {
        await remove(turn);
        await turns.join(turn, join);
    };
    return { failures, turns, events, note, remove, replace };
}

describe("the turns of delete-first replacements", () => {
    useFakeClock();

    for (const limit of [1, 2]) {
        it(`keep at most ${limit} of a pool between removal and join`, async () => {
            const { events, replace } = rollout();
            await Promise.all(["a", "b", "c", "d"].map((name) => replace(turnOf(name, limit))));
            let away = 0;
            assert.equal(Math.max(...events.map((event) => (away += event.startsWith("-") ? 1 : -1))), limit);
            assert.equal(events.length, 8);
        });
    }

    it("stop a pool after a failed join, but not another pool", async () => {
        const { turns, events, replace } = rollout();
        await assert.rejects(replace(turnOf("a", 1), failure), /no space left/);
        await assert.rejects(replace(turnOf("b", 1)), {
            topic: "replacement-refused",
            message: /^.*the rollout has stopped, because a has not joined.*$/,
        });
        await assert.rejects(turns.waitForAdmission(turnOf("c", 1)), /a has not joined/);
        await replace(turnOf("x", 1, "other"));
        assert.deepEqual(events, ["-a", "-x", "+x"]);
    });

    it("stop a pool if the engine never creates a successor", async () => {
        const { remove } = rollout(1);
        await remove(turnOf("a", 1));
        await assert.rejects(remove(turnOf("b", 1)), /a has not joined/);
    });

    it("wait for a join that an earlier run left unfinished", async () => {
        const { turns, events, note, replace } = rollout();
        const resumed = turns.join(turnOf("a", 1), () => sleep(20).then(() => note("+a")));
        await Promise.all([resumed, replace(turnOf("b", 1))]);
        assert.deepEqual(events, ["+a", "-b", "+b"]);
    });

    it("stop a waiting node after any failure of the run", async () => {
        const { failures, note, replace } = rollout();
        const first = replace(turnOf("a", 1), () => {
            failures.add(turnOf("x", 1), "green");
            return note("+a");
        });
        await Promise.all([first, assert.rejects(replace(turnOf("b", 1)), /another operation of this run has failed/)]);
    });

    it("remove no node, even without a limit, if another node's successor check fails later", async () => {
        const { turns, events, remove } = rollout();
        const check = turns.checkOnce(turnOf("b", 1), () => sleep(20).then(failure));
        await Promise.all([
            assert.rejects(check, /no space left/),
            assert.rejects(remove(turnOf("a", undefined)), /the successor of another node could not join/),
        ]);
        assert.deepEqual(events, []);
    });
});
