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

/** Without `--eras`, only these k0s versions are used (see `TrialOptions.membershipProtocols`). */
const DEFAULT_ERAS = ["B", "C"];

/** Seeds below the number of pairs enumerate the pairs. Later seeds add a random third edit. */
export const pairsMode: Mode = (options) => {
    const { seed, membershipProtocols = [] } = options;
    const random = new TrialRandom(options);
    const chosen = [...(PAIRS[seed % PAIRS.length] ?? [])];
    if (seed >= PAIRS.length) chosen.push(random.pick(VALID_EDITS));
    const edits = VALID_EDITS.filter((edit) => chosen.includes(edit));
    const brokenCount = edits.filter(({ breaksController }) => breaksController).length;
    const size = { controllers: Math.max(3, 2 * brokenCount + 1), workers: 2, spares: 4 + 2 * brokenCount };
    const eras = membershipProtocols.length > 0 ? membershipProtocols : DEFAULT_ERAS;
    return runOnRandomCluster({ ...options, membershipProtocols: eras }, random, size, (trial, cluster) => {
        const controlPlane = initialComponent(cluster, "controlPlane");
        const pool = initialComponent(cluster, "pool");
        return runEditsTogether(new Editor(trial, cluster, { controlPlane, pool, shared: REMOVE_UNREACHABLE }), edits);
    });
};

async function runEditsTogether(editor: Editor, edits: readonly ValidEdit[]): Promise<void> {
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
    // Only a refresh reveals a wiped machine.
    const hasWipedMachine = running.some(({ units }) => units.installed === undefined);
    if (hasWipedMachine || trial.random.chance(0.3)) await stack.refresh();
    edits.filter(({ isAfterRefresh }) => isAfterRefresh).forEach(apply);
    await editor.startAndKill("the edits");
    checker.requireSuccess(await editor.up("the edits"));
    // The first controller must not restart as one of two voters, and Pulumi starts the third voter's join only after
    // the first controller's update. The restart is therefore deferred to a second `up` (see docs/safety.md 8).
    if (edits.some(({ breaksController }) => breaksController) && hasDeferredRestart(stack))
        checker.requireSuccess(await editor.up("the deferred restart"));
    await editor.requireConverged();
    if (!checker.isClean) return;

    const machines = machinesOf(editor.program);
    checker.report(...upgradeLeftovers(sim).map((leftover) => `${leftover} is left over`));
    for (const { name, powered, units } of running)
        checker.require(machines.includes(name) || !powered || units.installed === undefined, `${name} was not reset`);
    for (const { title, isDone } of edits)
        for (const name of machines)
            checker.require(isDone?.(sim.getHost(name), editor.program) ?? true, `"${title}" has not reached ${name}`);
}

function contextOf({ trial: { sim, random, checker }, program, spares }: Editor): EditContext {
    const untouched = { controlPlane: machinesOf(program, "controlPlane"), pool: machinesOf(program, "pool") };
    const takeRandom = (names: string[]): string => names.splice(random.below(names.length), 1)[0] ?? "";
    return {
        sim,
        takeSpare: (kind) => takeRandom(spares[kind]),
        chooseMachine: (kind, damage) => {
            const name = takeRandom(untouched[kind]);
            if (damage !== undefined) checker.faults.inject(() => sim.getHost(name)[damage]());
            return name;
        },
    };
}

function hasDeferredRestart({ state }: Stack): boolean {
    const isDeferred = (drift: unknown): boolean => /^upgrade pending|was deferred$/.test(String(drift));
    return [...state.values()].some(({ outs }) => outs["role"] !== "worker" && isDeferred(outs["drift"]));
}
