/** `--mode pairs`: several valid edits in one program change. One `up` must converge and leave nothing for the next. */
import type { Stack } from "../../engine/stack";
import { upgradeLeftovers } from "../../support/upgrade";
import { runOnRandomCluster } from "../cluster";
import type { Mode } from "../driver";
import { Editor } from "../edits/editor";
import { initialComponent, machinesOf } from "../edits/program";
import { type EditContext, PAIRS, VALID_EDITS, type ValidEdit } from "../edits/valid";
import { TrialRandom } from "../random";
import { DETECTION_SECONDS, REMOVE_UNREACHABLE } from "./edits";

/** Seeds below the number of pairs enumerate the pairs. Later seeds add a random third edit. */
export const pairsMode: Mode = (options) => {
    const { seed, membershipProtocols = [] } = options;
    const random = new TrialRandom(options);
    const chosen = [...(PAIRS[seed % PAIRS.length] ?? []), ...(seed < PAIRS.length ? [] : [random.pick(VALID_EDITS)])];
    const edits = VALID_EDITS.filter((edit) => chosen.includes(edit));
    const broken = edits.filter(({ costsVoter }) => costsVoter).length;
    const size = { controllers: Math.max(3, 2 * broken + 1), workers: 2, spare: 4 + 2 * broken };
    return runOnRandomCluster(
        { ...options, membershipProtocols: membershipProtocols.length > 0 ? membershipProtocols : ["B", "C"] },
        random,
        size,
        (trial, cluster) => {
            const controlPlane = initialComponent(cluster, "controlPlane", { namesResourcesByKey: true });
            const pool = initialComponent(cluster, "pool", { namesResourcesByKey: true });
            return combine(new Editor(trial, cluster, { controlPlane, pool, shared: REMOVE_UNREACHABLE }), edits);
        },
    );
};

async function combine(editor: Editor, edits: readonly ValidEdit[]): Promise<void> {
    const { trial, cluster } = editor;
    const { sim, stack, checker } = trial;
    const running = cluster.running.map((name) => sim.getHost(name));
    const context = contextOf(editor);
    const apply = (edit: ValidEdit): void => {
        trial.recordTestedCase(edit.title);
        editor.program = edit.apply(editor.program, context) ?? editor.program;
    };
    await editor.converge("the first program");
    edits.filter(({ isAfterRefresh }) => !isAfterRefresh).forEach(apply);
    await trial.wait(DETECTION_SECONDS);
    if (running.some(({ units }) => units.installed === undefined) || trial.random.chance(0.3)) await stack.refresh();
    edits.filter(({ isAfterRefresh }) => isAfterRefresh).forEach(apply);
    checker.requireSuccess(await editor.up("the edits"));
    // The first controller must not restart as one of two voters, and Pulumi starts the third voter's join only after
    // the first controller's update. The restart is therefore deferred to a second `up` (see docs/safety.md 8).
    if (edits.some(({ costsVoter }) => costsVoter) && hasDeferredRestart(stack))
        checker.requireSuccess(await editor.up("the deferred restart"));
    await editor.requireReached();
    if (!checker.isClean) return;

    const machines = machinesOf(editor.program);
    checker.report(...upgradeLeftovers(sim).map((what) => `${what} is left over`));
    for (const { name, powered, units } of running)
        checker.require(machines.includes(name) || !powered || units.installed === undefined, `${name} was not reset`);
    for (const { title, isDone } of edits)
        for (const name of machines)
            checker.require(isDone?.(sim.getHost(name), editor.program) ?? true, `"${title}" has not reached ${name}`);
}

function contextOf({ trial: { sim, random, checker }, program, unused }: Editor): EditContext {
    const untouched = { controlPlane: machinesOf(program, "controlPlane"), pool: machinesOf(program, "pool") };
    const take = (from: string[]): string => from.splice(random.below(from.length), 1).join();
    return {
        sim,
        spare: (kind) => take(unused[kind]),
        choose: (kind, damage) => {
            const name = take(untouched[kind]);
            if (damage !== undefined) checker.faults.inject(() => sim.getHost(name)[damage]());
            return name;
        },
    };
}

function hasDeferredRestart({ state }: Stack): boolean {
    const isDeferred = (drift: unknown): boolean => /^upgrade pending|was deferred$/.test(String(drift));
    return [...state.values()].some(({ outs }) => outs["role"] !== "worker" && isDeferred(outs["drift"]));
}
