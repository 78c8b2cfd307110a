/** Scenes with three plain controllers, whose leader applies its manifests. */
import assert from "node:assert/strict";
import { Stacks } from "../sim/k0s/stacks";
import { filesBelow } from "../sim/scripts/files";
import type { SceneCase } from "./describe-scenes";
import type { Scene, SceneStart } from "./scene";
import { MANIFESTS } from "./stack-files";

export const START: SceneStart = { plain: true, cp: "c1 c2 c3", pools: {}, balancer: "spread" };
export const ALL = "c1 c2 c3";
export const REPLACED = "c1=c4 c2=c5 c3=c6";

/** A scene in which k0s applies manifests. At its end, no controller may be able to prune an object. */
export function withStacks(
    title: string,
    play: (scene: Scene, stacks: Stacks) => Promise<void>,
    start = START,
): SceneCase {
    return {
        title,
        start,
        async play(scene) {
            const stacks = new Stacks(scene.sim.world);
            await play(scene, stacks);
            await scene.wait(5);
            assert.deepEqual(stacks.endangered, []);
        },
    };
}

export function filesOn({ sim }: Scene, host: string, stack = "platform"): string[] {
    return sim.getHost(host).files.list(`${MANIFESTS}/${stack}`);
}

/** The original paths of the files in `preserved`. */
export function preservedOn({ sim }: Scene, host: string): string[] {
    return filesBelow(sim.getHost(host).files, "/var/lib/pulumi-mke/preserved").map((path) =>
        path.replace(/.*?preserved\/\d+/, ""),
    );
}
