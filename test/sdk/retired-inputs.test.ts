import assert from "node:assert/strict";
import { runInThisContext } from "node:vm";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import type { RawObject } from "../../provider/model/raw-object";
import { MkeControllerNode, MkeControlPlane, MkeWorkerNode, MkeWorkerPool } from "../../sdk";
import { resolveOutput, startMocks, withoutSecrets } from "../world/support/mocks";
import { checkedInputs, checkFailures } from "../world/support/node-builders";
import { programErrorOf } from "./program-error";

const host = "10.0.1.1";
const cluster = { controllers: ["10.0.9.1"] };

const PLACES: Readonly<Record<string, (inputs: object) => unknown>> = {
    "a controller": (inputs) => new MkeControllerNode("c", { host, cluster, ...inputs }),
    "a worker": (inputs) => new MkeWorkerNode("w", { host, cluster, ...inputs }),
    "a control plane": (inputs) => new MkeControlPlane("c", { hosts: [host], ...inputs }),
    "a pool": (inputs) => new MkeWorkerPool("w", { hosts: [host], cluster, ...inputs }),
    "a control plane's host": (inputs) => new MkeControlPlane("c", { hosts: { a: { host, ...inputs } } }),
    "a pool's host": (inputs) => new MkeWorkerPool("w", { hosts: { a: { host, ...inputs } }, cluster }),
    "an empty pool": (inputs) => new MkeWorkerPool("w", { hosts: [], cluster, ...inputs }),
};

const FORMS: Readonly<Record<string, (field: string, value: unknown) => unknown>> = {
    "a plain value": (field, value) => ({ [field]: value }),
    "an Output": (field, value) => ({ [field]: pulumi.output(value) }),
    "a field of an Output": (field, value) => pulumi.output({ [field]: value }),
};

const NEAREST_RULE = /`drain\.deleteLocalData` is not an input\n[^]*also deletes [^]*Claims[^]*volumes: "recreate"/;
const RETIRED = [
    ["protection", "standard", /`drain\.protection` cannot be "standard"\n[^]*"strict"[^]*volumes: "discard"/],
    ["deleteLocalData", true, NEAREST_RULE],
    ["deleteLocalData", "recreate", NEAREST_RULE],
    ["deleteLocalData", false, /`drain\.deleteLocalData` is not an input; delete it/],
] as const;

const errorOfWorker = (drain: RawObject): Promise<string> => programErrorOf(() => PLACES["a worker"]?.({ drain }));

describe("a program with a retired drain setting", () => {
    for (const [field, value, message] of RETIRED)
        it(`fails for ${field}: ${JSON.stringify(value)}, and prints the replacement`, async () => {
            assert.match(await errorOfWorker({ [field]: value }), message);
        });

    for (const [place, declare] of Object.entries(PLACES))
        for (const [form, buildDrain] of Object.entries(FORMS))
            it(`fails if ${place} has it as ${form}`, async () => {
                for (const [field, value, message] of RETIRED.slice(0, 2))
                    assert.match(await programErrorOf(() => declare({ drain: buildDrain(field, value) })), message);
            });

    it("is told a rule that is valid once its namespace is filled in", async () => {
        for (const drain of [{ protection: "standard" }, { deleteLocalData: true }]) {
            const [snippet] = /^ *rules: .*$/m.exec(await errorOfWorker(drain)) ?? assert.fail("no rule is printed");
            const pasted: unknown = runInThisContext(`({ ${snippet.replace("…", "shop")} })`);
            assert.deepEqual(checkFailures({ drain: pasted }), {});
        }
    });
});

describe("`defaults` and `drain.onFailure`", () => {
    for (const onFailure of ["continue", "fail"] as const)
        it(`are accepted and not stored with onFailure: "${onFailure}"`, async () => {
            const registered = startMocks();
            const retired = { defaults: "v1", drain: { onFailure } } as const;
            const plane = new MkeControlPlane("c", { hosts: [host], ...retired });
            const pool = new MkeWorkerPool("w", {
                hosts: { a: { host: "10.0.2.1", ...retired } },
                cluster,
                ...retired,
            });
            await Promise.all([plane, pool].map(({ drift }) => resolveOutput(drift)));
            const nodes = registered.filter(({ inputs }) => "host" in inputs);
            assert.equal(nodes.length, 2);
            for (const { inputs } of nodes) {
                const { defaults, drain } = withoutSecrets(inputs) as RawObject;
                assert.deepEqual(checkedInputs({ defaults, drain }), checkedInputs());
            }
        });
});
