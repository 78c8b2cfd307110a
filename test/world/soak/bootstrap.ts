import assert from "node:assert/strict";
import { messageOf } from "../../../provider/basics/errors";
import { Dice } from "./dice";
import type { LifeReport, Lives, Lot } from "./life";
import { Site } from "../engine/site";

const HOSTS = ["c1", "c2", "c3"];
const ROUNDS = 4;
/** About as many changes as the first controller takes. */
const CHANGES = 28;

/**
 * Bootstraps blank machines through kills, lost state, power cuts and a reordered host list. There must never be a second cluster, and
 * once the faults are over the original program must converge.
 */
export function bootstrapLife({ seed, without = new Set() }: Lot, lives: Lives): Promise<LifeReport> {
    return Site.use(seed, async (site) => {
        const dice = new Dice(seed, without);
        const [trace, struck, violations]: [string[], string[], string[]] = [[], [], []];
        const strikes = (fault: string, chance: number): boolean => {
            if (!dice.act(chance)) return false;
            struck.push(`bootstrap: ${fault}`);
            trace.push(fault);
            return true;
        };
        try {
            for (let round = 0; round < ROUNDS; round += 1) {
                if (strikes("state lost", 0.3)) site.stack.state.clear();
                const off = strikes("power cut", 0.25) ? site.sim.find(dice.pick(HOSTS)) : undefined;
                // Only once c1 has begun: before that, another order simply chooses another first controller.
                const hasBegun = site.sim.find("c1").units.installed !== undefined;
                const hosts = strikes("hosts reordered", hasBegun ? 0.3 : 0) ? [...HOSTS].reverse() : HOSTS;
                const killAt = strikes("killed", 0.85) ? Math.ceil(dice.next() * CHANGES) : Infinity;
                trace.push(`up of ${hosts.join(" ")}; off: ${off?.name ?? "none"}; killed at change ${killAt}`);
                off?.powerOff();
                await site.killedUp(hosts, (_, count) => count === killAt);
                off?.powerOn();
                if (dice.act(0.5)) await site.wait();
                assert.ok(site.founded <= 1, "a second cluster was created");
            }
            await site.wait();
            await site.up(HOSTS);
            site.assertCluster(HOSTS);
        } catch (error) {
            violations.push(messageOf(error));
        }
        lives.operations += site.operations;
        return { violations, trace, struck, held: [], acts: dice.acts };
    });
}
