import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { check } from "../../provider/inputs/check";
import type { RawObject } from "../../provider/model/raw-object";
import { MkeControllerNode, MkeControlPlane, MkeJoinToken, MkeWorkerNode, MkeWorkerPool } from "../../sdk";
import { Cluster } from "../../sdk/plugin/cluster";
import { errorsOf, read, withFields } from "../hosts-file/files";
import { programErrorOf } from "../sdk/program-error";
import { resolveOutput, startMocks } from "../world/support/mocks";
import { checkFailures, MINIMAL_INPUTS } from "../world/support/node-builders";

const MIB = 2 ** 20;
const host = "10.0.1.1";
const cluster = { controllers: ["10.0.9.1"] };

const filesOf = (count: number, file: RawObject): RawObject =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [`/etc/app/${i}`, file]));
const nested = (levels: number): unknown => Array.from({ length: levels }).reduce<unknown>((spec) => ({ spec }), 1);
const cycle: Record<string, unknown> = {};
cycle["spec"] = cycle;

/** Each row has the input's name, its largest valid value, a slightly larger one, and the error. */
const LIMITS = [
    ["files", filesOf(1000, { content: "" }), filesOf(1001, { content: "" }), "1000 files with inline content"],
    [
        "files",
        filesOf(2, { content: "é".repeat(8 * MIB) }),
        { ...filesOf(2, { content: "é".repeat(8 * MIB) }), "/a": { content: "a" } },
        "32 MiB of inline content",
    ],
    ["k0sConfig", { spec: { a: "a".repeat(4 * MIB - 5) } }, { spec: { ab: "a".repeat(4 * MIB - 5) } }, "4 MiB"],
    ["k0sConfig", { spec: { a: Array(99_997).fill(1) } }, { spec: { a: Array(99_998).fill(1) } }, "100000 values"],
    ["k0sConfig", nested(100), nested(101), "100 levels"],
    ["restartTriggers", [nested(99)], [nested(100)], "100 levels"],
] as const;

describe("the limits of a node's inputs", () => {
    for (const [name, largest, larger, limit] of LIMITS) {
        it(`let ${name} have ${limit}, and no more`, async () => {
            assert.deepEqual(checkFailures({ [name]: largest }), {});
            const [reason = ""] = Object.values(checkFailures({ [name]: larger }));
            assert.match(reason, new RegExp(`^${name} .* the limit of ${limit}`));
            const error = await programErrorOf(() => new MkeControllerNode("c", { host, cluster, [name]: larger }));
            assert.match(error, new RegExp(`invalid inputs of "c": \`${name}\` .* the limit of ${limit}`));
        });

        it(`exempt ${name} beyond ${limit} only if the stored value is beyond it too`, () => {
            const news = { ...MINIMAL_INPUTS, [name]: larger };
            assert.deepEqual(check("controller", news, news).failures, []);
            assert.equal(check("controller", news, { ...news, [name]: largest }).failures.length, 1);
        });
    }

    it("do not count files that have a source", () => {
        assert.deepEqual(checkFailures({ files: filesOf(20_000, { source: "/a" }) }), {});
    });

    it("refuse nesting that would overflow the stack, without reporting a bug", () => {
        assert.deepEqual(checkFailures({ k0sConfig: nested(100_000) }), {
            "": "k0sConfig is nested beyond the limit of 100 levels, or contains itself",
        });
    });

    it("refuse a k0sConfig whose shared parts stand for billions of values", async () => {
        const spec = Array.from({ length: 40 }).reduce<unknown>((part) => ({ a: part, b: part }), 1);
        const declare = () => new MkeControllerNode("c", { host, cluster, k0sConfig: { spec } });
        assert.match(await programErrorOf(declare), /`k0sConfig` exceeds the limit of 100000 values/);
    });

    const k0sConfig = cycle;
    const files = { "/a": cycle };
    for (const [place, property, declare] of [
        ["a controller", "k0sConfig", () => new MkeControllerNode("n", { host, cluster, k0sConfig })],
        ["a worker", "files", () => new MkeWorkerNode("n", { host, cluster, files })],
        ["a join token", "triggers", () => new MkeJoinToken("n", { cluster, triggers: [cycle] })],
        ["a control plane", "k0sConfig", () => new MkeControlPlane("n", { hosts: [host], k0sConfig })],
        [
            "a pool's second host",
            'hosts["b"].files',
            () => new MkeWorkerPool("n", { hosts: { a: host, b: { host: "10.0.1.2", files } }, cluster }),
        ],
        [
            "the component for other languages",
            "k0sConfig",
            () => new Cluster("n", { controlPlane: { hosts: { a: { host } }, k0sConfig } }, {}),
        ],
    ] as const)
        it(`refuse a cycle in ${place} before any node is registered`, async () => {
            const error = await programErrorOf(declare);
            assert.ok(error.includes(`\`${property}\` is nested beyond the limit of 100 levels, or contains`), error);
        });

    it("do not take a resource among the triggers for a cycle", async () => {
        const registered = startMocks();
        const pool = new MkeWorkerPool("pool", { hosts: [host], cluster });
        const node = new MkeWorkerNode("n", { host: "10.0.1.2", cluster, triggers: [pool, pulumi.output(1)] });
        await resolveOutput(node.urn);
        assert.ok(registered.some(({ name }) => name === "n"));
    });

    it("are reported at their line in a hosts file, also when it is converted", () => {
        const native = (inputs: RawObject): string => `controllers:\n  - ${JSON.stringify({ host, ...inputs })}`;
        const uploads = Array.from({ length: 1001 }, (_, i) => ({ dst: `/etc/app/${i}`, data: "a", perm: "0600" }));
        for (const options of [{}, { keepsPlaceholders: true }]) {
            assert.equal(read(native({ k0sConfig: nested(100) }), options).nodes.length, 1);
            assert.match(errorsOf(native({ k0sConfig: nested(101) }), options), /^f:2:\d+: k0sConfig is nested beyond/);
            assert.match(
                errorsOf(withFields(`files: ${JSON.stringify(uploads)}`), options),
                /^f:5:\d+: files exceeds the limit of 1000 files/,
            );
        }
    });
});
