/** Tests that mistaken edits to the program cannot destroy a cluster with a single controller. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import type { MkeControlPlaneArgs, MkeWorkerPoolArgs } from "pulumi-mke";
import { assertBlank, assertCluster } from "./checks";
import { bootstrapProgram } from "./from-blank";
import { jsonPath } from "./inspect";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import { c1, c2, PREFLIGHT, w1 } from "./machines";

/** Changes to the names and inputs of the two components. */
interface Edit {
    readonly controlPlaneName?: string;
    readonly controlPlane?: Partial<MkeControlPlaneArgs>;
    readonly poolName?: string;
    readonly pool?: Partial<MkeWorkerPoolArgs>;
}

const OPTIONS = { controllers: [c1, c2], install: false } as const;
const noAddress = { a: { host: undefined } } as never;

const MISTAKES: readonly (readonly [title: string, edit: Edit, expectedOutput: RegExp])[] = [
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
    // eslint-disable-next-line @typescript-eslint/no-unsafe-never -- the wrong type is the mistake
    ["an undefined address", { pool: { hosts: noAddress } }, /`hosts\["a"\]\.host` is undefined/],
    ["a renamed control plane", { controlPlaneName: "main" }, /error: /],
    ["a renamed pool", { poolName: "general" }, /the program still lists this host/],
    [
        "a worker that could not rejoin",
        { pool: { dataDir: "/srv/k0s", preflight: { ...PREFLIGHT, minDiskMiB: 10 ** 9 } } },
        /its successor could not join \(pre-flight\)\s+free disk/,
    ],
];

describeOnOwnLab('mistaken edits to a single-controller cluster with onDestroy: "reset"', OPTIONS, (lab) => {
    const k0s = k0sUnderTest();
    let originalUids = "";

    function program({ controlPlane, pool, ...names }: Edit = {}): PulumiFn {
        return bootstrapProgram(k0s, {
            ...names,
            controlPlane: { hosts: [c1.address], onDestroy: "reset", triggers: [1], ...controlPlane },
            pool: { hosts: [w1.address], labels: { zone: "a" }, maxUnavailable: 1, triggers: [1], ...pool },
        });
    }

    /** Returns UIDs that change if the cluster or a Node is recreated. */
    const readUids = (): Promise<string> =>
        jsonPath(c1, "namespace/kube-system node/c1 node/w1", "{.items[*].metadata.uid}");

    it("bootstraps a controller and a worker", async () => {
        await lab().placeImage(c1, w1);
        await lab().engine.up(program());
        await assertCluster({ controllers: [c1], workers: [w1] });
        originalUids = await readUids();
    });

    for (const [title, edit, expectedOutput] of MISTAKES) {
        it(`keeps the cluster after ${title}, even with --continue-on-error`, async () => {
            const up = () => lab().engine.up(program(edit), { continueOnError: true });
            const output = await lab().outputDuring(() => assert.rejects(up(), /error: /));
            assert.match(output.replace(/\s+/g, " "), expectedOutput);
            assert.equal(await readUids(), originalUids);
        });
    }

    it("converges once the program is reverted, and reinstalls the worker on request", async () => {
        await lab().engine.up(program());
        assert.equal(await readUids(), originalUids);
        await lab().engine.up(program({ pool: { triggers: [2] } }));
        assert.notEqual(await readUids(), originalUids);
        await assertCluster({ controllers: [c1], workers: [w1] });
    });

    it("removes the cluster on destroy", async () => {
        await lab().engine.destroy();
        await assertBlank([c1, w1]);
    });
});
