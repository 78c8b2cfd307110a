/**
 * `--mode bootstrap`: a cluster is created during kills, lost state, power cuts and a reordered host list. There must never be
 * a second cluster, and the original program must converge once the faults end.
 */
import { BootstrapFixture } from "../../engine/bootstrap-fixture";
import { isChange } from "../../engine/events";
import { type Mode, runTrial } from "../driver";
import { cutPower } from "../faults/temporary";
import { recoveryViolations } from "../invariants/recovery";

const HOSTS = ["c1", "c2", "c3"];
const ROUNDS = 4;
/** Creating the first controller takes about this many changes to hosts, Kubernetes objects and etcd. */
const BOOTSTRAP_CHANGE_COUNT = 28;

export const bootstrapMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const fixture = new BootstrapFixture(sim, stack);
        checker.add({
            afterCommand: () => checker.require(fixture.clustersCreated <= 1, "a second cluster was created"),
        });
        for (let round = 0; round < ROUNDS && checker.isClean; round += 1) {
            if (trial.drawTestCase(0.3, "bootstrap: state lost")) stack.state.clear();
            const victim = trial.drawTestCase(0.25, "bootstrap: power cut") ? random.pick(HOSTS) : undefined;
            // Until k0s is installed on c1, another order would only select another first controller.
            const hasBegun = sim.getHost("c1").units.installed !== undefined;
            const isReordered = trial.drawTestCase(hasBegun ? 0.3 : 0, "bootstrap: hosts reordered");
            const hosts = isReordered ? HOSTS.toReversed() : HOSTS;
            const isKilled = trial.drawTestCase(0.85, "bootstrap: killed");
            const killAtChange = isKilled ? 1 + random.below(BOOTSTRAP_CHANGE_COUNT) : Infinity;
            const restorePower = victim === undefined ? undefined : cutPower(sim.getHost(victim));
            const cancelKill = trial.atNthEvent(killAtChange, isChange, () => trial.kill());
            await trial.runCommand(`up of ${hosts.join(" ")}; off: ${victim ?? "none"}`, () => fixture.run(hosts));
            cancelKill();
            restorePower?.();
            if (random.step(0.5)) await fixture.wait();
        }
        await fixture.wait();
        checker.requireSuccess(await trial.runCommand("up", () => fixture.run(HOSTS)));
        fixture.assertCluster(HOSTS);
        checker.report(...recoveryViolations(sim, HOSTS));
    });
