/**
 * An edit goes wrong, and the user reverts or corrects it. In `--mode slips`, the edit itself is a mistake. In
 * `--mode incidents`, a valid edit is disrupted while it runs. No run may destroy more than its program asks for, and
 * one `up` of a correct program must converge.
 */
import assert from "node:assert/strict";
import { type Cluster, runOnRandomCluster } from "../cluster";
import type { Mode } from "../driver";
import { DISRUPTED_EDITS } from "../edits/disrupted";
import { Editor } from "../edits/editor";
import { type Attempt, MISTAKES, type RiskyEdit } from "../edits/mistakes";
import { type ComponentKind, type ComponentSpec, initialComponent, type ProgramSpec } from "../edits/program";
import { upWithIncident } from "../faults/incidents";
import { ProgramInvariants } from "../invariants/program";
import { TrialRandom } from "../random";

const ROUNDS = 3;
const MAX_NODES = 3;
/** A run that goes wrong has few steps. */
const KILL_WITHIN_STEPS = 24;
const STOP_ON_ERROR = { continueOnError: false };
const CONTINUE_ON_ERROR = { continueOnError: true };
/** The user runs a mistaken program once or twice, with these options. A repeated entry is chosen twice as often. */
const RUN_SERIES = [
    [STOP_ON_ERROR],
    [CONTINUE_ON_ERROR],
    [CONTINUE_ON_ERROR],
    [STOP_ON_ERROR, CONTINUE_ON_ERROR],
] as const;

export const mistakesMode = modeOf(MISTAKES);
export const incidentsMode = modeOf(DISRUPTED_EDITS);
/** Searches both catalogues for an edit that exposes a deliberate bug in the provider (see planted-faults.ts). */
export const plantedMistakesMode = modeOf([...MISTAKES, ...DISRUPTED_EDITS]);

function modeOf(catalogue: readonly RiskyEdit[]): Mode {
    return (options) => {
        const focus = options.planted?.focus;
        const edits = catalogue.filter(({ title }) => focus?.edits?.test(title) ?? true);
        assert(edits.length > 0, "no edit matches the planted fault's focus");
        const random = new TrialRandom(options);
        const size = { controllers: random.pick([1, 1, 2, MAX_NODES, MAX_NODES]), workers: random.pick([1, 2, 2, 3]) };
        return runOnRandomCluster(options, random, { ...size, spares: ROUNDS * MAX_NODES }, async (trial, cluster) => {
            const { checker } = trial;
            const editor = new Editor(trial, cluster, { ...drawProgram(cluster, random), ...focus?.program });
            checker.add(new ProgramInvariants(checker, editor));
            await editor.converge("the first program");
            for (let round = 0; round < ROUNDS && checker.isClean; round += 1) {
                // Consecutive seeds walk through the catalogue, so that a short soak covers all of it.
                const first = (options.seed * ROUNDS + round) % edits.length;
                if (random.step()) await runFirstApplicable(editor, [...edits.slice(first), ...edits.slice(0, first)]);
            }
            if (checker.isClean && random.step(0.6)) await destroy(editor);
        });
    };
}

function drawProgram(cluster: Cluster, random: TrialRandom): ProgramSpec {
    const drawComponent = (kind: ComponentKind): ComponentSpec => ({
        ...initialComponent(cluster, kind, { namesResourcesByKey: random.chance(0.5) }),
        ...(random.chance(0.35) && { strategy: "in-place" }),
    });
    const controlPlane = drawComponent("controlPlane");
    const controllerCount = controlPlane.hosts.length;
    return {
        controlPlane,
        pool: drawComponent("pool"),
        shared: { drain: { timeout: 30 }, timeouts: { connect: 20 } },
        onDestroy: random.chance(0.65) ? "reset" : "fail",
        minControllers: random.pick([undefined, undefined, controllerCount, Math.max(controllerCount - 1, 1)]),
        maxUnavailable: random.pick([undefined, 1, 1, 2]),
    };
}

async function runFirstApplicable(editor: Editor, edits: readonly RiskyEdit[]): Promise<void> {
    for (const { title, apply } of edits) {
        const attempt = apply(editor.program, { random: editor.trial.random, takeSpare: editor.takeSpare });
        if (attempt === undefined) continue;
        editor.trial.recordTestedCase(title, attempt.fault && `: ${attempt.fault.machine}`);
        return runAttempt(editor, attempt);
    }
}

/** Runs the edited program, and then requires that the original or the corrected program converges. */
async function runAttempt(editor: Editor, attempt: Attempt): Promise<void> {
    const { program, fault, incident, correction, isDeliberate } = attempt;
    const { sim, random, checker } = editor.trial;
    const original = editor.program;
    const runs = random.pick(RUN_SERIES);
    const finalProgram = correction !== undefined && random.chance(0.5) ? correction : original;
    editor.program = program;
    const mayKill = (run: () => Promise<unknown>): Promise<unknown> =>
        editor.killsRuns && random.chance(0.8) ? editor.trial.killDuring(KILL_WITHIN_STEPS, run) : run();
    if (isDeliberate === true) {
        await editor.startAndKill("deliberate", runs[0]);
        await editor.converge("deliberate", runs[0]);
    } else if (incident !== undefined) {
        await mayKill(() => upWithIncident(editor, original, incident, runs[0]));
    } else {
        const repair = fault?.inject(sim.getHost(fault.machine));
        for (const options of runs) if (checker.isClean) await mayKill(() => editor.up("mistaken", options));
        repair?.();
    }
    editor.program = finalProgram;
    if (checker.isClean) await editor.converge(finalProgram === original ? "reverted" : "corrected");
}

async function destroy(editor: Editor): Promise<void> {
    const { sim, checker } = editor.trial;
    if (editor.program.onDestroy !== "reset") {
        editor.program = { ...editor.program, onDestroy: "reset" };
        await editor.converge("permit the destroy");
    }
    if (!checker.isClean) return;
    editor.trial.recordTestedCase('destroyed with onDestroy: "reset"');
    editor.program = { ...editor.program, isDeleted: true };
    checker.requireSuccess(await editor.up("destroy"));
    for (const { name, units } of sim.hosts)
        checker.require(units.installed === undefined, `destroy left k0s on ${name}`);
}
