/** Mocha support for lab tests that run on the cluster of default-cluster.ts. */
import assert from "node:assert/strict";
import { after, afterEach, before } from "mocha";
import { type DefaultCluster, defaultProgram, prepareMachine, removeBundles, timed } from "./default-cluster";
import { describeOnOwnLab, type Lab } from "./lab";
import { type Machine, w1 } from "./machines";

/**
 * Declares a suite that starts with blank machines: the controllers and w1. It is skipped unless KUBE_ROUTER_BINARY is
 * set to the path of a kube-router binary.
 */
export function describeOnDefaultCluster(
    title: string,
    controllers: readonly Machine[],
    tests: (lab: () => Lab) => void,
): void {
    if (process.env["KUBE_ROUTER_BINARY"] === undefined) {
        console.log(`lab: skipped "${title}", KUBE_ROUTER_BINARY is not set`);
        return;
    }
    describeOnOwnLab(title, { controllers, bootstrap: false, external: false, image: false }, (lab) => {
        before("prepares the machines", () => Promise.all([...controllers, w1].map(prepareMachine)));
        after("deletes the image bundles", removeBundles);
        tests(lab);
    });
}

/** Runs `pulumi up`, prints its duration, and asserts that no node reports drift. */
export async function upWithoutDrift(
    { engine }: Lab,
    step: string,
    cluster: DefaultCluster,
    options: { readonly refresh?: boolean } = {},
): Promise<void> {
    await timed(step, () => engine.up(defaultProgram(cluster), options));
    assert.deepEqual((await engine.outputs())["drift"]?.value, [[], []]);
}

/**
 * Returns a list to which tests add their background tasks, which are stopped after the suite's last test or first
 * failure. An `after` hook would be too late, because the lab's own hook runs first and deletes the machines.
 */
export function monitorsOfSuite(): { stop(): Promise<void> }[] {
    const monitors: { stop(): Promise<void> }[] = [];
    afterEach(async function () {
        const { state, parent } = this.currentTest ?? {};
        if (state !== "failed" && this.currentTest !== parent?.tests.at(-1)) return;
        for (const monitor of monitors) await monitor.stop();
    });
    return monitors;
}
