/**
 * `--mode bootstrap`: a cluster is created during kills, lost state, power cuts and a reordered host list. There must never be
 * a second cluster, and the original program must converge once the faults end.
 */
import { isChange } from "../../engine/events";
import { BootstrapFixture } from "../../engine/bootstrap-fixture";
import { type Mode, runTrial } from "../driver";
import { cutPower } from "../faults/temporary";

const HOSTS = ["c1", "c2", "c3"];
const ROUNDS = 4;
/** Creating the first controller takes about this many changes to hosts, Kubernetes objects and etcd. */
const CHANGES = 28;

export const bootstrapMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const fixture = new BootstrapFixture(sim, stack);
        checker.add({
            afterCommand: () => checker.require(fixture.clustersCreated <= 1, "a second cluster was created"),
        });
        for (let round = 0; round < ROUNDS && checker.isClean; round += 1) {
            if (trial.maybe(0.3, "bootstrap: state lost")) stack.state.clear();
            const off = trial.maybe(0.25, "bootstrap: power cut") ? sim.getHost(random.pick(HOSTS)) : undefined;
            // Until c1 has begun, another order would only choose another first controller.
            const hasBegun = sim.getHost("c1").units.installed !== undefined;
            const hosts = trial.maybe(hasBegun ? 0.3 : 0, "bootstrap: hosts reordered") ? HOSTS.toReversed() : HOSTS;
            const killAt = trial.maybe(0.85, "bootstrap: killed") ? 1 + random.below(CHANGES) : Infinity;
            const restorePower = off && cutPower(off);
            const cancelKill = trial.at(killAt, isChange, () => trial.kill());
            await trial.command(`up of ${hosts.join(" ")}; off: ${off?.name ?? "none"}`, () => fixture.run(hosts));
            cancelKill();
            restorePower?.();
            if (random.step(0.5)) await fixture.wait();
        }
        await fixture.wait();
        checker.requireSuccess(await trial.command("up", () => fixture.run(HOSTS)));
        fixture.assertCluster(HOSTS);
    });
