/** Tests that mistaken edits to the program cannot destroy a cluster with a single controller. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { assertCluster } from "./checks";
import { clusterConfig } from "./from-blank";
import { leftoversOn } from "./inspect";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import { c1, c2, CONTROLLER_FLAGS, runOn, PREFLIGHT, w1, WORKER_FLAGS } from "./machines";

interface Edit {
    readonly name?: string;
    readonly controlPlane?: Partial<MkeControlPlaneArgs>;
    readonly poolName?: string;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
}

const OPTIONS = { controllers: [c1, c2], bootstrap: false } as const;
const noAddress = { a: { host: undefined } } as never;

const MISTAKES: readonly (readonly [string, Edit, RegExp])[] = [
    ["a new nodeName", { controlPlane: { nodeName: "main" } }, /erases the only controller/],
    ["new triggers", { controlPlane: { triggers: [2] } }, /erases the only controller/],
    ["an empty host list", { controlPlane: { hosts: [] } }, /`hosts` of "cp" is empty/],
    [
        "an empty host list with an explicit cluster",
        { controlPlane: { hosts: [], cluster: { controllers: [c1.address] } } },
        /would destroy the cluster/,
    ],
    ["a blank host in place of the controller", { controlPlane: { hosts: [c2.address] } }, /error: /],
    [
        "a Promise as hosts",
        { pool: { hosts: Promise.resolve([w1.address]) as never } },
        /`hosts` must be a plain value/,
    ],
    ["an undefined address", { pool: { hosts: noAddress } }, /`hosts\["a"\]\.host` is undefined/],
    ["a renamed control plane", { name: "main" }, /error: /],
    ["a renamed pool", { poolName: "general" }, /the program still lists this host/],
    [
        "a worker that could not rejoin",
        { pool: { dataDir: "/srv/k0s", preflight: { ...PREFLIGHT, minDiskMiB: 10 ** 9 } } },
        /its successor could not join \(pre-flight\): free disk/,
    ],
];

describeOnOwnLab('mistaken edits to a single-controller cluster with onDestroy: "reset"', OPTIONS, (lab) => {
    const k0s = k0sUnderTest();
    let before = "";

    function program({ name = "cp", controlPlane, poolName = "pool", pool }: Edit = {}): PulumiFn {
        return async () => {
            const shared = { k0s, connection: lab().connection, preflight: PREFLIGHT };
            const k0sConfig = await clusterConfig();
            const { cluster } = new MkeControlPlane(name, {
                ...{ ...shared, hosts: [c1.address], k0sConfig, installFlags: CONTROLLER_FLAGS },
                ...{ bootstrap: true, onDestroy: "reset", ...controlPlane },
            });
            const poolInputs = {
                hosts: [w1.address],
                installFlags: WORKER_FLAGS,
                labels: { zone: "a" },
                maxUnavailable: 1,
            };
            new MkeWorkerPool(poolName, { ...shared, cluster, ...poolInputs, ...pool });
        };
    }

    /** Returns UIDs that change if the cluster or a Node is recreated. */
    const identities = (): Promise<string> =>
        runOn(c1, "k0s kubectl get namespace/kube-system node/c1 node/w1 -o jsonpath='{.items[*].metadata.uid}'");

    it("bootstraps a controller and a worker", async () => {
        for (const machine of [c1, w1]) await lab().placeImage(machine);
        await lab().engine.up(program());
        await assertCluster({ controllers: [c1], workers: [w1] });
        before = await identities();
    });

    for (const [title, edit, expected] of MISTAKES) {
        it(`keeps the cluster after ${title}, even with --continue-on-error`, async () => {
            const outputStart = lab().output.length;
            await assert.rejects(lab().engine.up(program(edit), { continueOnError: true }), /error: /);
            assert.match(lab().output.slice(outputStart).replace(/\s+/g, " "), expected);
            assert.equal(await identities(), before);
        });
    }

    it("converges once the program is reverted, and reinstalls the worker on request", async () => {
        await lab().engine.up(program());
        assert.equal(await identities(), before);
        await lab().engine.up(program({ pool: { triggers: [2] } }));
        assert.notEqual(await identities(), before);
        await assertCluster({ controllers: [c1], workers: [w1] });
    });

    it("removes the cluster on destroy", async () => {
        await lab().engine.destroy();
        for (const machine of [c1, w1]) assert.deepEqual(await leftoversOn(machine), [], machine.name);
    });
});
