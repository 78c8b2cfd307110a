// @sampled
import assert from "node:assert/strict";
import { serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { withSpec } from "../../world/engine/settings";
import { Manifests } from "../../world/sim/k0s/manifests";
import { helmChart, patchCoreDns, withCharts } from "../../world/support/k0s-config";
import { describeScenes } from "../../world/engine/describe-scenes";

const ONE = { cp: "c1", role: "controller", pools: { pool: "w1" } } as const;
const PORT = { konnectivity: { agentPort: 8142 } };
const BALANCED = { network: { nodeLocalLoadBalancing: { enabled: true } } };

describeScenes("the verdict on changed k0s settings", __filename, [
    {
        title: "a chart's upgrade may take as long as its own timeout, but no longer",
        start: ONE,
        async play(scene) {
            const { helm } = new Manifests(scene.sim.cluster);
            const upgrade = (version: string, timeout: string, seconds: number): Promise<string> => {
                helm.isWaiting = true;
                scene.sim.world.clock.after(seconds, () => (helm.isWaiting = false));
                const chart = { ...helmChart("db", version), timeout };
                return scene.tryUp(withSpec(withCharts(chart), { timeouts: { ready: 60 } }));
            };
            assert.equal(await upgrade("1.0.0", "1h0m0s", 300), "");
            assert.match(await upgrade("2.0.0", "1m30s", 300), /Chart\/db has not rolled out/);
        },
    },
    {
        title: "a check that comes and goes before the edit causes no rollback",
        start: ONE,
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            const flap = (): void => {
                manifests.isDnsWorking = !manifests.isDnsWorking;
                scene.sim.world.clock.after(5, flap);
            };
            flap();
            await scene.up(withSpec(withCharts(helmChart("db"))));
            assert.match(scene.warnings, /not checked after the change.*\n.*DNS/);
        },
    },
    {
        title: "a check that has recovered for good just before the edit still causes a rollback",
        start: ONE,
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            manifests.isDnsWorking = false;
            scene.sim.world.clock.after(5, () => (manifests.isDnsWorking = true));
            assert.match(await scene.tryUp(withSpec(patchCoreDns("Deployment", "broken"))), /works again/);
        },
    },
    ...[
        {
            name: "a feature gate under dynamic configuration",
            edit: { featureGates: [{ name: "Gate", enabled: true }] },
            installFlags: ["--enable-dynamic-config"],
        },
        { name: "the images' repository", edit: { images: { repository: "registry.example.com" } } },
        { name: "konnectivity's port behind node-local balancers", edit: PORT, base: BALANCED },
        { name: "konnectivity's port without node-local balancers", edit: PORT, expected: "c1" },
    ].map(({ name, edit, base = {}, installFlags = [], expected = "c1 w1" }) => ({
        title: `${name} restarts ${expected}`,
        start: { ...ONE, balancer: "none" as const },
        async play(scene: Scene) {
            new Manifests(scene.sim.cluster);
            await scene.up(withSpec(base, { installFlags }));
            const since = scene.sim.events.length;
            await scene.up(withSpec({ ...base, ...edit }, { installFlags }));
            const starts = scene.sim.events.slice(since).filter((event) => serviceActionOf(event).endsWith("start"));
            assert.equal(starts.map(({ host }) => host).join(" "), expected);
        },
    })),
]);
