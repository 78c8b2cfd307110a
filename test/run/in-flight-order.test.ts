import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, it } from "mocha";
import { NamedQueues } from "../../provider/basics/queue";
import { RefusedError } from "../../provider/basics/errors";
import { silentLog } from "../../provider/basics/log";
import { type RoundOutcome, RetryTracker } from "../../provider/operations/reconcile/retry-policy";
import {
    InFlightOperations,
    startIdleCheck,
    type TrackedNode,
    waitForOtherOperations,
} from "../../provider/run/in-flight";
import { Random } from "../world/sim/model/random";
import { FUZZ_SEED } from "../world/support/fuzz-seed";
import { trackedNode } from "./tracked-node";
import { testRetryScope } from "../world/support/retry-scope";
import { useFakeClock } from "../world/support/fake-clock";

const queues = new NamedQueues();

const RUNS = 300;
/** Milliseconds after which what is still going is held to be stuck; each run takes some 5 s, and all go at once. */
const LIMIT = 90_000;
/** Milliseconds that an operation takes, and until it begins, at most: longer than the time between two looks at others. */
const TIME = 900;

const FAILURE = new Error("it failed");
const REFUSED = new RefusedError({ stage: "planning the operation", what: "refused" });

async function untilDone(round: () => Promise<RoundOutcome<void>>): Promise<void> {
    const retries = new RetryTracker("change", testRetryScope());
    for (let end = await round(); "retryReason" in end; end = await round()) await retries.wait(end);
}

describe(`operations of one run, begun in any order (FUZZ_SEED=${FUZZ_SEED})`, function () {
    useFakeClock();

    this.timeout(LIMIT + 10_000);

    it("all come to their end, and no controller goes while a worker works through it", async () => {
        const runs = Array.from({ length: RUNS }, (_, index) => new Run(FUZZ_SEED + index));
        const limit = new AbortController();
        const tooLate = sleep(LIMIT, undefined, { signal: limit.signal }).then(
            () => assert.fail(`stuck: ${runs.flatMap((run) => run.going).join("; ")}`),
            () => undefined,
        );
        await Promise.race([Promise.all(runs.map((run) => run.toEnd())), tooLate]);
        limit.abort();
    });
});

/** Some operations on a cluster of its own, of four controllers, as the resources run them. */
class Run {
    private readonly inFlight = new InFlightOperations();
    private readonly left = new Set<string>();
    /** Hosts of controllers that workers work through just now, once for each. */
    private readonly through: string[] = [];

    constructor(private readonly seed: number) {}

    /** What has not ended. */
    get going(): string[] {
        return [...this.left].map((name) => `seed ${this.seed}: ${name}`);
    }

    async toEnd(): Promise<void> {
        const count = 3 + new Chance(this.seed).below(8);
        await Promise.all(Array.from({ length: count }, (_, index) => this.operation(index)));
    }

    private async operation(index: number): Promise<void> {
        const chance = new Chance(this.seed * 1000 + index);
        const controller = chance.oneOf(this.controllers);
        const name = `w${index}`;
        const [title, action] = chance.oneOf<readonly [string, () => Promise<void>]>([
            [`removal of ${controller}`, () => this.removeController(controller, chance)],
            [`removal of ${name}`, () => this.removing(name, () => act(chance))],
            [`work on ${name}`, () => this.work(name, chance)],
            // There is one last controller at most.
            index === 0
                ? ["the end", () => this.removeController("c4", chance, true)]
                : ["work", () => this.work(name, chance)],
        ]);
        this.left.add(`${index}: ${title}`);
        if (chance.below(2) === 0) await sleep(chance.below(TIME));
        await action().catch((error: unknown) => assert.equal(error, FAILURE));
        this.left.delete(`${index}: ${title}`);
    }

    private removing(name: string, action: (node: TrackedNode) => Promise<void>): Promise<void> {
        const node = trackedNode(name);
        return this.inFlight.track(node, "remove", () => action(node));
    }

    private removeController(name: string, chance: Chance, isLast = false): Promise<void> {
        return this.removing(name, (node) =>
            this.afterOthers(node, () => this.inFlight.listBlockingOperations(node, "remove", isLast), chance),
        );
    }

    /** As the reconcile loop does it: after the others, and once more where it is refused under the lock for what they did. */
    private afterOthers(itself: TrackedNode, others: () => string[], chance: Chance): Promise<void> {
        return untilDone(async (): Promise<RoundOutcome<void>> => {
            const isQuiet = startIdleCheck(others);
            await sleep(chance.below(30));
            if (chance.below(20) === 0) return { done: undefined };
            if (!isQuiet())
                return { retryReason: "others-first", beforeRetry: () => waitForOtherOperations(others, silentLog) };
            return this.underLock(async () => {
                if (!isQuiet() && chance.below(2) === 0) return { retryReason: "others-changed", error: REFUSED };
                await this.goes(itself, chance);
                return { done: undefined };
            });
        });
    }

    private underLock<T>(action: () => Promise<T>): Promise<T> {
        return queues.run(this.clusterId, 1, () => undefined, action);
    }

    private async goes({ inputs: { host } }: TrackedNode, chance: Chance): Promise<void> {
        const requireUnused = (): void => assert.ok(!this.through.includes(host), `seed ${this.seed}: ${host} is used`);
        requireUnused();
        await act(chance).finally(requireUnused);
    }

    /** The same: controllers that are leaving come last, and another one is looked for where one has gone. */
    private work(name: string, chance: Chance): Promise<void> {
        return untilDone(async (): Promise<RoundOutcome<void>> => {
            await sleep(chance.below(30));
            const hosts = this.controllers;
            const staying = hosts.filter((host) => !this.inFlight.isRemovingController(host));
            const through = chance.oneOf(staying.length > 0 ? staying : hosts);
            if (this.inFlight.isRemovingController(through)) {
                return {
                    retryReason: "helper-removed",
                    beforeRetry: () => this.inFlight.waitForHelperRemoval(through, silentLog),
                };
            }
            const node = { ...trackedNode(name), helper: { host: through, clusterId: "ours" } };
            await this.inFlight.track(node, "add", async () => {
                this.through.push(through);
                await act(chance).finally(() => this.through.splice(this.through.indexOf(through), 1));
            });
            return { done: undefined };
        });
    }

    private get clusterId(): string {
        return `cluster of seed ${this.seed}`;
    }

    private readonly controllers = ["c1", "c2", "c3"] as const;
}

/** Each operation has its own, so that what it does hangs on the seed alone. */
class Chance {
    private readonly random: Random;

    constructor(seed: number) {
        this.random = new Random(seed);
    }

    below(limit: number): number {
        return Math.floor(this.random.next() * limit);
    }

    oneOf<T>(list: readonly T[]): T {
        return list[this.below(list.length)] as T;
    }
}

async function act(chance: Chance): Promise<void> {
    await sleep(chance.below(TIME));
    if (chance.below(4) === 0) throw FAILURE;
}
