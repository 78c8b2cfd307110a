import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { InitFailure } from "../../provider/state/outputs";
import { type Simulation, startSimulation } from "../world/sim";
import { addDaemonSet, syncSystemPods } from "../world/sim/k0s/system-pods";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../world/sim/node-inputs";
import { controller, newRun } from "../world/support/provider";

describe("controllers that join in the same run", () => {
    const NEW = ["c2", "c3", "c4"];
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        for (const index of [1, 2, 3, 4]) sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
        sim.bootstrapController("c1");
        addDaemonSet(sim.cluster, "kube-proxy");
        for (const name of NEW) sim.getHost(name).missingImages.add("kube-proxy");
    });

    afterEach(async () => {
        await sim.close();
    });

    const inputs = (name: string, ready: number): RawObject => nodeInputsFor(sim, name, { timeouts: { ready } });
    const voters = (): number => sim.cluster.etcd.members.filter(({ name, learner }) => name !== "" && !learner).length;
    const supplyImages = (names: readonly string[]): void => {
        for (const name of names) {
            sim.getHost(name).missingImages.clear();
            syncSystemPods(sim.cluster, sim.getHost(name), name);
        }
    };

    it("starts the next join while the previous controller waits for its Node", async () => {
        const names = ["c2", "c3"];
        const joins = Promise.all(names.map((name) => checkAndCreate(controller, inputs(name, 120))));
        while (voters() < 3) await Promise.race([sleep(20), joins]);
        supplyImages(names);
        const stored = (await joins).map(({ outs }) => [outs["status"], outs["origin"], outs["installedBinary"]]);
        assert.deepEqual(stored, [
            ["ready", "joined", true],
            ["ready", "joined", true],
        ]);
    });

    it("starts no further join once a Node has failed, and resumes the unfinished joins in the next run", async () => {
        const failures = await Promise.all(
            NEW.map((name) =>
                checkAndCreate(controller, inputs(name, 4)).then(
                    () => assert.fail(`${name} has joined`),
                    (error: unknown) => error,
                ),
            ),
        );
        const unfinished = failures.filter((error) => error instanceof InitFailure);
        assert.equal(voters(), 3);
        assert.equal(unfinished.length, 2);
        assert.match(
            String(failures.find((error) => !(error instanceof InitFailure))),
            /the rollout stopped, because c\d has not/,
        );

        for (const { id, properties } of unfinished) {
            const name = String(properties["nodeName"]);
            assert.equal(properties["status"], "joining");
            supplyImages([name]);
            newRun();
            const { outs } = await controller.update(
                id,
                properties,
                await checkedInputs(controller, inputs(name, 120)),
            );
            assert.equal(outs["status"], "ready");
        }
    });
});
