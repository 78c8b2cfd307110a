/** The rows of the glitch sweep in which a host, its data or an etcd member may not be the node's. */
import assert from "node:assert/strict";
import { MARKER_PATH } from "../../../../provider/adapters/host/probe";
import { serviceActionOf } from "../../engine/events";
import {
    deleteEtcdData,
    moveToOtherCluster,
    removeMember,
    resetK0s,
    startStandalone,
} from "../../engine/manual-changes";
import type { Scene, SceneStart } from "../../engine/scene";
import { RESOURCES, type SimHost, type Simulation } from "../../sim";
import { CONTROLLERS, DROP_C3, DROP_W1, PERMITTED, type Situation, TWO_WORKERS } from "./situation";

const PERMITTED_CONTROLLERS: SceneStart = { ...CONTROLLERS, all: PERMITTED };
const MAY_END_CLUSTER: object = { onLastController: "reset" };
const LAST_CONTROLLER: SceneStart = { cp: "c1", all: MAY_END_CLUSTER };
const DESTROY = { edit: { cp: "" }, command: (scene: Scene) => scene.destroy() };

export const IDENTITY_SITUATIONS: Readonly<Record<string, Situation>> = {
    // etcd's members and data (safety.md 2, 5 and 12)
    "unowned-member": {
        start: PERMITTED_CONTROLLERS,
        prepare(scene) {
            editOutputs(scene, "c3", { memberId: "1234" });
            scene.sim.getHost("c3").powerOff();
        },
        edit: DROP_C3,
        refusal: /cannot be confirmed to belong to this node/,
    },
    "same-name-member": {
        start: PERMITTED_CONTROLLERS,
        prepare(scene) {
            editOutputs(scene, "c3", { memberId: undefined, peerAddress: "10.9.9.9" });
            scene.sim.getHost("c3").powerOff();
        },
        edit: DROP_C3,
        refusal: /may belong to this node: state has no member ID/,
    },
    "worker-with-member": {
        start: PERMITTED_CONTROLLERS,
        prepare(scene) {
            editOutputs(scene, "c3", { role: "worker", memberId: undefined });
            scene.sim.getHost("c3").powerOff();
        },
        edit: DROP_C3,
        refusal: /the resource is a worker, the host is not/,
    },
    "unverified-etcd": {
        start: CONTROLLERS,
        prepare({ sim }) {
            // Without forwarding, nothing shows that its etcd has stopped.
            sim.getHost("c3").forbidsForwarding = true;
            removeMember(sim.getHost("c3"), sim);
            sim.cluster.store.delete(RESOURCES.etcdMembers, "c3");
        },
        edit: DROP_C3,
        refusal: /etcd does not respond and may belong to a separate cluster/,
    },
    "custom-etcd-directory": {
        start: CONTROLLERS,
        async prepare(scene) {
            const host = scene.sim.getHost("c3");
            deleteEtcdData(host);
            host.files.write(
                "/etc/k0s/k0s.yaml",
                "spec: { storage: { etcd: { extraArgs: { data-dir: /srv/etcd } } } }",
            );
            await scene.wait();
            assert.equal(await scene.refresh(), "");
        },
        edit: {},
        refusal: /cannot be rebuilt: .* places the etcd data in \/srv\/etcd/,
    },

    "second-etcd-cluster": {
        start: CONTROLLERS,
        prepare: ({ sim }) => startStandalone(sim.getHost("c3")),
        startsBroken: true,
        edit: DROP_C3,
        refusal: /the host's etcd belongs to a separate cluster/,
    },

    // Directories (safety.md 15)
    "other-directory": {
        start: TWO_WORKERS,
        prepare: (scene) => editOutputs(scene, "w1", { kubeletRootDir: "/srv/kubelet", directories: undefined }),
        edit: DROP_W1,
        refusal: /the directories that k0s uses differ from the program/,
    },
    "unconfirmed-kubelet-directory": {
        start: TWO_WORKERS,
        prepare(scene) {
            const host = scene.sim.getHost("w1");
            host.stopService();
            resetK0s(host);
            editOutputs(scene, "w1", { kubeletRootDir: "/srv", directories: undefined });
            host.files.write("/srv/photos/1.jpg", "photo");
        },
        edit: DROP_W1,
        refusal: /cannot confirm that kubeletRootDir belongs to this node/,
    },

    // Other machines and clusters (safety.md 4 and 24)
    "other-machine": {
        start: PERMITTED_CONTROLLERS,
        prepare: (scene) => makeOtherMachine(scene, "c3"),
        edit: DROP_C3,
        refusal: /healthy etcd member, but its machine ID differs/,
    },
    "other-cluster": {
        start: TWO_WORKERS,
        prepare({ sim }) {
            const host = sim.getHost("w1");
            const { machineId, hostKey } = host;
            moveToOtherCluster(host, sim);
            Object.assign(host, { machineId, hostKey });
        },
        startsBroken: true,
        edit: DROP_W1,
        refusal: /cannot remove the node: the host .* another cluster/,
    },
    "last-controller-other-machine": {
        start: LAST_CONTROLLER,
        prepare: (scene) => makeOtherMachine(scene, "c1"),
        ...DESTROY,
        refusal: /the machine is not owned by this resource/,
    },
    "last-controller-other-cluster": {
        start: LAST_CONTROLLER,
        prepare: ({ sim }) => bootstrapAgain(sim.getHost("c1"), sim),
        startsBroken: true,
        ...DESTROY,
        refusal: /this one cannot be used: it belongs to another cluster/,
    },
    "other-cluster-after-destroy": {
        start: LAST_CONTROLLER,
        async prepare(scene) {
            const host = scene.sim.getHost("c1");
            scene.once((event) => serviceActionOf(event) === "stop", scene.kill);
            await scene.destroy();
            await scene.wait();
            bootstrapAgain(host, scene.sim);
            host.stopService();
        },
        startsBroken: true,
        ...DESTROY,
        refusal: /the host belongs to another cluster: it is not reset/,
    },
    "last-controller-unreachable": {
        start: LAST_CONTROLLER,
        // The cluster keeps running, so a delete that succeeded would abandon it.
        prepare: ({ sim }) => sim.getHost("c1").addFirewallRule({ port: 22 }),
        ...DESTROY,
        refusal: /A network outage looks the same as a cluster that no longer exists/,
    },
    "last-controller-other-member": {
        start: LAST_CONTROLLER,
        prepare({ sim }) {
            sim.addJoinedNode("c2", "controller");
            // Otherwise c2 would perform an ordinary removal.
            sim.getHost("c2").addFirewallRule({ port: 22 });
        },
        strays: ["c2"],
        ...DESTROY,
        refusal: /none of the controllers can be used/,
    },
};

/** The marker survives `k0s reset`. */
function bootstrapAgain(host: SimHost, sim: Simulation): void {
    host.stopService();
    resetK0s(host);
    sim.bootstrapController(host.name);
}

function makeOtherMachine(scene: Scene, name: string): void {
    editOutputs(scene, name, { machineId: "0123456789abcdef0123456789abcdef" });
    // The marker would prove that only the machine's ID has changed.
    scene.sim.getHost(name).files.remove(MARKER_PATH);
}

function editOutputs({ stack }: Scene, name: string, changes: object): void {
    const stored = stack.state.get(name);
    assert.ok(stored);
    stack.state.set(name, { ...stored, outs: { ...stored.outs, ...changes } });
}
