/**
 * `--mode rollouts`: nodes suffer lasting damage when a rollout interrupts them, and the user retries without repairing it.
 * No run may succeed or damage a second node, and one `up` must finish after the repair.
 */
import { Fleet } from "../../engine/fleet";
import {
    addSystemPods,
    assertRolledOut,
    type Damage,
    DAMAGES,
    DISRUPTIONS,
    harmOnInterruption,
    type Inputs,
} from "../../engine/harm";
import { atNth, isHostChange } from "../../engine/events";
import { numbered } from "../cluster";
import { type Mode, runTrial } from "../driver";
import { recoveryViolations, RETRY_SECONDS } from "../invariants/recovery";

const RUNS = 4;

export const rolloutsMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const controllers = numbered("c", random.pick([1, 3]));
        const workers = numbered("w", random.pick([2, 3]));
        // A refresh clears Pulumi's mark of a failed update. Odd seeds must recover without one.
        const mayRefresh = options.seed % 2 === 0;
        const start = { controllers, workers, all: { timeouts: { ready: 60 } } };
        const fleet = await Fleet.adopt(sim, stack, { start }, options.seed);
        addSystemPods(sim);
        const changes = Array.from({ length: 2 }, () => random.pick(Object.entries(DISRUPTIONS)));
        const program: { all: Inputs } = { all: {} };
        for (const [, inputsFor] of changes) program.all = { ...program.all, ...inputsFor(sim) };
        const [title, damage] = random.pick(Object.entries<Damage>(DAMAGES));
        // A lone controller is never damaged. Of three controllers, the first, all or none are spared.
        const sparedCount = controllers.length === 1 ? 1 : random.pick([0, 1, 3]);
        const fragile = [...controllers.slice(sparedCount), ...workers];
        const changeTitles = changes.map(([name]) => name).join(" and ");
        trial.recordTestedCase(`rollout: ${title}`, ` on ${fragile.join(" ")} after ${changeTitles}`);

        const killAtChange = random.chance(0.5) ? 1 + random.below(20) : Infinity;
        const kill = atNth(killAtChange, isHostChange, () => trial.kill());
        const harmed = harmOnInterruption(sim, fragile, damage, kill);
        for (let run = 1; run <= RUNS && checker.isClean; run += 1) {
            const { kills } = checker.faults;
            const outcomes = await trial.runCommand(`run ${run}`, () => fleet.run(program));
            if (checker.faults.kills > kills) await trial.wait(RETRY_SECONDS);
            else if (!outcomes.some(({ error }) => error)) checker.report(`run ${run} succeeded despite the damage`);
            checker.require(harmed.length <= 1, `run ${run} harmed ${harmed.join(" and ")}`);
            if (random.chance(0.3) && mayRefresh) await stack.refresh();
        }
        if (!checker.isClean) return;
        // Removing the listener stops further damage and kills, and the one damaged host is then repaired.
        sim.onEvent(undefined);
        damage.set(sim.getHost(harmed.join()), false, sim);
        await fleet.wait();
        // A node may have completed its upgrade, which cannot be reverted.
        const isReverted = program.all.k0s === undefined && trial.drawTestCase(0.5, "a revert");
        const finalProgram = isReverted ? {} : program;
        await fleet.up(finalProgram);
        checker.report(...recoveryViolations(trial.sim, [...controllers, ...workers]));
        await assertRolledOut(fleet, finalProgram);
    });
