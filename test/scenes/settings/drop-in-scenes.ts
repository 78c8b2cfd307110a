/** Shared by the scenes about containerd drop-ins that stop the CRI plugin. */
import assert from "node:assert/strict";
import { SAVED_DROP_INS_PATH } from "../../../provider/model/machine/saved-drop-ins";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isScript, type Matcher } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { Containerd } from "../../world/sim/k0s/containerd";
import { DROP_IN } from "../../world/support/upgrade";

const REGISTRY = 'plugins."io.containerd.cri.v1.images".registry';
export const GOOD = `version = 3\n[${REGISTRY}]\nconfig_path = "/etc/containerd/certs.d"\n`;
export const FIXED = GOOD.replace("certs.d", "hosts.d");
export const MIRRORS = `[${REGISTRY}.mirrors."docker.io"]\nendpoint = ["https://user:hunter2@mirror.invalid"]\n`;
export const BAD = GOOD + MIRRORS;
export const OTHER_DROP_IN = "/etc/k0s/containerd.d/other.toml";
export const RESTORED =
    /CRI plugin does not load after the change to [^]*old drop-ins were restored, and containerd works/;

export const start = { cp: "c1", pools: { pool: "w1 w2" } };
export const plain = { ...start, plain: true };
export const withDropIn = (content: string, path = DROP_IN) => ({ files: { [path]: { content, mode: "0640" } } });
export const onPool = (content: string, path = DROP_IN) => ({ args: { pool: withDropIn(content, path) } });
export const contentOn = ({ sim }: Scene, names: string, path = DROP_IN): (string | undefined)[] =>
    names.split(" ").map((name) => sim.getHost(name).files.text(path));

export const writesDropIn: Matcher = (event) => isScript("upload-finish")(event) && event.values?.["FILE"] === DROP_IN;

/** Kills the run at the first check of the plugin after `trigger`, and waits until the Node shows the harm. */
export async function killBeforeCheck(scene: Scene, edit: Partial<SceneProgram>, trigger = writesDropIn) {
    scene.once(trigger, () => scene.once(isScript("list-plugins"), scene.kill));
    await scene.tryUp(edit);
    await scene.wait();
}

/** The nodes serve, and no run has left anything on them. */
export function assertSettled(scene: Scene, names: string): void {
    const machines = names.split(" ");
    assert.deepEqual(leftovers(scene.sim, machines), []);
    for (const name of machines) {
        assert.ok(scene.usable.includes(name), name);
        assert.equal(scene.sim.getHost(name).files.exists(SAVED_DROP_INS_PATH), false, name);
    }
}

/** Gives every host a containerd that a bad drop-in breaks. */
export function describeWithContainerd(subject: string, file: string, scenes: readonly SceneCase[]): void {
    const withContainerd = ({ play, ...rest }: SceneCase): SceneCase => ({
        ...rest,
        play(scene) {
            for (const host of scene.sim.hosts) new Containerd(host, scene.sim.cluster);
            return play(scene);
        },
    });
    describeScenes(subject, file, scenes.map(withContainerd));
}
