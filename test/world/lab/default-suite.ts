/** Mocha support for lab tests that run on the cluster of default-cluster.ts. */
import assert from "node:assert/strict";
import { after, afterEach, before } from "mocha";
import type { BackgroundTask } from "./background";
import { type DefaultCluster, defaultProgram, prepareMachine, removeBundles, timed } from "./default-cluster";
import { describeOnOwnLab, type Lab, type RefreshOption } from "./lab";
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
    describeOnOwnLab(title, { controllers, install: false, balancer: false, podImage: false }, (lab) => {
        before("prepares the machines", () => Promise.all([...controllers, w1].map(prepareMachine)));
        after("deletes the image bundles", removeBundles);
        tests(lab);
    });
}

/** Runs `pulumi up`, and prints its duration under the name `step`. */
export async function timedUp({ engine }: Lab, step: string, cluster: DefaultCluster, options?: RefreshOption) {
    await timed(step, () => engine.up(defaultProgram(cluster), options));
}

/** Calls `timedUp`, and asserts that no node reports drift. */
export async function upWithoutDrift(lab: Lab, step: string, cluster: DefaultCluster, options?: RefreshOption) {
    await timedUp(lab, step, cluster, options);
    assert.deepEqual((await lab.engine.outputs())["drift"]?.value, [[], []]);
}

/**
 * Returns a list to which tests add their background tasks, which are stopped after the suite's last test or first
 * failure. An `after` hook would be too late, because the lab's own hook runs first and deletes the machines.
 */
export function backgroundTasksOfSuite(): BackgroundTask[] {
    const tasks: BackgroundTask[] = [];
    afterEach(async function () {
        const { state, parent } = this.currentTest ?? {};
        const isLastTest = this.currentTest === parent?.tests.at(-1);
        if (state === "failed" || isLastTest) for (const task of tasks) await task.stop();
    });
    return tasks;
}
