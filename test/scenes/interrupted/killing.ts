import assert from "node:assert/strict";
import { before, describe, it } from "mocha";
import { Queue } from "../../../provider/basics/queue";
import type { RawObject } from "../../../provider/model/raw-object";
import {
    useShortLockRelease,
    runUntilKilled,
    type KillPoint,
    ChangeRecorder,
    TestCluster,
} from "../../world/support/test-cluster";

/** So many clusters at once: most of the time they only wait. */
const LANES = 8;

/** An operation, from a cluster in which it has something to do. */
export interface Operation {
    readonly title: string;
    readonly settled: readonly string[];
    readonly node: string;
    readonly isHardened?: boolean;
    readonly prepare?: (world: TestCluster) => Promise<State>;
    /** What the simulation may see besides. */
    readonly except?: RegExp;
    readonly run: (world: TestCluster, before: State) => Promise<unknown>;
}

export type State = { readonly id: string; readonly outs: RawObject };

const NO_STATE: State = { id: "", outs: {} };

/** Inputs that leave something on the host beside k0s. */
const ON_HOST: RawObject = {
    environment: { HTTP_PROXY: "http://proxy" },
    files: {
        "/etc/app/key": { content: "k3y", mode: "0640" },
        "/var/lib/k0s/images/bundle.tar": { content: "images" },
    },
    hooks: Object.fromEntries(
        ["beforeAdd", "afterAdd", "beforeRemove", "afterRemove"].map((hook) => [hook, [`touch /opt/${hook}`]]),
    ),
};

export function adding(node: string, settled: readonly string[]): Operation {
    return { title: `adding ${node}`, settled, node, run: async (world) => world.create(node, ON_HOST) };
}

export function removing(node: string, settled: readonly string[]): Operation {
    return {
        title: `removing ${node}`,
        settled,
        node,
        prepare: async (world) => world.create(node, ON_HOST),
        run: (_world, state) => TestCluster.remove(node, state),
    };
}

/** Its machine was replaced by a blank one behind our back. */
export function rebuilding(node: string, settled: readonly string[]): Operation {
    return {
        title: `rebuilding ${node}`,
        settled,
        node,
        prepare: async (world) => {
            const made = await world.create(node);
            world.sim.getHost(node).replaceWithBlankMachine({ keepsHostKey: true });
            await world.settle();
            return { id: made.id, outs: await world.refresh(node, made) };
        },
        run: async (world, { id, outs }) => world.update(node, id, outs),
    };
}

/** Its k0s gets other flags and variables, its Node taints; a controller another k0s.yaml. */
export function reinstalling(node: string, settled: readonly string[]): Operation {
    const k0sConfig = { spec: { telemetry: { enabled: false } } };
    const more = {
        installFlags: ["--debug"],
        taints: ["a:NoSchedule"],
        ...ON_HOST,
        ...(node.startsWith("c") && { k0sConfig }),
    };
    return {
        title: `reinstalling ${node}`,
        settled,
        node,
        prepare: async (world) => world.create(node),
        run: async (world, { id, outs }) => world.update(node, id, outs, more),
    };
}

/** How it ends when nobody interrupts it, and every change that was made on the way. */
async function undisturbed(
    operation: Operation,
): Promise<{ readonly end: object; readonly moments: readonly KillPoint[] }> {
    const world = await TestCluster.start(operation.settled, operation);
    try {
        const before = (await operation.prepare?.(world)) ?? NO_STATE;
        const watch = new ChangeRecorder(world.sim, undefined);
        await operation.run(world, before);
        world.sim.onEvent(undefined);
        await world.settleInstantly();
        world.sim.assertInvariants(operation.except);
        return { end: world.snapshot(), moments: watch.killPoints };
    } finally {
        await world.close();
    }
}

/** The end of a connection in the middle of a program: a shell does nothing with it, and nor does the simulation. */
const CUT_SHORT = /not a pulumi-mke program/;

/** k0s brings its objects up to date in its own rhythm: what was seen once may be passed over the next time. */
const K0S_OWN = /^(object|node) /;
/** After the request to leave, a second change asks k0s to look, unless it has by then. */
const ASKS_K0S = /PATCH .*\/etcdmembers\//;

function mayPass({ change, occurrence }: KillPoint): boolean {
    return K0S_OWN.test(change) || (occurrence > 1 && ASKS_K0S.test(change));
}

/** Killed at that moment, run again, and at rest. */
async function interrupted(operation: Operation, moment: KillPoint): Promise<object> {
    const world = await TestCluster.start(operation.settled, operation);
    try {
        const before = (await operation.prepare?.(world)) ?? NO_STATE;
        const watch = new ChangeRecorder(world.sim, moment);
        await runUntilKilled(world, () => operation.run(world, before));
        assert.ok(watch.hasKilled || mayPass(moment), "it never came to that");
        if (watch.hasKilled) await operation.run(world, before);
        await world.settleInstantly();
        world.sim.assertInvariants(operation.except ?? CUT_SHORT);
        return world.snapshot();
    } finally {
        await world.close();
    }
}

/** What went otherwise than without the kill; undefined: nothing. */
async function difference(operation: Operation, moment: KillPoint, end: object): Promise<string | undefined> {
    try {
        assert.deepEqual(await interrupted(operation, moment), end);
        return undefined;
    } catch (error) {
        return `killed at ${moment.change} (${moment.occurrence}): ${(error as Error).message}`;
    }
}

interface Outcome {
    readonly changes: number;
    readonly kills: number;
    /** Each says where the operation was killed, and what is otherwise than without that. */
    readonly differences: readonly string[];
}

/** First each undisturbed, in order to know its changes; then all kills of all operations, and no wait for the slowest of one. */
async function startAll(
    operations: readonly Operation[],
    choose: (moments: readonly KillPoint[]) => readonly KillPoint[],
): Promise<readonly Promise<Outcome>[]> {
    const lanes = new Queue(LANES);
    const models = await Promise.all(operations.map((operation) => lanes.run(() => undisturbed(operation))));
    const plans = models.map(({ end, moments }, index) => {
        const kill = (moment: KillPoint): Promise<string | undefined> =>
            lanes.run(() => difference(operations[index] as Operation, moment, end));
        return { changes: moments.length, chosen: choose(moments), kill };
    });
    // Those on lost machines are last, and wait longest.
    const outcomes = plans.reverse().map(async ({ changes, chosen, kill }) => {
        const differences = (await Promise.all(chosen.map(kill))).filter((one) => one !== undefined);
        return { changes, kills: chosen.length, differences };
    });
    return outcomes.reverse();
}

/** For each: an operation that is killed at any of the changes that are chosen of its own, and run again. */
export function describeKilled(
    title: string,
    operations: readonly Operation[],
    choose: (moments: readonly KillPoint[]) => readonly KillPoint[],
): void {
    describe(title, function () {
        this.timeout("50m");
        useShortLockRelease();
        let outcomes: readonly Promise<Outcome>[] = [];

        before(async () => {
            outcomes = await startAll(operations, choose);
        });

        for (const [index, { title: name }] of operations.entries()) {
            it(`${name} ends as if it had never been killed`, async () => {
                const { changes, kills, differences } = (await outcomes[index]) as Outcome;
                console.log(`    ${name}: killed at ${kills} of ${changes} changes, each in a cluster of its own`);
                if (differences.length > 0) assert.fail(differences.join("\n\n"));
            });
        }
    });
}
