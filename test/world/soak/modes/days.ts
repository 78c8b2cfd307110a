/** `--mode days`: a common change on a slightly imperfect cluster. One `up` must finish it, or its preview must refuse it. */
import { strandedWorkers } from "../../engine/convergence";
import { leftovers } from "../../engine/leftovers";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";
import { invariantViolations } from "../../sim/invariants";
import { Day, withoutComponents } from "../days/day";
import { drawManualChange, makeManualChange, withDeclaredValues, withLabel } from "../days/drift";
import { type Cell, cellAfterKill, cellOf, variationOf } from "../days/grid";
import { type Mode, runTrial, SCANNED_OUTPUT, type Trial } from "../driver";
import { claimDeletions } from "../invariants/claim-deletions";
import { clusterInvariants } from "../invariants/cluster";
import { errorViolations } from "../invariants/errors";
import { Membership } from "../invariants/membership";
import { leakedLocks } from "../invariants/outcomes";
import type { Reaction } from "../invariants/recovery";
import { volumeContents } from "../invariants/volume-contents";

const RECOVERY_SECONDS = 90;

export const daysMode: Mode = async (options) => {
    const cell = cellOf(options.seed, options.only);
    const report = await runTrial(options, (trial) => scenario(trial, cell), { flapNewNodes: true });
    const violations = report.violations.map((violation) => `${cell.title}: ${violation}`);
    const verdict = violations.length === 0 ? "a cell ends as expected" : `UNEXPECTED: ${cell.title}`;
    return { ...report, violations, testedCases: [...report.testedCases, verdict] };
};

async function scenario(trial: Trial, cell: Cell): Promise<void> {
    const { sim, checker, random, options } = trial;
    const { condition, change } = cell;
    const manual = drawManualChange(options);
    const day = new Day(trial, variationOf(options.seed, random), change.removal ?? "reboot", manual);
    const { scene, intent, losses, agreement, variation } = day;
    trial.note(`${cell.title} ${JSON.stringify(variation)}`);
    await scene.up(inFormOf(cell, day.start), SCANNED_OUTPUT);
    // An adoption applies no settings.
    if (manual?.row.inputs) await scene.up(inFormOf(cell, withDeclaredValues(day.start, manual)), SCANNED_OUTPUT);
    condition.arrange?.(day);
    if (manual) trial.recordTestedCase(manual.row.change, ` ${JSON.stringify({ ...manual, row: undefined })}`);
    const undo = manual && (await makeManualChange(manual, scene));
    await trial.wait(variation.ageSeconds);

    intent.program = programOf(day, cell, change.edit(day));
    losses.takeBaseline();
    checker.add(
        agreement,
        ...clusterInvariants(checker),
        losses,
        new Membership(sim, trial.stack, checker),
        claimDeletions(scene, intent, trial),
        volumeContents(scene, losses, trial),
    );
    const budgeted = day.apps.all.filter((app) => app.options.budget !== undefined && app.serving > 0);
    for (const app of budgeted) app.minServing = Infinity;
    const strandsWorker = day.start.balancer === "none" && cell.isRefusedWithoutBalancer;
    const expected = strandsWorker ? { ...cell, mayPass: false, mayBeRefused: true } : cell;
    if (undo) await clearTheWay(trial, day, undo);
    // A change that may be refused may also be refused after a kill.
    await runChange(trial, day, expected, expected.mayBeRefused ? undefined : variation.afterKill);

    for (const { title, minServing } of budgeted) checker.require(minServing > 0, `all pods of ${title} were down`);
    checker.require(!scene.usable.includes(condition.cordoned ?? ""), "an administrator's cordon was lifted");
    checker.report(...(checker.faults.kills === 0 ? leakedLocks(sim) : []), ...invariantViolations(sim.world));
}

