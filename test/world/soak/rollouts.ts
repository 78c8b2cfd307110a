/** Random disruptions of a cluster whose nodes may suffer lasting damage, with kills, refreshes and blind retries. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Fleet } from "../../scenes/rollout/fleet";
import {
    addSystemPods,
    assertRolledOut,
    type Damage,
    DAMAGES,
    DISRUPTIONS,
    harmOnInterruption,
    type Inputs,
} from "../../scenes/rollout/harm";
import { LOOKING } from "../support/looking";
import { Dice } from "./dice";
import type { LifeReport, Lives, Lot } from "./life";

/** Milliseconds in which a killed run's longest lock expires. */
const SETTLE = 960_000;
const [CONTROLLERS, WORKERS] = [
    ["c1", "c2", "c3"],
    ["w1", "w2", "w3"],
];

export async function rolloutLife({ seed }: Lot, lives: Lives): Promise<LifeReport> {
    const report = { violations: [] as string[], trace: [] as string[], struck: [] as string[], held: [], acts: 0 };
    const dice = new Dice(seed, new Set());
    const start = {
        controllers: CONTROLLERS.slice(0, dice.pick([1, 3])),
        workers: WORKERS.slice(0, dice.pick([2, 3])),
        all: { timeouts: { ready: 60 } },
    };

    async function play(fleet: Fleet): Promise<void> {
        const { sim, stack } = fleet;
        addSystemPods(sim);
        const changes = [1, 2].map(() => dice.pick(Object.entries(DISRUPTIONS)));
        const program = { all: changes.reduce<Inputs>((inputs, [, change]) => ({ ...inputs, ...change(sim) }), {}) };
        const [what, damage] = dice.pick(Object.entries<Damage>(DAMAGES));
        const fragile = [
            ...start.controllers.slice(start.controllers.length === 1 ? 1 : dice.pick([0, 1, 3])),
            ...start.workers,
        ];
        report.trace.push(`${changes.map(([title]) => title).join(" and ")}; on ${fragile.join(" ")}, ${what}`);
        report.struck.push(`rollout: ${what}`);

        let stepsUntilKill = dice.chance(0.5) ? 1 + Math.floor(dice.next() * 20) : Infinity;
        const harmed = harmOnInterruption(sim, fragile, damage, ({ kind, what: script, host = "" }) => {
            if (kind !== "program" || LOOKING.has(script) || (stepsUntilKill -= 1) !== 0) return;
            report.trace.push(`killed at ${script} on ${host}`);
            stack.suspend();
            stack.kill();
        });
        for (let run = 1; run <= 4; run += 1) {
            const mayBeKilled = stepsUntilKill > 0;
            const outcomes = await fleet.run(program);
            lives.operations += outcomes.length;
            report.trace.push(...outcomes.map(({ node, error }) => `run ${run}, ${node}: ${error?.message ?? "done"}`));
            if (mayBeKilled && stepsUntilKill <= 0) await sleep(SETTLE);
            else
                assert.ok(
                    outcomes.some(({ error }) => error),
                    `run ${run} succeeded`,
                );
            assert.ok(harmed.length <= 1, `run ${run} harmed ${harmed.join(" and ")}`);
            if (dice.chance(0.3)) await stack.refresh();
        }
        sim.onEvent(undefined);
        damage.set(sim.find(harmed.join()), false, sim);
        await fleet.wait();
        await fleet.up(program);
        await assertRolledOut(fleet, program);
    }

    await Fleet.use(seed, { title: "", start, play }).catch((error: unknown) => report.violations.push(String(error)));
    return report;
}
