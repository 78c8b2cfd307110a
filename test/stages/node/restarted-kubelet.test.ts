import assert from "node:assert/strict";
import { duplexPair } from "node:stream";
import { createServer, type Server } from "node:tls";
import { before, describe, it } from "mocha";
import { BALANCER_KUBECONFIG } from "../../../provider/adapters/k0s/balancer";
import { ConnectionError } from "../../../provider/basics/errors";
import { BALANCER_POD_NAME, PROBE_POD_NAME, type SystemPod } from "../../../provider/model/checks/system-pods";
import { waitForK0sAfterRestart } from "../../../provider/pipelines/restart";
import { waitForNode } from "../../../provider/stages/node/wait-for-node";
import { blankHost, cluster, node, NOW, workerHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { buildOperation, type OperationFixtureOptions } from "../../world/support/fake-operation";
import { withTimeouts } from "../../world/support/stage-outcome";
import { TestCa } from "../../world/support/pki";
import { useFakeClock } from "../../world/support/fake-clock";

const KUBELET = { port: 10250, inode: "3" };
const OLD = { port: 7443, inode: "1" };
const NEW = { port: 7443, inode: "2" };
const NOT_RENEWING = /is not renewing the Lease of Node w1/;
const READY: SystemPod = {
    ...{ name: "nllb-w1", component: BALANCER_POD_NAME, deleting: false, ready: true, containersReady: true },
    ...{ readySince: NOW, restartedAt: undefined, fault: undefined },
};
const UNREPORTED = { ...READY, ready: false, containersReady: false };

describe("the evidence that a started kubelet works", () => {
    useFakeClock();

    let api: Server;
    before(async () => {
        api = createServer(await (await TestCa.create("ca")).issue("CN=kubernetes", ["localhost"]));
    });

    const USUAL = {
        /** Right after the start, and from then on. */
        listeners: [[OLD], [KUBELET, NEW]],
        forwards: true,
        hasBalancer: true,
        canProbe: true,
        mirror: READY,
        /** Whether the Node is Ready once a pod has started. */
        staysReady: true,
    };

    /** A worker whose new kubelet renews its Lease once, before k0s responds, and never again. */
    function worker(change: Partial<typeof USUAL> = {}, options: OperationFixtureOptions = {}) {
        const { listeners, forwards, hasBalancer, canProbe, mirror, staysReady } = { ...USUAL, ...change };
        const [sockets, probes] = [[...listeners], [] as SystemPod[]];
        const renewedAt = () => (callsStartingWith(calls, "w1 k0sStatus").length === 0 ? NOW : NOW + 1000);
        const next = <T>(values: T[]) => (values.length > 1 ? values.shift() : values[0]) as T;
        const { lease } = buildOperation().operation.heldLock;
        const { operation, files, calls } = buildOperation({
            name: "w1",
            hostFacts: workerHost("w1"),
            cluster: cluster({ nodes: [node("c1"), node("w1")] }),
            target: {
                listeners: async () => next(sockets),
                connect: async () => {
                    if (!forwards) throw new ConnectionError({ stage: "connecting", what: "refused" });
                    const [near, far] = duplexPair();
                    api.emit("connection", far);
                    return near;
                },
            },
            kube: {
                lease: async () => ({ ...lease, renewTime: new Date(renewedAt()).toISOString() }),
                node: async () => node("w1", { ready: staysReady || probes.length === 0 }),
            },
            ...options,
        });
        if (hasBalancer) files.set(BALANCER_KUBECONFIG, "clusters:\n- cluster:\n    server: https://127.0.0.1:7443\n");
        const { system, mke } = operation.cluster.kube;
        Object.assign(mke, { workerConfig: async () => (canProbe ? { pauseImage: "pause" } : undefined) });
        Object.assign(system, {
            podsOn: async () => [...(hasBalancer ? [mirror] : []), ...probes],
            createProbePod: async (name: string) =>
                probes.push({ ...READY, name, component: PROBE_POD_NAME, address: "10.1.0.2" }),
        });
        return withTimeouts(operation, 0.5);
    }

    async function restart(...args: Parameters<typeof worker>) {
        const operation = worker(...args);
        await waitForK0sAfterRestart(operation);
        await waitForNode(operation);
    }

    it("is its first renewal, a new pod and a request through the new balancer", () => restart());

    it("needs no request if the node has no balancer", () => restart({ hasBalancer: false, forwards: false }));

    it("does not wait for the balancer's status, which lags", () => restart({ mirror: UNREPORTED }));

    for (const [title, change, options] of [
        ["the old balancer still listens", { listeners: [[OLD], [KUBELET, OLD, NEW]] }],
        ["the new balancer reaches no API server", { forwards: false }],
        [
            "the old kubelet may have made the first",
            {
                listeners: [
                    [KUBELET, OLD],
                    [KUBELET, NEW],
                ],
            },
        ],
        ["no probe pod could be tried", { canProbe: false }],
        ["no pods are awaited", {}, { inputs: { waitFor: "registered" } }],
    ] as [string, Partial<typeof USUAL>, OperationFixtureOptions?][]) {
        it(`is its next renewal if ${title}`, () => assert.rejects(restart(change, options), NOT_RENEWING));
    }

    it("points to the balancer only if no request has passed it", async () => {
        await assert.rejects(restart({ forwards: false }), /k0sworker and, .* pod kube-system\/nllb-w1, fix the cause/);
        await assert.rejects(restart({ canProbe: false }), /journal of k0sworker, fix the cause/);
    });

    it("is its next renewal if a pod was failing before, because no probe follows", async () => {
        const operation = worker();
        operation.progress.baseline = { "pod:kube-proxy": { status: "failing" } };
        await assert.rejects(waitForK0sAfterRestart(operation), NOT_RENEWING);
    });

    it("is not the Ready condition that the old kubelet left", async () => {
        await assert.rejects(restart({ staysReady: false }), /last seen: Node w1 is (not Ready|NotReady)/);
    });

    it("is not a request through a balancer that has crashed", async () => {
        const mirror = { ...READY, restartedAt: NOW };
        await assert.rejects(restart({ mirror }), /pod nllb-w1 is not Ready/);
    });

    it("is a pod whose sandbox is retried when the pod changes, long before the kubelet's own next attempt", async () => {
        const operation = withTimeouts(worker({}, { hostFacts: blankHost("w1") }), 9);
        const probes: SystemPod[] = [];
        Object.assign(operation.cluster.kube.system, {
            podsOn: async () => probes,
            createProbePod: async (name: string) => probes.push({ ...UNREPORTED, name, component: PROBE_POD_NAME }),
            annotatePod: async (name: string) =>
                (probes[0] = { ...READY, name, component: PROBE_POD_NAME, address: "10.1.0.2" }),
        });
        await waitForNode(operation);
        assert.equal(probes[0]?.address, "10.1.0.2");
    });

    it("includes such a request on a host that was blank, but not where an earlier balancer may serve it", async () => {
        const lagging = { mirror: UNREPORTED, listeners: [[KUBELET, NEW]] };
        await waitForNode(worker(lagging, { hostFacts: blankHost("w1") }));
        await assert.rejects(waitForNode(worker(lagging)), /pod nllb-w1 is not Ready/);
    });
});
