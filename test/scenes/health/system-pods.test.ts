import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../../world/sim";
import { addDaemonSet, syncSystemPods } from "../../world/sim/k0s/system-pods";
import { checkedInputs, checkAndCreate, nodeInputsFor } from "../../world/sim/node-inputs";
import { newRun, worker } from "../../world/support/provider";

describe("a worker and the pods that k0s runs on it", () => {
    const BALANCED = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
    const QUICK = { timeouts: { ready: 2 } };
    const NEW_FLAG = { ...QUICK, installFlags: ["--debug"] };
    let sim: Simulation;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 60, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1", BALANCED);
        addDaemonSet(sim.cluster, "kube-proxy");
    });

    afterEach(async () => {
        await sim.close();
    });

    const join = (more: RawObject = QUICK): Promise<{ id: string; outs: RawObject }> =>
        checkAndCreate(worker, nodeInputsFor(sim, "w1", more));
    const change = async ({ id, outs }: { id: string; outs: RawObject }): Promise<unknown> => {
        newRun();
        return worker.update(id, outs, await checkedInputs(worker, nodeInputsFor(sim, "w1", NEW_FLAG)));
    };

    it("fails a join whose Node is Ready while kube-proxy has no image", async () => {
        sim.getHost("w1").missingImages.add("kube-proxy");
        await assert.rejects(
            join(),
            /pod kube-proxy-w1 is not Ready;?\s+pod kube-proxy-w1: ErrImageNeverPull[^]*image bundle/,
        );
    });

    it("rolls back a settings change after which kube-proxy fails", async () => {
        const joined = await join();
        sim.getHost("w1").missingImages.add("kube-proxy");
        await assert.rejects(change(joined), /ErrImageNeverPull[^]*Its old settings were restored/);
    });

    it("completes a settings change if kube-proxy was failing before", async () => {
        const joined = await join();
        sim.getHost("w1").missingImages.add("kube-proxy");
        syncSystemPods(sim.cluster, sim.getHost("w1"), "w1");
        await change(joined);
        assert.match(sim.getHost("w1").files.text("/etc/systemd/system/k0sworker.service") ?? "", /--debug/);
    });

    it("fails a join within a minute if the balancer has no image, without advice about the CNI @long", async () => {
        sim.getHost("w1").missingImages.add("nllb");
        const started = performance.now();
        await assert.rejects(join({}), ({ message }: Error) => {
            assert.match(message, /w1 is not registered;?\s+pod nllb-w1: ErrImageNeverPull: .*k0sproject\/nllb:v1/);
            assert.doesNotMatch(message, /CNI|timeouts/);
            return true;
        });
        assert.ok(performance.now() - started < 60_000);
    }).timeout(90_000);
});
