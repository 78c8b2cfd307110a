import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseDaemonSet, parseSystemPod } from "../../../provider/adapters/kube/system";
import { ConnectionError } from "../../../provider/basics/errors";
import type { NodeObject } from "../../../provider/model/cluster";
import type { DaemonSet, SystemPod } from "../../../provider/model/checks/system-pods";
import { takeBaseline, buildBaselineAnnotation } from "../../../provider/stages/health/baseline";
import { waitForNode } from "../../../provider/stages/node/wait-for-node";
import { cluster, node, NOW } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    buildOperation,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { jsonFixture } from "../../world/support/fixtures";
import { logNotesOf, withTimeouts } from "../../world/support/stage-outcome";

describe("waiting for k0s's pods on a Node", () => {
    /** Recorded from k0s v1.36.3, on a controller without the balancer's image. */
    const RECORDED = (jsonFixture("system-pods/pods-without-balancer.json") as unknown[])
        .flatMap((json) => parseSystemPod(json) ?? [])
        .map((pod) => ({ ...pod, readySince: NOW }));
    const DAEMON_SETS = (jsonFixture("system-pods/daemonsets.json") as unknown[]).map(parseDaemonSet);
    const without = (component: string, pods = RECORDED): SystemPod[] =>
        pods.filter((pod) => pod.component !== component);
    const HEALTHY = without("nllb");
    const NO_PROXY = HEALTHY.filter(({ component }) => component !== "kube-proxy");
    const NO_IMAGE = { pod: "kube-proxy-zd9wp", reason: "ErrImageNeverPull", message: "" };
    const withProxy = (change: Partial<SystemPod>): SystemPod[] =>
        HEALTHY.map((pod) => (pod.component === "kube-proxy" ? { ...pod, ...change } : pod));
    const BROKEN = withProxy({ ready: false, containersReady: false, fault: NO_IMAGE });

    interface Options extends OperationFixtureOptions {
        readonly daemonSets?: readonly DaemonSet[];
        readonly node?: Partial<NodeObject>;
    }
    function withPods(
        pods: readonly SystemPod[],
        { daemonSets = DAEMON_SETS, ...options }: Options = {},
    ): OperationFixture {
        const own = node("c3", { labels: { "kubernetes.io/os": "linux" }, ...options.node });
        const system = { podsOn: async () => pods, daemonSets: async () => daemonSets };
        const world = buildOperation({ cluster: cluster({ nodes: [node("c1"), own] }), ...options });
        Object.assign(world.operation.cluster.kube, { system });
        return world;
    }
    const wait = ({ operation }: Pick<OperationFixture, "operation">): Promise<void> =>
        waitForNode(withTimeouts(operation, 0));

    it("ends at once if they are Ready, without a warning about pods that are starting", async () => {
        const world = withPods(HEALTHY);
        await wait(world);
        assert.deepEqual([logNotesOf(world), callsStartingWith(world.calls, "c3 journal")], [[], []]);
    });

    it("fails on a controller whose Node is Ready while its balancer has no image", async () => {
        await assert.rejects(wait(withPods(RECORDED)), /nllb-w9 is not Ready; .*ErrImageNeverPull: .*traefik/);
    });

    for (const [pod, folder] of [
        ["kube-proxy-a", "kube-system_kube-proxy-a_*"],
        ["net/proxy-a", "net_proxy-a_*"],
    ] as const) {
        it(`names the log folder of the crashing pod ${pod}`, async () => {
            const pods = withProxy({ ready: false, fault: { pod, reason: "CrashLoopBackOff", message: "" } });
            await assert.rejects(wait(withPods(pods)), ({ message }: Error) =>
                message.includes(`/var/log/pods/${folder}`),
            );
        });
    }

    it("expects a controller's balancer before its mirror pod exists", async () => {
        const world = withPods(HEALTHY);
        world.files.set("/run/k0s/nllb/kubeconfig.yaml", "");
        await assert.rejects(wait(world), /nllb has no pod on Node c3/);
    });

    it("expects a DaemonSet's pod if none exists yet, or the old one is terminating", async () => {
        for (const pods of [NO_PROXY, withProxy({ deleting: true })])
            await assert.rejects(wait(withPods(pods)), /kube-proxy has no pod on Node c3/);
    });

    it("expects no pod of a DaemonSet that is disabled, is not k0s's, or excludes the Node", async () => {
        const changed = (change: Partial<DaemonSet>): DaemonSet[] => DAEMON_SETS.map((one) => ({ ...one, ...change }));
        const taints = [{ key: "dedicated", effect: "NoSchedule" }];
        await wait(withPods([], { daemonSets: [] }));
        await wait(withPods(BROKEN, { daemonSets: changed({ ownedByK0s: false }) }));
        await wait(withPods([], { node: { labels: { "kubernetes.io/os": "windows" } } }));
        await wait(withPods([], { node: { taints }, daemonSets: changed({ tolerations: [] }) }));
        await assert.rejects(wait(withPods([], { node: { taints } })), /kube-proxy has no pod/);
    });

    it("expects a DaemonSet that a new cluster has not applied yet", async () => {
        const world = withPods([], { daemonSets: [], cluster: cluster({ nodes: [node("c3")] }) });
        world.helperFiles.set("/var/lib/k0s/manifests/kubeproxy/kube-proxy.yaml", "");
        await assert.rejects(wait(world), /last seen: kube-proxy has no pod on Node c3\n/);
    });

    it("does not accept a pod that is Ready between two crashes", async () => {
        await assert.rejects(wait(withPods(withProxy({ restartedAt: NOW - 2000 }))), /kube-proxy-zd9wp is not Ready/);
        await wait(withPods(withProxy({ restartedAt: NOW - 60_000 })));
    });

    for (const [ranFor, upFor, isStable] of [
        [0, 2, false],
        [0, 3, true],
        [2, 6, false],
        [2, 7, true],
        [600, 9, false],
        [600, 10, true],
        [NaN, 9, false],
    ] as const) {
        it(`${isStable ? "accepts" : "waits for"} a pod that crashed after ${ranFor} s and is up for ${upFor} s`, async () => {
            const ago = (seconds: number) => new Date(NOW - seconds * 1000).toJSON() as string | null;
            const terminated = { exitCode: 1, startedAt: ago(20 + ranFor), finishedAt: ago(20) };
            const container = { name: "a", state: { running: { startedAt: ago(upFor) } }, lastState: { terminated } };
            const metadata = { name: "a", namespace: "kube-system", uid: "1" };
            const { restartedAt, uptimeBeforeCrashMs = NaN } =
                parseSystemPod({ metadata, status: { containerStatuses: [container] } }) ?? assert.fail();
            const waiting = wait(withPods(withProxy({ restartedAt, uptimeBeforeCrashMs })));
            await (isStable ? waiting : assert.rejects(waiting, /kube-proxy-zd9wp is not Ready/));
        });
    }

    it('only warns with waitFor: "registered", for the successor of a dead node, and of an earlier failure', async () => {
        const [successor, restarted] = [withPods(BROKEN), withPods(BROKEN)];
        await takeBaseline(restarted.operation, { isUpgrade: false });
        for (const world of [
            withPods(BROKEN, { inputs: { waitFor: "registered" } }),
            { ...successor, operation: { ...successor.operation, isForDeadNode: true } },
            restarted,
        ]) {
            await wait(world);
            assert.deepEqual(logNotesOf(world), ["warning: pod kube-proxy-zd9wp: ErrImageNeverPull"]);
        }
    });

    it("does not excuse a pod that was only NotReady because its Node was down", async () => {
        const world = withPods(withProxy({ ready: false }));
        await takeBaseline(world.operation, { isUpgrade: false });
        await assert.rejects(wait(world), /kube-proxy-zd9wp is not Ready/);
    });

    it("does not excuse a missing image that the upgrade in progress is rolling out", async () => {
        const world = withPods(BROKEN, {
            cluster: cluster({ upgrade: { owner: "stack", versions: [] } }),
            daemonSets: DAEMON_SETS.map((one) => ({ ...one, rollingOut: true })),
        });
        await takeBaseline(world.operation, { isUpgrade: false });
        await assert.rejects(wait(world), /ErrImageNeverPull/);
    });

    it("excuses a crashing pod in an upgrade only if it was failing when the upgrade began", async () => {
        const crashing = withProxy({
            ready: false,
            containersReady: false,
            fault: { ...NO_IMAGE, reason: "CrashLoopBackOff" },
        });
        const upgraded = async (atStart: readonly SystemPod[]): Promise<void> => {
            const { operation } = withPods(crashing, {
                cluster: cluster({ upgrade: { owner: "stack", versions: [] } }),
            });
            const { kube } = operation.cluster;
            Object.assign(kube.system, {
                podsByNode: async () =>
                    new Map([
                        ["c3", atStart],
                        ["c1", crashing],
                    ]),
            });
            await kube.annotateCluster(await buildBaselineAnnotation(kube));
            await takeBaseline(operation, { isUpgrade: true });
            await wait({ operation });
        };
        await upgraded(crashing);
        await assert.rejects(upgraded(HEALTHY), /kube-proxy-zd9wp: CrashLoopBackOff/);
    });

    it("warns about other system pods that have not been Ready for minutes", async () => {
        const world = withPods(HEALTHY.map((pod) => ({ ...pod, readySince: NOW - 300_000 })));
        await wait(world);
        assert.deepEqual(logNotesOf(world), [
            "warning: pod coredns-5f9d455995-7fgtt is not Ready",
            "warning: pod konnectivity-agent-smp5n is not Ready",
        ]);
    });

    it("reports the exit of a crashing container, also if the log cannot be read", async () => {
        const container = {
            name: "kube-proxy",
            state: { waiting: { reason: "CrashLoopBackOff" } },
            lastState: { terminated: { exitCode: 1, reason: "Error" } },
        };
        const metadata = { name: "kube-proxy-x", namespace: "kube-system", uid: "1" };
        const { fault } = parseSystemPod({ metadata, status: { containerStatuses: [container] } }) ?? {};
        const target = { journal: () => Promise.reject(new ConnectionError({ stage: "reading", what: "lost" })) };
        await assert.rejects(
            wait(withPods(withProxy({ ready: false, fault }), { target })),
            /CrashLoopBackOff: container kube-proxy exited with code 1: Error/,
        );
    });

    it("redacts the program's secrets, and the logins and signatures of URLs", async () => {
        const message = 'Get "https://me:hunter2@registry.test/blob?signature=abc": via proxy-secret';
        const pods = withProxy({ ready: false, fault: { ...NO_IMAGE, reason: "ErrImagePull", message } });
        const inputs = { environment: { HTTPS_PROXY: "proxy-secret" } };
        await assert.rejects(wait(withPods(pods, { inputs })), /Get "https:\/\/…@registry.test\/blob\?…": via …\n/);
    });

    it("suggests installing the CNI later only if the Node lacks a network and no pod of k0s is at fault", async () => {
        const notReady = { ready: false, notReadyReason: "container runtime network not ready" };
        await assert.rejects(wait(withPods([], { daemonSets: [], node: notReady })), /installs the CNI after/);
        await assert.rejects(wait(withPods(BROKEN, { node: notReady })), /^(?![^]*the CNI)[^]*image bundle/);
    });
});
