import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline, type PollResult, pollInterval, waitFor, type WaitOptions } from "../../provider/basics/deadline";
import { ConnectionError, LockError, reasonOf, RefusedError, TimeoutError } from "../../provider/basics/errors";
import { useFakeClock } from "../world/support/fake-clock";

const refused = new ConnectionError({ stage: "asking", what: "connection refused" });

/** Looks that answer one after another; the last one for ever. An error is thrown. */
function looks(
    ...answers: readonly (PollResult<string> | Error)[]
): WaitOptions<string>["poll"] & { readonly count: () => number } {
    let count = 0;
    const poll = async (): Promise<PollResult<string>> => {
        const answer = answers[Math.min(count, answers.length - 1)] ?? { pendingReason: "nothing" };
        count += 1;
        if (answer instanceof Error) throw answer;
        return answer;
    };
    return Object.assign(poll, { count: () => count });
}

const wait = (poll: WaitOptions<string>["poll"], milliseconds = 60_000): Promise<string> =>
    waitFor({ stage: "waiting", host: "10.0.0.3", deadline: Deadline.after(milliseconds), interval: 1, poll });

describe("a deadline", () => {
    useFakeClock();

    it("has what is left of its time, and never less than nothing", () => {
        const { remaining } = Deadline.afterSeconds(100);
        assert.ok(remaining > 50_000 && remaining <= 100_000, String(remaining));
        assert.equal(Deadline.after(-5).remaining, 0);
        assert.equal(Deadline.after(0).expired, true);
        assert.equal(Deadline.after(60_000).expired, false);
    });

    it("is shortened and never prolonged by a limit within it", () => {
        assert.ok(Deadline.after(60_000).within(1000).remaining <= 1000);
        assert.ok(Deadline.after(1000).within(60_000).remaining <= 1000);
    });
});

describe("waiting for a state", () => {
    useFakeClock();

    it("ends with what the look that found it answers", async () => {
        const poll = looks({ pendingReason: "not yet" }, { pendingReason: "almost" }, { done: "there" });
        assert.equal(await wait(poll), "there");
        assert.equal(poll.count(), 3);
    });

    it("takes an error that may pass for `not yet`", async () => {
        assert.equal(await wait(looks(refused, { done: "there" })), "there");
    });

    it("ends at once with any other error", async () => {
        const broken = new RefusedError({ stage: "looking", what: "it is another cluster" });
        const poll = looks({ pendingReason: "not yet" }, broken);
        await assert.rejects(wait(poll), broken);
        assert.equal(poll.count(), 2);
        await assert.rejects(wait(looks(new Error("a mistake"))), /a mistake/);
    });

    it("ends at once with a lock that is lost", async () => {
        const lost = new LockError({ stage: "holding the lock", what: "it is held by somebody else now" });
        const poll = looks(lost, { done: "there" });
        await assert.rejects(wait(poll), lost);
        assert.equal(poll.count(), 1);
    });

    it("fails at the deadline with what was seen last, and may be tried again", async () => {
        await assert.rejects(wait(looks({ pendingReason: "a learner" }), 0), (error: Error) => {
            assert.ok(error instanceof TimeoutError);
            assert.equal(error.message, "waiting on 10.0.0.3: gave up waiting; last seen: a learner");
            return true;
        });
    });

    it("keeps what the last look found where the next one is only cut short by the deadline", async () => {
        const cut = new TimeoutError({ stage: "talking over SSH", what: "no channel was opened" });
        let count = 0;
        const deadline = Deadline.after(30);
        const poll = async (): Promise<PollResult<string>> => {
            count += 1;
            if (count === 1) return { pendingReason: "member 6cf1 is a learner" };
            while (!deadline.expired) await new Promise((resolve) => setTimeout(resolve, 1));
            throw cut;
        };
        await assert.rejects(waitFor({ stage: "joining etcd", deadline, interval: 1, poll }), {
            message: "joining etcd: gave up waiting; last seen: member 6cf1 is a learner",
        });
    });

    it("keeps it also where looks fail for long, and says how they fail", async () => {
        const told: string[] = [];
        const deadline = Deadline.after(50).withListener((seen) => told.push(seen));
        const poll = looks({ pendingReason: "a learner" }, refused);
        await assert.rejects(waitFor({ stage: "waiting", deadline, interval: 1, maxInterval: 1, poll }), {
            message: "waiting: gave up waiting; last seen: a learner; then a check failed: asking: connection refused",
        });
        assert.deepEqual(
            [...new Set(told)],
            ["a learner", "a learner; then a check failed: asking: connection refused"],
        );
    });

    it("keeps all of a long failure in its reason", async () => {
        const what = `${"a long cause, ".repeat(15)}and its end`;
        await assert.rejects(wait(looks(new ConnectionError({ stage: "asking", what })), 0), (error: Error) => {
            assert.equal(reasonOf(error), `waiting on 10.0.0.3: gave up waiting; last seen: asking: ${what}`);
            return true;
        });
    });

    it("states its host and stage once, although the last error names them too", async () => {
        const lastSeen = (stage: string, host: string): Promise<unknown> =>
            wait(looks(new ConnectionError({ stage, host, what: "refused" })), 0).catch(reasonOf);
        const summary = "waiting on 10.0.0.3: gave up waiting; last seen:";
        assert.equal(await lastSeen("waiting", "10.0.0.3"), `${summary} refused`);
        assert.equal(await lastSeen("connecting", "10.0.0.3"), `${summary} connecting: refused`);
        assert.equal(await lastSeen("connecting", "10.0.0.30"), `${summary} connecting on 10.0.0.30: refused`);
    });

    it("says in the end which passing error it met last, and what to do", async () => {
        const options = { stage: "waiting", deadline: Deadline.after(0), advice: "Look there.", poll: looks(refused) };
        await assert.rejects(waitFor(options), {
            message: "waiting: gave up waiting; last seen: asking: connection refused\nLook there.",
        });
    });

    it("looks at least once, also when the time is over already", async () => {
        assert.equal(await wait(looks({ done: "there" }), 0), "there");
    });

    it("does not poll just before the deadline if its timer fires early", async () => {
        let remaining = 1;
        const deadline = Object.defineProperty(Deadline.after(1), "remaining", { get: () => remaining });
        const seen: number[] = [];
        const poll = async () => {
            if (seen.push(remaining) === 1) setTimeout(() => (remaining = 0), 4);
            return { pendingReason: "not yet" };
        };
        await assert.rejects(waitFor({ stage: "waiting", deadline, interval: 60_000, poll }), TimeoutError);
        assert.deepEqual(seen, [1, 0]);
    });

    it("looks once more when the time is over", async () => {
        const poll = looks({ pendingReason: "not yet" }, { done: "there" });
        // Not over before the first look, however slow this machine is; over at the second.
        const deadline = Object.defineProperty(Deadline.after(20), "expired", { get: () => poll.count() > 1 });
        assert.equal(await waitFor({ stage: "waiting", deadline, interval: 60_000, poll }), "there");
        assert.equal(poll.count(), 2);
    });
});

describe("the pause between polls", () => {
    useFakeClock();

    it("is a twentieth of the wait so far, within its limits", () => {
        assert.deepEqual(
            [0, 6000, 60_000].map((waited) => pollInterval({ waited, lastPoll: 5 })),
            [200, 300, 2000],
        );
    });

    it("is as long as a slow poll", () => {
        assert.equal(pollInterval({ waited: 900, lastPoll: 900 }), 900);
    });
});
