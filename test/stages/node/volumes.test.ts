import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { KubeStorage } from "../../../provider/adapters/kube";
import { LockError } from "../../../provider/basics/errors";
import type { NodeObject } from "../../../provider/model/cluster";
import type { VolumeAttachment } from "../../../provider/model/drains/attachments";
import type { Protection } from "../../../provider/model/inputs";
import { deleteNode } from "../../../provider/stages/node/delete-node";
import { waitForVolumeDetach } from "../../../provider/stages/node/volumes";
import { nothingToDo, type Outcome } from "../../../provider/stages/stage";
import { cluster, node } from "../../decide/build";
import { type OperationFixture, buildOperation } from "../../world/support/fake-operation";
import { stageOutcome, logNotesOf, warningOf } from "../../world/support/stage-outcome";

const DISK = "kubernetes.io/csi/disk.example.com^one";
/** sha256 of handle, driver and Node name: "onedisk.example.comc3". */
const ATTACHMENT = {
    name: "csi-196d8bbcea58d0d9fb6b677b8d31f32a53e154e54165498378bf82671d9c77ce",
    nodeName: "c3",
    driver: "disk.example.com",
    persistentVolume: "pv-data",
};

interface Options {
    readonly attachments?: readonly VolumeAttachment[];
    readonly change?: Partial<NodeObject>;
    readonly protection?: Protection;
    /** Owner kind of a running pod that uses the volume. */
    readonly usedBy?: string;
}

function withVolume({
    attachments = [ATTACHMENT],
    change,
    protection = "strict",
    usedBy,
}: Options = {}): OperationFixture {
    const c3 = node("c3", { volumesAttached: [DISK], ...change });
    const drain = { ...buildOperation().operation.inputs.drain, protection };
    const world = buildOperation({
        inputs: { drain },
        cluster: cluster({ nodes: [c3], ...(!c3.ready && { heartbeats: {} }) }),
    });
    const storage: Partial<KubeStorage> = {
        attachments: async () => attachments,
        volumes: async () => [{ name: "pv-data", nodeSelectorTerms: [] }],
        claim: async ({ name }) => ({
            uid: name,
            volumeName: `pv-${name}`,
            isDisposable: false,
            isOwnedByPod: false,
            owner: undefined,
            labels: {},
            requestedBytes: 0,
            raw: {},
        }),
    };
    Object.assign(world.operation.cluster.kube.storage, storage);
    const running = { phase: "Running", mirror: false, deleting: false, finalizers: [], claims: ["data"] };
    if (usedBy !== undefined)
        world.kube.pods = [{ namespace: "shop", name: "p", uid: "p", ownerKind: usedBy, ...running }];
    const handover = { kind: "shrink", isServing: true, successors: [], isStillDeclared: false } as const;
    return { ...world, operation: { ...world.operation, handover } };
}

const wait = (world: OperationFixture, seconds = 0): Promise<Outcome> =>
    stageOutcome(
        world,
        (operation) => waitForVolumeDetach(operation, { drainSlot: { assertHeld: async () => undefined } }),
        seconds,
    );

async function warningsOnDelete(world: OperationFixture): Promise<string> {
    const [c3] = world.kube.nodes;
    assert.ok(c3);
    await deleteNode(world.operation, c3);
    assert.deepEqual(world.kube.nodes, []);
    return logNotesOf(world).join("\n");
}

describe("volumes of a node that is removed", () => {
    it("are waited for while the Node's status or a VolumeAttachment lists them", async () => {
        await assert.rejects(wait(withVolume()), /1 volume still attached: pv-data/);
        await assert.rejects(wait(withVolume({ change: { volumesAttached: [] } })), /still attached: pv-data/);
        await assert.rejects(wait(withVolume({ attachments: [] })), /still attached: kubernetes\.io\/csi/);
    });

    it("are not waited for once their PersistentVolume is gone, unless they never had one", async () => {
        const world = withVolume({ attachments: [{ ...ATTACHMENT, persistentVolume: "pv-gone" }] });
        assert.deepEqual(await wait(world), nothingToDo("none attached"));
        const inline = withVolume({ attachments: [{ ...ATTACHMENT, persistentVolume: undefined }] });
        await assert.rejects(wait(inline), /1 volume still attached: csi-196d/);
    });

    it("are reported with the driver's error", async () => {
        const world = withVolume({ attachments: [{ ...ATTACHMENT, error: "no credentials" }] });
        await assert.rejects(wait(world), /VolumeAttachment of pv-data on c3 reports: no credentials/);
    });

    it("end the wait by detaching", async () => {
        const world = withVolume({ attachments: [] });
        const assertHeld = async (): Promise<void> => void (world.kube.nodes = [node("c3")]);
        assert.equal(
            await stageOutcome(world, (operation) => waitForVolumeDetach(operation, { drainSlot: { assertHeld } })),
            "detached",
        );
    });

    it("only warn of a timeout without protection, but still stop for a lost lock", async () => {
        const world = withVolume({ protection: "none" });
        assert.match(warningOf(await wait(world)), /^warning: drain incomplete.*\s+.*pv-data/);
        world.loseLock();
        await assert.rejects(wait(world), LockError);
    });

    it("are ignored if a DaemonSet uses them", async () => {
        const world = withVolume({ usedBy: "DaemonSet" });
        assert.deepEqual(await wait(world), nothingToDo("none attached"));
        assert.equal(await warningsOnDelete(world), "");
    });

    it("are reported without a wait if their pod could not be evicted", async () => {
        const world = withVolume({ usedBy: "StatefulSet" });
        await wait(world);
        assert.match(await warningsOnDelete(world), /still attached to Node c3\s+pv-data\n/);
    });

    it("are all reported for a dead node, with the command that frees them", async () => {
        const world = withVolume({ change: { ready: false }, usedBy: "DaemonSet" });
        assert.deepEqual(await wait(world), nothingToDo("no kubelet is running to unmount volumes"));
        const command = `kubectl delete volumeattachment ${ATTACHMENT.name}`;
        assert.match(await warningsOnDelete(world), new RegExp(`pv-data[^]*powered off.*\\n +${command}$`, "m"));
    });
});
