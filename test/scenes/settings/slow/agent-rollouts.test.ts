import assert from "node:assert/strict";
import { describeScenes } from "../../../world/engine/describe-scenes";
import type { Scene } from "../../../world/engine/scene";
import { holdersOf, K0S_YAML, withSpec } from "../../../world/engine/settings";
import { KonnectivityAgents } from "../../../world/sim/k0s/konnectivity";
import { Manifests } from "../../../world/sim/k0s/manifests";
import { readConfig } from "../../../world/sim/k0s/node-config";
import { isRestart, NEXT_PATCH, upgradeTo } from "../../../world/support/upgrade";

const CONTROLLERS = ["c1", "c2", "c3"];
const START = {
    cp: CONTROLLERS.join(" "),
    role: "controller",
    pools: { pool: "w1 w2 w3 w4" },
    all: { timeouts: { ready: 120, api: 120 } },
} as const;
const SCHEDULER = { scheduler: { extraArgs: { v: "edited" } } };
const EDIT = withSpec(SCHEDULER);
const RESTART = { plane: { restartTriggers: ["1"] } };

/** The controllers restart so slowly that k0s counts fewer of them, and replaces some agents twice. */
async function addAgents(scene: Scene): Promise<KonnectivityAgents> {
    new Manifests(scene.sim.cluster);
    const agents = new KonnectivityAgents(scene.sim.cluster);
    for (const name of CONTROLLERS) scene.sim.getHost(name).apiStartDelay = 100;
    await scene.wait(300);
    return agents;
}

/** Returns a growing list: whether the agents had rolled out when each of these controllers first restarted. */
function watchTurns(scene: Scene, agents: KonnectivityAgents, names: readonly string[]): boolean[] {
    const results: boolean[] = [];
    for (const name of names)
        scene.once(
            (event) => isRestart(event) && event.host === name,
            () => results.push(agents.hasRolledOut),
        );
    return results;
}

describeScenes("the rollouts of konnectivity's agents that a controller's restart causes", __filename, [
    {
        title: "an unrelated edit ends before the rollout does, and a refresh warns of it at no time",
        start: START,
        async play(scene) {
            const agents = await addAgents(scene);
            await scene.up(EDIT);
            assert.deepEqual([holdersOf(scene, "edited"), agents.hasRolledOut], [CONTROLLERS, false]);
            while (!agents.hasRolledOut) {
                assert.equal(await scene.refresh(), "");
                assert.doesNotMatch(scene.warnings, /konnectivity/);
                await scene.wait(15);
            }
        },
    },
    ...Object.entries({
        konnectivity: () => withSpec({ konnectivity: { adminPort: 8143 } }),
        images: () => withSpec({ images: { default_pull_policy: "Never" } }),
        networking: () => withSpec({ network: { kubeProxy: { metricsBindAddress: "0.0.0.0:10259" } } }),
        "the version too": ({ sim }: Scene) => withSpec(SCHEDULER, upgradeTo(sim, NEXT_PATCH)),
    }).map(([subject, edit]) => ({
        title: `an edit of ${subject} waits for every agent`,
        start: START,
        async play(scene: Scene) {
            const agents = await addAgents(scene);
            const atTurns = watchTurns(scene, agents, CONTROLLERS);
            await scene.up(edit(scene));
            assert.deepEqual([...atTurns, agents.hasRolledOut], [true, true, true, true]);
        },
    })),
    {
        title: "an edit after which no new agent gets Ready is rolled back, although the old agents are up to date",
        start: START,
        async play(scene) {
            const agents = await addAgents(scene);
            agents.canConnect = () => holdersOf(scene, "edited").length === 0;
            const error = await scene.tryUp(EDIT);
            assert.match(error, /konnectivity-agent has not rolled out: of 4 pods, 4 are up to date and 3 available/);
            assert.match(error, /restored on c1, and the cluster works again/);
            assert.deepEqual(holdersOf(scene, "edited"), []);
        },
    },
    {
        title: "the rollout that one controller has left behind does not excuse the agents that the next one breaks",
        start: START,
        async play(scene) {
            const agents = await addAgents(scene);
            agents.canConnect = () => holdersOf(scene, "edited").length < 2;
            assert.match(await scene.tryUp(EDIT), /konnectivity-agent has not rolled out.*restored on c2, c1/s);
            assert.deepEqual(holdersOf(scene, "edited"), []);
        },
    },
    {
        title: "an agent that never connected causes a refresh's warning, and no rollback while it is being replaced",
        start: START,
        async play(scene) {
            const agents = await addAgents(scene);
            agents.canConnect = (nodeName) => nodeName !== "w1";
            await scene.up(RESTART);
            await scene.up({ plane: { ...RESTART.plane, ...EDIT.plane } });
            assert.deepEqual(holdersOf(scene, "edited"), CONTROLLERS);
            await scene.wait(180);
            assert.equal(await scene.refresh(), "");
            assert.match(scene.warnings, /konnectivity-agent has not rolled out/);
        },
    },
    {
        title: "the retry of a killed edit of konnectivity still waits for every agent",
        start: START,
        async play(scene) {
            const agents = await addAgents(scene);
            const edit = withSpec({ konnectivity: { adminPort: 8143 } });
            scene.once(isRestart, scene.kill);
            await scene.tryUp(edit);
            await scene.wait(105);
            const atTurns = watchTurns(scene, agents, ["c2"]);
            await scene.up(edit);
            assert.deepEqual(atTurns, [true]);
        },
    },
    {
        title: "a worker's edit fails if it breaks the agent that was just being replaced",
        start: { ...START, plain: true },
        async play(scene) {
            const agents = await addAgents(scene);
            await scene.up(EDIT);
            const name = agents.unavailableOn ?? assert.fail("no agent is being replaced");
            scene.once(isRestart, () => {
                agents.canConnect = (nodeName) => nodeName !== name;
                agents.disconnect(name);
            });
            const per = { [name]: { environment: { HTTPS_PROXY: "http://proxy.invalid" } } };
            assert.match(await scene.tryUp({ ...EDIT, per }), /konnectivity-agent/);
        },
    },
    {
        title: "an unrelated edit waits for every agent if its restart loads a manual edit of k0s.yaml",
        start: { ...START, pools: { pool: "w1 w2 w3 w4 w5 w6" } },
        async play(scene) {
            const agents = await addAgents(scene);
            for (const host of CONTROLLERS.map((name) => scene.sim.getHost(name))) {
                const config = readConfig(host, K0S_YAML);
                const spec = { ...config.spec, images: { default_pull_policy: "Never" } };
                host.files.write(K0S_YAML, JSON.stringify({ ...config, spec }), 0o600);
            }
            const leadsWithEdit = () =>
                JSON.stringify(scene.sim.cluster.leader.holder?.config.raw ?? {}).includes("Never");
            agents.canConnect = (name) => name !== "w6" || !leadsWithEdit();
            assert.match(await scene.tryUp(EDIT), /konnectivity-agent/);
        },
    },
]);
