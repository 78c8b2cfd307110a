import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool, type MkeWorkerPoolArgs } from "pulumi-mke";
import { assertCluster } from "./checks";
import { binaryIn, clusterConfig } from "./from-blank";
import { tracesOn } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { c1, c2, CONTROLLER_FLAGS, on, PREFLIGHT_FLAGS, w1, WORKER_FLAGS } from "./machines";

interface Edit {
    readonly name?: string;
    readonly plane?: Partial<MkeControlPlaneArgs>;
    readonly poolName?: string;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
}

const preflight = { cgroupV2: PREFLIGHT_FLAGS.length === 0, minDiskMiB: false } as const;
const noAddress = { a: { host: undefined } } as never;

const SLIPS: readonly (readonly [string, Edit, RegExp])[] = [
    ["a new nodeName", { plane: { nodeName: "main" } }, /erases the only controller/],
    ["new triggers", { plane: { triggers: [2] } }, /erases the only controller/],
    ["an empty host list", { plane: { hosts: [] } }, /`hosts` of "cp" is empty/],
    [
        "an empty list that names itself",
        { plane: { hosts: [], cluster: { controllers: [c1.address] } } },
        /would destroy the cluster/,
    ],
    ["a blank host in its place", { plane: { hosts: [c2.address] } }, /error: /],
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
        { pool: { dataDir: "/srv/k0s", preflight: { ...preflight, minDiskMiB: 10 ** 9 } } },
        /its successor could not join \(pre-flight\): free disk/,
    ],
];

describeOnOwnLab(
    'slips beside a lone controller with onDestroy: "reset"',
    { controllers: [c1, c2], bootstrap: false },
    (lab) => {
        const k0s = binaryIn("K0S_BINARY") ?? assert.fail("K0S_BINARY is not set");
        let before = "";

        function program({ name = "cp", plane, poolName = "pool", pool }: Edit = {}): PulumiFn {
            return async () => {
                const shared = { k0s, connection: lab().connection, preflight };
                const k0sConfig = await clusterConfig();
                const { cluster } = new MkeControlPlane(name, {
                    ...{ ...shared, hosts: [c1.address], k0sConfig, installFlags: CONTROLLER_FLAGS },
                    ...{ bootstrap: true, onDestroy: "reset", ...plane },
                });
                const own = {
                    hosts: [w1.address],
                    installFlags: WORKER_FLAGS,
                    labels: { zone: "a" },
                    maxUnavailable: 1,
                };
                new MkeWorkerPool(poolName, { ...shared, cluster, ...own, ...pool });
            };
        }

        /** Changes if the cluster or a Node is created again. */
        const identities = (): Promise<string> =>
            on(c1, "k0s kubectl get namespace/kube-system node/c1 node/w1 -o jsonpath='{.items[*].metadata.uid}'");

        it("bootstraps a controller and a worker", async () => {
            for (const machine of [c1, w1]) await lab().placeImage(machine);
            await lab().engine.up(program());
            await assertCluster({ controllers: [c1], workers: [w1] });
            before = await identities();
        });

        for (const [title, edit, expected] of SLIPS) {
            it(`survives ${title}, also under --continue-on-error`, async () => {
                const printed = lab().said.length;
                await assert.rejects(lab().engine.up(program(edit), { continueOnError: true }), /error: /);
                assert.match(lab().said.slice(printed).replace(/\s+/g, " "), expected);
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

        it("is still removed by destroy", async () => {
            await lab().engine.destroy();
            for (const machine of [c1, w1]) assert.deepEqual(await tracesOn(machine), [], machine.name);
        });
    },
);
