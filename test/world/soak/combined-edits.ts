import { setTimeout as sleep } from "node:timers/promises";
import { upgradeLeftovers } from "../support/upgrade";
import { type Cluster, newCluster } from "./cluster";
import { differences } from "../engine/convergence";
import { Dice, diceOf } from "./dice";
import { type Editing, EDITS, PAIRS, type ProgramEdit } from "./edit-catalogue";
import { Inventory } from "./inventory";
import { Judge } from "./judge";
import type { LifeReport, Lives, Lot } from "./life";
import { register } from "../engine/sdk-program";
import { Stack } from "../engine/stack";

/** Simulated milliseconds after which the cluster has noticed a dead machine. */
const SETTLE = 150_000;

/**
 * Applies several edits in one program change. With quorum and permission, one `up` must converge and leave nothing for the next.
 * Seeds below the number of pairs enumerate the pairs; later seeds add a random third edit.
 */
export async function combinedEdits({ seed, place, eras = [] }: Lot, lives: Lives): Promise<LifeReport> {
    const dice = new Dice(seed, new Set());
    const chosen = [...(PAIRS[seed % PAIRS.length] ?? []), ...(seed < PAIRS.length ? [] : [dice.pick(EDITS)])];
    const edits = EDITS.filter((edit) => chosen.includes(edit));
    const broken = edits.filter(({ costsVoter }) => costsVoter).length;
    const cluster = await newCluster(diceOf(seed, -1), {
        ...{ seed, place, eras: eras.length > 0 ? eras : ["B", "C"] },
        ...{ controllers: Math.max(3, 2 * broken + 1), workers: 2, spare: 4 + 2 * broken },
    });
    try {
        return await play(cluster, new Stack(`pairs${seed}`, await cluster.sim.anotherBastion(), []), edits, {
            dice,
            lives,
        });
    } finally {
        cluster.sim.onEvent(undefined);
        await cluster.sim.close();
    }
}

async function play(
    cluster: Cluster,
    stack: Stack,
    edits: readonly ProgramEdit[],
    { dice, lives }: { readonly dice: Dice; readonly lives: Lives },
): Promise<LifeReport> {
    const { sim } = cluster;
    const judge = new Judge(sim);
    const { violations } = judge;
    const inventory = new Inventory(cluster, "record");
    inventory.onUnreachable = "remove-from-cluster";
    const title = edits.map((edit) => edit.title).join(" + ");
    const trace = [`${title}; ${cluster.about}`];
    sim.onEvent((event) => judge.saw(event));

    const up = async (): Promise<number> => {
        const { program, dependencies } = await register(stack.name, () => inventory.declare());
        followAliases(stack, inventory.prefix, [...program.keys()]);
        const outcomes = await stack.up(program, { dependencies });
        lives.operations += outcomes.length;
        trace.push(`up: ${outcomes.map(({ what, node }) => `${what} ${node}`).join(", ")}`);
        violations.push(
            ...outcomes.flatMap(({ what, node, error }) =>
                error ? `${what} of ${node} failed: ${error.message}` : [],
            ),
        );
        return outcomes.length;
    };
    await up();

    const editing = editingOf(cluster, inventory, judge, dice);
    for (const edit of edits) if (edit.isAfterRefresh !== true) edit.apply(editing);
    await sleep(SETTLE);
    const isWiped = (name: string): boolean => sim.find(name).units.installed === undefined;
    if (cluster.running.some(isWiped) || dice.chance(0.3)) await stack.refresh();
    for (const edit of edits) if (edit.isAfterRefresh === true) edit.apply(editing);
    await up();
    // Pulumi starts a join only after the first controller, which must not restart as one of two voters (safety.md 8).
    if (edits.some(({ costsVoter }) => costsVoter) && hasDeferred(stack)) await up();
    await sleep(SETTLE);

    if (violations.length === 0) violations.push(...unfinished(cluster, editing, edits));
    if (violations.length === 0 && (await up()) > 0) violations.push("a second up still had work to do");
    const struck = [`${edits.length} edits ${violations.length === 0 ? "converge in one run" : `fail: ${title}`}`];
    return { violations, trace, struck, held: [], acts: 0 };
}

function hasDeferred({ state }: Stack): boolean {
    const isDeferred = (drift: unknown): boolean => /^upgrade pending|was deferred$/.test(String(drift));
    return [...state.values()].some(({ outs }) => outs["role"] !== "worker" && isDeferred(outs["drift"]));
}

function editingOf(
    { sim, running, controllers, workers }: Cluster,
    inventory: Inventory,
    judge: Judge,
    dice: Dice,
): Editing {
    const untouched = new Set(running);
    const unused = new Set([...controllers, ...workers].filter((name) => !running.includes(name)));
    const take = (from: Set<string>, prefix: string): string => {
        const name = dice.pick([...from].filter((one) => one.startsWith(prefix)));
        from.delete(name);
        return name;
    };
    return {
        ...{ sim, inventory },
        listed: (prefix) => take(untouched, prefix),
        spare: (prefix) => take(unused, prefix),
        damage: (prefix, how) => {
            const name = take(untouched, prefix);
            judge.excuse(() => sim.find(name)[how]());
            return name;
        },
    };
}

/** As the engine does for an alias on a component: only the children that the program still has are renamed. */
function followAliases({ state }: Stack, prefix: string, declared: readonly string[]): void {
    const renamed = (name: string): string => (declared.includes(prefix + name) ? prefix + name : name);
    const entries = [...state];
    state.clear();
    for (const [name, kept] of entries) state.set(renamed(name), { ...kept, dependsOn: kept.dependsOn.map(renamed) });
}

function unfinished({ sim, running }: Cluster, editing: Editing, edits: readonly ProgramEdit[]): string[] {
    const { machines } = editing.inventory;
    const dropped = running.filter((name) => !machines.includes(name)).map((name) => sim.find(name));
    return [
        ...differences(sim, machines),
        ...upgradeLeftovers(sim).map((what) => `${what} is left over`),
        ...dropped
            .filter(({ powered, units }) => powered && units.installed !== undefined)
            .map(({ name }) => `${name} was not reset`),
        ...edits.flatMap(({ title, isDone }) =>
            machines
                .filter((name) => isDone?.(editing, name) === false)
                .map((name) => `"${title}" has not reached ${name}`),
        ),
    ];
}
