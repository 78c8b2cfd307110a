import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeWorkerPool } from "pulumi-mke";
import { RESOURCES } from "../../world/sim";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { describeEngine } from "../e2e/scene";

const WORKERS = ["w1", "w2", "w3"];

describeEngine("a pool of workers that may miss one", (start) => {
    it("has one of them restarted or taken out at a time, and the others wait @long", async () => {
        const scene = await start(WORKERS);
        const { sim, engine } = scene;
        for (const name of WORKERS) sim.addJoinedNode(name, "worker");
        await engine.up(pool(scene, WORKERS));
        const annotations = sim.cluster.store.get(RESOURCES.nodes, "w1")?.metadata.annotations;
        assert.equal(annotations?.["pulumi-mke/pool"]?.split("/").at(-1), "pool");

        const seen = watchServices(scene);
        const assertOneAtATime = (): void => {
            const hosts = new Set(seen.map(({ host }) => host));
            assert.deepEqual([...hosts].sort(), WORKERS);
            for (const { host, turns } of seen.splice(0)) assert.deepEqual(turns, [`pulumi-mke-away-${host}`]);
        };
        assert.deepEqual((await engine.up(pool(scene, WORKERS, ["--debug"]))).changes, { same: 2, update: 3 });
        assertOneAtATime();
        await engine.up(pool(scene, []));
        assertOneAtATime();
        for (const name of WORKERS) assert.equal(sim.cluster.store.get(RESOURCES.nodes, name), undefined);
    });
});

/** Each time that a worker's k0s is started or stopped, and who has a turn to be away then. */
function watchServices({ sim }: EndToEndScene): { readonly host: string; readonly turns: readonly string[] }[] {
    const seen: { readonly host: string; readonly turns: readonly string[] }[] = [];
    sim.onEvent(({ kind, detail, host = "" }) => {
        if (kind !== "program" || detail !== "service" || !WORKERS.includes(host)) return;
        const turns = sim.cluster.store
            .list(RESOURCES.leases, "kube-system")
            .filter(({ metadata: { name }, spec }) => name.includes("-away-") && spec?.["holderIdentity"])
            .map(({ metadata }) => metadata.name);
        seen.push({ host, turns });
    });
    return seen;
}

function pool({ sim }: EndToEndScene, names: readonly string[], installFlags: readonly string[] = []): PulumiFn {
    const login = (name: string) => ({ host: sim.getHost(name).address, connection: sim.connectionArgs(name) });
    return () => {
        new MkeWorkerPool("pool", {
            hosts: Object.fromEntries(names.map((name) => [name, login(name)])),
            cluster: { controllers: [login("c1")] },
            maxUnavailable: "34%",
            drain: { concurrency: 3 },
            installFlags,
            preflight: { os: false, minDiskMiB: false },
        });
        return Promise.resolve();
    };
}
