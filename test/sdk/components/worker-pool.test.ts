import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { MkeWorkerPool } from "../../../sdk";
import {
    resolveOutput,
    recordOptions,
    type RegisteredResource,
    startMocks,
    type RegisteredOptions,
} from "../../world/support/mocks";
import { Instance } from "./machine";

const cluster = { controllers: ["10.0.1.1"] };

describe("a pool of workers", () => {
    let registered: RegisteredResource[];
    let told: Map<string, RegisteredOptions>;

    beforeEach(() => {
        registered = startMocks();
        told = recordOptions();
    });

    it("has a node for each host, which waits for nothing but its machine", async () => {
        const pool = new MkeWorkerPool("w", {
            cluster,
            hosts: { a: { labels: { disk: "ssd" } }, b: {} },
            labels: { disk: "hdd" },
            machine: (name, options) => ({ host: new Instance(`vm-${name}`, options).id }),
        });
        assert.deepEqual(await resolveOutput(pool.drift), []);
        const nodes = registered.filter(({ type }) => type.endsWith("mke:WorkerNode"));
        assert.deepEqual(nodes.map(({ name, inputs }) => [name, inputs["host"], inputs["labels"]]).sort(), [
            ["w-a", "vm-w-a", { disk: "ssd" }],
            ["w-b", "vm-w-b", { disk: "hdd" }],
        ]);
        assert.deepEqual(told.get("w-b"), { waitsFor: ["vm-w-b"], deletedFirst: false });
    });

    it("owns its nodes by what it lies in, so that pools of one name in two components do not share any", async () => {
        const owners = ["Region", "Site"].map((type, index) => {
            const parent = new pulumi.ComponentResource(`acme:index:${type}`, type);
            const { nodes } = new MkeWorkerPool("w", { cluster, hosts: { a: `10.0.2.${index}` } }, { parent });
            return resolveOutput(nodes["a"]?.owner ?? assert.fail());
        });
        assert.deepEqual(await Promise.all(owners), [
            "acme/mke/test/acme:index:Region$mke:index:WorkerPool::w-a",
            "acme/mke/test/acme:index:Site$mke:index:WorkerPool::w-a",
        ]);
    });

    it("is one pool for the limit that it names, of which no other component is a part", async () => {
        const inputsOf = async (parent?: pulumi.Resource, maxUnavailable?: string): Promise<unknown> => {
            const args = { cluster, hosts: { a: `10.0.3.${registered.length}` }, ...omitUndefined({ maxUnavailable }) };
            const { nodes } = new MkeWorkerPool("w", args, omitUndefined({ parent }));
            await resolveOutput(nodes["a"]?.urn ?? assert.fail());
            return registered.filter(({ name }) => name === "w-a").at(-1)?.inputs["pool"];
        };
        assert.equal(await inputsOf(), undefined);
        assert.deepEqual(await inputsOf(undefined, "25%"), { name: "acme/mke/test/w", maxUnavailable: "25%" });
        const parent = new pulumi.ComponentResource("acme:index:Site", "site");
        assert.deepEqual(await inputsOf(parent, "25%"), {
            name: "acme/mke/test/acme:index:Site::w",
            maxUnavailable: "25%",
        });
    });

    for (const [maxUnavailable, expected] of [
        [undefined, [[], ["w-a"], ["w-b"], ["w-c"]]],
        ["50%", [[], [], ["w-a"], ["w-b"]]],
    ] as const) {
        it(`replaces machines in place in as many chains as maxUnavailable (${maxUnavailable}) allows`, async () => {
            const keys = ["a", "b", "c", "d"];
            const pool = new MkeWorkerPool("w", {
                ...{ cluster, hosts: keys, strategy: "in-place", ...omitUndefined({ maxUnavailable }) },
                machine: (name, options) => ({ triggers: [new Instance(`vm-${name}`, options).id] }),
            });
            await resolveOutput(pool.drift);
            const machines = keys.map((key) => told.get(`vm-w-${key}`));
            assert.deepEqual(
                machines,
                expected.map((waitsFor) => ({ waitsFor, deletedFirst: true })),
            );
            assert.deepEqual(told.get("w-d")?.waitsFor, ["vm-w-d", ...expected[3]]);
        });
    }

    it("may be empty", async () => {
        assert.deepEqual(await resolveOutput(new MkeWorkerPool("w", { cluster, hosts: [] }).drift), []);
    });
});
