/** A removal has stopped, because a DaemonSet fails on the nodes that stay. The next commit gives them what they lack. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../../world/engine/describe-scenes";
import type { Scene, SceneStart } from "../../../world/engine/scene";
import { namesIn, type SceneProgram, type SharedInputs } from "../../../world/engine/scene-program";

interface Fix {
    readonly inputs: SharedInputs;
    readonly isApplied: (scene: Scene, name: string) => boolean;
}

function hasFlag(flag: string): Fix["isApplied"] {
    return ({ sim }, name) => sim.getHost(name).units.installed?.args.join(" ").includes(flag) === true;
}

function hasFile(path: string): Fix["isApplied"] {
    return ({ sim }, name) => Boolean(sim.getHost(name).files.text(path));
}

const FIXES = {
    environment: { inputs: { environment: { REGION: "north" } }, isApplied: hasFile("/etc/pulumi-mke/k0s.env") },
    kubeletRootDir: { inputs: { kubeletRootDir: "/var/lib/kubelet" }, isApplied: hasFlag("/var/lib/kubelet") },
    installFlags: { inputs: { installFlags: ["--enable-cloud-provider"] }, isApplied: hasFlag("cloud-provider") },
    files: { inputs: { files: { "/etc/agent.conf": { content: "on" } } }, isApplied: hasFile("/etc/agent.conf") },
    labels: {
        inputs: { labels: { agent: "on" }, taints: ["agent=on:PreferNoSchedule"] },
        isApplied: (scene, name) => scene.node(name)?.metadata.labels?.["agent"] === "on",
    },
} satisfies Record<string, Fix>;

/** A missing image stands for any failure of the DaemonSet's pod. */
function failAgentUntilFixed(scene: Scene, names: readonly string[], fix: Fix): void {
    for (const name of names)
        scene.sim.getHost(name).missingImages[fix.isApplied(scene, name) ? "delete" : "add"]("agent");
    scene.sim.world.clock.after(1, () => failAgentUntilFixed(scene, names, fix));
}

interface Rollout {
    readonly start: SceneStart;
    readonly edit: Partial<SceneProgram>;
    readonly oldHosts: string;
    readonly newHosts: string;
}

const ONE: SceneStart = { plain: true, balancer: "nlb", cp: "c1", pools: { pool: "w1" } };
const THREE: SceneStart = { ...ONE, cp: "c1 c2 c3" };
const ALL_CONTROLLERS = { oldHosts: "c1 c2 c3", newHosts: "c4 c5 c6" };
const ROLLOUTS = {
    workers: {
        start: { ...ONE, pools: { pool: "w1 w2" } },
        edit: { pools: { pool: "w1=w3 w2=w4" } },
        oldHosts: "w1 w2",
        newHosts: "w3 w4",
    },
    controllers: { start: THREE, edit: { cp: "c1=c4 c2=c5 c3=c6" }, ...ALL_CONTROLLERS },
    "controllers with new names": { start: THREE, edit: { cp: "c4 c5 c6" }, ...ALL_CONTROLLERS },
    "only controller": { start: ONE, edit: { cp: "c1=c4" }, oldHosts: "c1", newHosts: "c4" },
    "control plane": {
        start: { ...THREE, plain: false },
        edit: { cp: "c4 c5 c6" },
        ...ALL_CONTROLLERS,
    },
} satisfies Record<string, Rollout>;

async function deployFix(scene: Scene, { edit, oldHosts, newHosts }: Rollout, { inputs }: Fix): Promise<void> {
    let fixed = { ...edit, per: Object.fromEntries(namesIn(newHosts).map((name) => [name, inputs])) };
    // The only listed controller cannot join through itself.
    if (newHosts === "c4") {
        assert.match(await scene.preview(fixed), /Add 10.93.0.11 to `cluster.controllers`/);
        fixed = { ...fixed, plane: { cluster: { controllers: ["10.93.0.14", "10.93.0.11"] } } };
    }
    assert.equal(await scene.preview(fixed), "");
    await scene.up(fixed);
    assert.deepEqual(
        namesIn(`${oldHosts} ${newHosts}`).filter((name) => scene.usable.includes(name)),
        namesIn(newHosts),
    );
}

function replacement(subject: keyof typeof ROLLOUTS, input: keyof typeof FIXES): SceneCase {
    const [rollout, fix]: [Rollout, Fix] = [ROLLOUTS[subject], FIXES[input]];
    return {
        title: `passes its preview and deploys \`${input}\` to the new ${subject}`,
        start: rollout.start,
        async play(scene) {
            scene.apps.add({ name: "agent", kind: "DaemonSet" });
            await scene.wait(60);
            failAgentUntilFixed(scene, namesIn(rollout.newHosts), fix);
            assert.match(await scene.tryUp(rollout.edit), /cannot do its work yet/);
            assert.deepEqual(scene.erased, []);
            await deployFix(scene, rollout, fix);
        },
    };
}

describeScenes("the commit that fixes a stopped removal", __filename, [
    ...(Object.keys(FIXES) as (keyof typeof FIXES)[]).map((input) => replacement("workers", input)),
    replacement("controllers", "environment"),
    ...(["controllers", "controllers with new names", "only controller", "control plane"] as const).map((subject) =>
        replacement(subject, "kubeletRootDir"),
    ),
    {
        title: "passes its preview if it edits the worker that stays after a shrink, and fails it otherwise",
        start: ROLLOUTS.workers.start,
        async play(scene) {
            const shrink = { start: ONE, edit: { pools: { pool: "w2" } }, oldHosts: "w1", newHosts: "w2" };
            failAgentUntilFixed(scene, ["w2"], FIXES.environment);
            scene.apps.add({ name: "agent", kind: "DaemonSet" });
            await scene.wait(60);
            assert.match(await scene.preview(shrink.edit), /DaemonSet default\/agent works here, but not on w2/);
            await deployFix(scene, shrink, FIXES.environment);
        },
    },
]);
