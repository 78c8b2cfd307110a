import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { MkeControllerNode, MkeControlPlane, MkeWorkerNode, MkeWorkerPool } from "../../sdk";
import { Cluster } from "../../sdk/plugin/cluster";
import { register } from "../world/engine/sdk-program";
import { programErrorOf } from "./program-error";

const host = "10.0.1.1";
const cluster = { controllers: ["10.0.9.1"] };

/** The inputs are untyped, as in JavaScript. */
const PLACES: Readonly<Record<string, (inputs: object) => unknown>> = {
    "a controller": (inputs) => new MkeControllerNode("c", { host, cluster, ...inputs }),
    "a worker": (inputs) => new MkeWorkerNode("w", { host, cluster, ...inputs }),
    "a control plane": (inputs) => new MkeControlPlane("c", { hosts: [host], ...inputs }),
    "a pool": (inputs) => new MkeWorkerPool("w", { hosts: [host], cluster, ...inputs }),
    "a control plane's host": (inputs) => new MkeControlPlane("c", { hosts: { a: { host, ...inputs } } }),
    "a pool's host": (inputs) => new MkeWorkerPool("w", { hosts: { a: { host, ...inputs } }, cluster }),
    "an empty pool": (inputs) => new MkeWorkerPool("w", { hosts: [], cluster, ...inputs }),
    "the control plane of mke.Cluster": (inputs) =>
        new Cluster("prod", { controlPlane: { hosts: { a: { host } }, ...inputs } }, {}),
};

const FORMS: Readonly<Record<string, (field: string, value: unknown) => unknown>> = {
    "a plain value": (field, value) => ({ [field]: value }),
    "an Output": (field, value) => ({ [field]: pulumi.output(value) }),
    "a field of an Output": (field, value) => pulumi.output({ [field]: value }),
};

const DRAIN_FIELDS = [
    ["protection", "standard", /`drain\.protection` must be "strict" or "none", got "standard"/],
    ["deleteLocalData", true, /`drain\.deleteLocalData` is not an input/],
    ["onFailure", "continue", /`drain\.onFailure` is not an input/],
] as const;

describe("a program with a value that only stored state may have", () => {
    for (const [place, declare] of Object.entries(PLACES)) {
        it(`fails if ${place} has \`defaults\``, async () => {
            assert.match(await programErrorOf(() => declare({ defaults: "v1" })), /defaults` is not an input/);
        });

        for (const [form, buildDrain] of Object.entries(FORMS))
            it(`fails if ${place} has it in \`drain\`, as ${form}`, async () => {
                for (const [field, value, message] of DRAIN_FIELDS)
                    assert.match(await programErrorOf(() => declare({ drain: buildDrain(field, value) })), message);
            });
    }

    it("fails if mke.Cluster has `defaults`", async () => {
        const controlPlane = { hosts: { a: { host } } };
        // @ts-expect-error -- TypeScript rejects it too
        const declare = () => new Cluster("prod", { controlPlane, defaults: "v1" }, {});
        assert.match(await programErrorOf(declare), /`defaults` is not an input/);
    });

    it("fails for the name alone while the value is not known", async () => {
        const pending = pulumi.output(new Promise<string>(() => undefined));
        // @ts-expect-error -- TypeScript rejects it too
        const withDefaults = () => new MkeWorkerNode("w", { host, cluster, defaults: pending });
        assert.match(await programErrorOf(withDefaults), /`defaults` is not an input/);
        // @ts-expect-error -- TypeScript rejects it too
        const withOnFailure = () => new MkeWorkerNode("w", { host, cluster, drain: { onFailure: pending } });
        assert.match(await programErrorOf(withOnFailure), /`drain\.onFailure` is not an input/);
    });

    it("passes if the value is undefined, and keeps the other fields of `drain`", async () => {
        const drain = { onFailure: undefined, protection: pulumi.output("none"), timeout: Promise.resolve(9) };
        const inputs: object = { defaults: undefined, drain };
        const { program } = await register("test", () => [new MkeWorkerNode("w", { host, cluster, ...inputs })]);
        assert.deepEqual(program.get("w")?.["drain"], { protection: "none", timeout: 9 });
    });
});