/** A preview may refuse any change because of drift. The cell's expectation then holds once the drift is repaired. */
async function clearTheWay(trial: Trial, { scene, intent, manualChange }: Day, undo: () => unknown): Promise<void> {
    const refresh = async (): Promise<void> => {
        const run = () => scene.refresh(SCANNED_OUTPUT).then(() => scene.outcomes);
        trial.checker.requireSuccess(await trial.runCommand("refresh", run));
    };
    if (manualChange?.isRefreshed === true) await refresh();
    const refusal = await scene.preview(intent.program, SCANNED_OUTPUT);
    if (refusal === "") return;
    trial.recordTestedCase("a preview refuses after a manual change", `\n${refusal}`);
    trial.checker.report(...scene.outcomes.flatMap(({ error }) => (error ? errorViolations(error.message) : [])));
    await undo();
    await trial.wait(RECOVERY_SECONDS);
    await refresh();
}

function programOf({ start, manualChange: manual }: Day, cell: Cell, changes: Partial<SceneProgram>): SceneProgram {
    const program = { ...start, ...changes };
    return inFormOf(cell, manual ? withLabel(withDeclaredValues(program, manual), manual) : program);
}

function inFormOf({ condition }: Cell, program: SceneProgram): SceneProgram {
    return condition.hasNoComponents ? withoutComponents(program) : program;
}

/** Runs `pulumi up --yes`, which stops if its refresh or its preview fails. */
async function runChange(trial: Trial, day: Day, cell: Cell, afterKill?: Reaction): Promise<void> {
    const { checker, random } = trial;
    const { scene, intent, agreement, losses } = day;
    const succeeds = async (title: string, command: () => Promise<unknown>): Promise<boolean> => {
        const outcomes = await trial.runCommand(title, () => command().then(() => scene.outcomes));
        return outcomes.every(({ error }) => error === undefined);
    };
    const isRefreshed = !cell.change.refreshes || (await succeeds("refresh", () => scene.refresh(SCANNED_OUTPUT)));
    if (!isRefreshed || (await agreement.preview(intent.program)) !== "") {
        checker.require(cell.mayBeRefused, "the change was refused needlessly");
        checker.report(...scene.outcomes.flatMap(({ error }) => (error ? errorViolations(error.message) : [])));
        return;
    }
    const up = (): Promise<boolean> => succeeds("up", () => scene.tryUp(intent.program, SCANNED_OUTPUT));
    if (afterKill === undefined) await up();
    else if (await trial.killDuring(day.variation.killWithinSteps, up)) {
        const next = cellAfterKill(cell, afterKill, random);
        if (next !== cell) {
            trial.recordTestedCase("another program after a kill", `: ${next.title}`);
            intent.program = programOf(day, next, next.change.edit(day));
            // The hosts that the killed run had joined replace nothing.
            intent.kind = "shrink";
            losses.takeBaseline({ isRevert: true });
        }
        return runChange(trial, day, next);
    }
    const hasPassed = scene.outcomes.every(({ error }) => error === undefined);
    trial.note(scene.warnings);
    checker.require(cell.mayPass, "the preview must refuse the change");
    checker.require(hasPassed, "the update failed");
    if (!hasPassed) return;
    const unfinished = unfinishedHosts(day, cell);
    checker.require(unfinished.length === 0, `up succeeded, but is not done on ${unfinished.join(", ")}`);
    const { absent = "", cordoned = "" } = cell.condition;
    const reachable = hostsOf(intent.program).filter((name) => name !== absent);
    checker.report(...strandedWorkers(trial.sim, hostsOf(intent.program)));
    if (day.variation.afterKill !== undefined && !cell.mayBeRefused)
        checker.report(
            ...leftovers(trial.sim, reachable).filter((leftover) => leftover !== `Node ${cordoned} is cordoned`),
        );
    await trial.settle(0);
}

function unfinishedHosts({ scene, sim, intent }: Day, { condition, change }: Cell): string[] {
    const declared = hostsOf(intent.program);
    const isDone = (name: string): boolean =>
        scene.node(name) !== undefined && change.isApplied?.(sim.getHost(name)) !== false;
    return [
        ...declared.filter((name) => name !== condition.absent && !isDone(name)),
        ...sim.hosts
            .map(({ name }) => name)
            .filter((name) => /^[cw]\d$/.test(name) && !declared.includes(name) && scene.node(name)),
    ];
}
