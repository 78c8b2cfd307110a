/** Replaces the machines of a cluster whose applications are not all healthy. Each edit gets one preview and one `up`. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, eventually } from "./checks";
import {
    addMachine,
    type DefaultCluster,
    defaultProgram,
    type Release,
    releaseOf,
    timed,
    WITHOUT_PODS,
} from "./default-cluster";
import { describeOnDefaultCluster } from "./default-suite";
import { kubectl } from "./inspect";
import { k0sUnderTest } from "./lab";
import { c1, c2, c3, c4, c5, c6, destroyMachine, type Machine, readLabFile, w1, w2 } from "./machines";
import { apply, readyPodsOf } from "./pods";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, c6] as const;

describeOnDefaultCluster("an ordinary day", OLD, (lab) => {
    let release: Release;

    async function deploy(step: string, controllers: DefaultCluster["controllers"], worker: Machine): Promise<void> {
        const hosts = controllers.map(({ address }) => address);
        const controlPlane = { ...WITHOUT_PODS, hosts } as const;
        const program = defaultProgram({ controllers, workers: [worker], release, controlPlane });
        await lab().engine.preview(program);
        await timed(step, () => lab().engine.up(program));
    }

    it("starts the applications", async () => {
        release = await releaseOf(k0sUnderTest());
        await deploy("the bootstrap", OLD, w1);
        await apply(c1, await readLabFile("ordinary-day.yaml"));
        await kubectl(c1, "rollout status deployment/held --timeout=120s");
        await kubectl(c1, "delete pod -l app=held --wait=false");
    });

    it("replaces all addresses of the control plane's list", async () => {
        for (const machine of NEW) await addMachine(machine);
        await deploy("the replacement of the controllers", NEW, w1);
        await assertCluster({ controllers: NEW, withoutKubelet: NEW, workers: [w1], blank: OLD });
        for (const machine of OLD) await destroyMachine(machine);
    });

    it("replaces the worker under a crash loop, a stuck finalizer and a pod that takes six minutes to start", async () => {
        await addMachine(w2);
        await eventually(400, async () => assert.equal((await readyPodsOf(c4, "slow")).length, 1));
        await deploy("the replacement of the worker", NEW, w2);
        const pods = await kubectl(c4, "get pods --field-selector spec.nodeName=w2");
        for (const app of ["slow", "held"]) assert.match(pods, new RegExp(`^${app}-\\S+ +1/1 +Running`, "m"));
        assert.match(pods, /^crashing-/m);
        await assertCluster({ controllers: NEW, withoutKubelet: NEW, workers: [w2], blank: [w1] });
    });
});
