/** Tests the adoption and replacement of nodes that have the flags and files of mkectl, the installer of MKE 4. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { KUBELET_ROOT } from "../support/mkectl";
import { assertCluster } from "./checks";
import { etcdctl, jsonPath, k0sInvocationIds, kubectl } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { bootMachine, c1, c2, c3, c4, c5, c6, type Machine, PREFLIGHT_FLAGS, runOn, w1, w2 } from "./machines";
import { createMkeConfig, installLikeMkectl, MAX_PODS, MKE_VERSION } from "./mkectl";

const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, c6] as const;
const SECRET = "stored-before-the-replacement";

const install = (machine: Machine) => installLikeMkectl(machine, "controller");

describeOnOwnLab("a cluster with mkectl's layout", { controllers: OLD, install }, (lab) => {
    before("builds the cluster", async () => {
        for (const machine of [c2, c3, w1])
            await installLikeMkectl(machine, machine === w1 ? "worker" : "controller", c1);
        await createMkeConfig(OLD, [w1]);
        await kubectl(c1, `create secret generic kept --from-literal=value=${SECRET}`);
    });

    it("adopts the nodes given only hosts and credentials, without a restart or drift", async () => {
        const invocationIds = await k0sInvocationIds([...OLD, w1]);
        assert.deepEqual((await lab().engine.up(program(lab(), OLD, w1))).changes, { create: 5 });
        assert.deepEqual((await lab().engine.up(program(lab(), OLD, w1), { refresh: true })).changes, { same: 5 });
        assert.deepEqual(await k0sInvocationIds([...OLD, w1]), invocationIds);
        assert.doesNotMatch(lab().output, /lacks MKE/);
    });

    it("replaces all controllers and the worker in one up, keeping their settings", async () => {
        const [controller, worker] = [await settingsOf(c2, c1), await settingsOf(w1, c1)];
        assert.equal(controller.capacityAndVersion, `${MAX_PODS.controller},${MKE_VERSION}`);
        assert.equal(worker.capacityAndVersion, `${MAX_PODS.worker},`);
        for (const machine of [...NEW, w2]) await bootMachine(machine);
        lab().controllers.push(...NEW);
        await lab().engine.up(program(lab(), NEW, w2));
        await assertCluster({ controllers: NEW, workers: [w2], blank: [...OLD, w1] });
        for (const machine of NEW) assert.deepEqual(await settingsOf(machine, c4), controller);
        assert.deepEqual(await settingsOf(w2, c4), worker);
        for (const machine of [...OLD, w1]) assert.equal(await runOn(machine, `ls -A ${KUBELET_ROOT} || true`), "");
        const listed = await kubectl(c4, "-n mke get mkeconfig mke -o jsonpath='{.spec.hosts[*].ssh.address}'");
        assert.deepEqual(
            listed.split(" ").sort(),
            [...NEW, w2].map(({ address }) => address),
        );
    });

    it("preserves the old controllers' audit logs, but not the encryption key", async () => {
        for (const machine of OLD) {
            const preserved = await runOn(machine, "find /var/lib/pulumi-mke/preserved -type f");
            assert.match(preserved, /mke4_audit\.log/);
            assert.doesNotMatch(preserved, /encryption\.cfg/);
        }
    });

    it("serves the encrypted Secret through each new controller", async () => {
        assert.match(await runOn(c4, etcdctl("get /registry/secrets/default/kept")), /k8s:enc:aescbc:v1:key1/);
        for (const machine of NEW) {
            const get = `k0s kubectl --server=https://${machine.address}:6443 get secret kept -o jsonpath={.data.value}`;
            assert.equal(await runOn(machine, `${get} | base64 -d`), SECRET);
        }
    });
});

function program(lab: Lab, controllers: readonly Machine[], worker: Machine) {
    return async () => {
        const args = { ...lab.inputs(controllers), installFlags: PREFLIGHT_FLAGS };
        controllers.forEach(({ address }, i) => new MkeControllerNode(`manager-${i}`, { ...args, host: address }));
        new MkeWorkerNode("worker", { ...args, host: worker.address });
    };
}

/** Returns the arguments of the running k0s, and the Node's pod capacity and version label. */
async function settingsOf(machine: Machine, controller: Machine) {
    const { Args } = JSON.parse(await runOn(machine, "k0s status -o json")) as { Args: string[] };
    const fields = "{.status.capacity.pods},{.metadata.labels.mke/version}";
    return { args: Args.sort(), capacityAndVersion: await jsonPath(controller, `node ${machine.name}`, fields) };
}
