import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { waitForKubelet } from "../../../provider/stages/node/wait-for-kubelet";
import { cluster, node, workerHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    buildOperation,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { withTimeouts } from "../../world/support/stage-outcome";
import { useFakeClock } from "../../world/support/fake-clock";

describe("waiting for kubelet after a restart", () => {
    useFakeClock();

    /** The kubelet of w1 uses the port that its Node names. Its Lease is renewed between any two polls. */
    const worker = (listens: boolean, more: OperationFixtureOptions = {}): OperationFixture =>
        buildOperation({
            name: "w1",
            hostFacts: workerHost("w1"),
            cluster: cluster({ nodes: [node("w1", { kubeletPort: 10251 })] }),
            target: { listeners: async () => [{ port: listens ? 10251 : 10250, inode: "1" }] },
            ...more,
        });
    const polls = async ({ operation, calls }: OperationFixture): Promise<number> => {
        await waitForKubelet(operation);
        return callsStartingWith(calls, "kube lease").length;
    };

    it("needs one renewal from a kubelet that already listens", async () => {
        assert.equal(await polls(worker(true)), 2);
    });

    it("needs two renewals from a kubelet that was still starting", async () => {
        // The first read is the one that is made while the kubelet is down.
        assert.equal(await polls(worker(false)), 1 + 3);
    });

    it('accepts a NotReady Node whose Lease is renewed, as waitFor: "registered" requires', async () => {
        const notReady = cluster({ nodes: [node("w1", { kubeletPort: 10251, ready: false })] });
        assert.equal(await polls(worker(true, { cluster: notReady, inputs: { waitFor: "registered" } })), 2);
    });

    it("does not accept the Ready condition and the Lease of the old kubelet", async () => {
        const { lease } = buildOperation().operation.heldLock;
        const { operation } = worker(true, { kube: { lease: async () => lease } });
        await assert.rejects(waitForKubelet(withTimeouts(operation, 0.3)), /is not renewing the Lease of Node w1/);
    });

    it("reports a kubelet that does not listen", async () => {
        await assert.rejects(
            waitForKubelet(withTimeouts(worker(false).operation, 0)),
            /last seen: nothing listens on port 10251\n.*journal of k0sworker/,
        );
    });
});
