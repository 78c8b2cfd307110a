/** Puts a shell injection payload into every input of the schema, and checks that no host executes it. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { messageOf } from "../../../provider/basics/errors";
import { NODE_FIELDS, NODE_SHAPES } from "../../../provider/inputs/schema";
import type { JsonSchema } from "../../../provider/inputs/shape";
import type { RawObject } from "../../../provider/model/raw-object";
import type { NodeKind } from "../../../provider/model/inputs";
import { type Simulation, startSimulation } from "../../world/sim";
import { mapConcurrently } from "../../world/support/test-cluster";
import { temporaryFolder } from "../../world/support/server-process";
import { controller, newRun, worker } from "../../world/support/provider";
import { nodeInputsFor } from "../../world/sim/node-inputs";

/** The payload has no spaces, because most validation rules reject them. */
const PAYLOAD = "$(>/run/owned)`>/run/owned`';>/run/owned;'\";>/run/owned;\"";
/** Prefixes that some validation rules require. */
const PREFIXES = ["", "/srv/", "https://example.org/", "--x=", "-----BEGIN CERTIFICATE-----", "x".repeat(12)];

/** The sibling fields that an input needs before its own value is validated. */
const REQUIRED_SIBLINGS: Readonly<Record<string, RawObject>> = {
    pool: { name: "a" },
    registry: { username: "a", password: "b" },
    backup: { directory: "/nowhere", unencrypted: true },
};
/** Valid keys for the maps that restrict their keys. */
const MAP_KEYS: Readonly<Record<string, InputPath>> = { files: ["/etc/plain"], k0sConfig: ["spec", "plain"] };

type InputPath = readonly string[];

/** Lists the path of every value in the schema, so that new inputs are tested automatically. */
function inputPaths(
    { anyOf, properties, items, additionalProperties }: JsonSchema,
    parent: InputPath = [],
): InputPath[] {
    if (Array.isArray(anyOf)) return anyOf.flatMap((variant: JsonSchema) => inputPaths(variant, parent));
    if (properties !== undefined) {
        return Object.entries(properties as RawObject).flatMap(([name, schema]) =>
            inputPaths(schema as JsonSchema, [...parent, name]),
        );
    }
    if (items !== undefined) return inputPaths(items as JsonSchema, [...parent, "0"]);
    if (typeof additionalProperties !== "object") return [parent];
    const keys = [MAP_KEYS[parent[0] ?? ""] ?? ["plain"], [PAYLOAD]];
    return keys.flatMap((key) => inputPaths(additionalProperties as JsonSchema, [...parent, ...key]));
}

/** Inputs that controllers share with workers are tested only on workers. */
function isControllerSpecific(input: string): boolean {
    return NODE_FIELDS.controller[input] !== NODE_FIELDS.worker[input];
}

/** Returns a copy of the inputs with the value set at the path. */
function withValue(inputs: unknown, [first, ...rest]: InputPath, value: unknown): unknown {
    if (first === undefined) return value;
    if (first === "0") return [withValue(Array.isArray(inputs) ? inputs[0] : undefined, rest, value)];
    const before = typeof inputs === "object" && inputs !== null && !Array.isArray(inputs) ? (inputs as RawObject) : {};
    return { ...before, [first]: withValue(before[first], rest, value) };
}

describe("a shell injection payload @long", () => {
    let sim: Simulation;

    // The payload can become the name of a backup directory, so the tests run in a temporary directory.
    let folder: ReturnType<typeof temporaryFolder>;
    const originalDirectory = process.cwd();

    before(async () => {
        folder = temporaryFolder("hostile-inputs");
        process.chdir(folder.path);
        newRun();
        sim = await startSimulation({ speed: 100, flapNewNodes: false });
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
        process.chdir(originalDirectory);
        folder.remove();
    });

    /** Returns the checked inputs for the first prefix that passes validation, or undefined if no prefix passes. */
    async function firstAcceptedInputs(
        kind: NodeKind,
        base: RawObject,
        path: InputPath,
    ): Promise<RawObject | undefined> {
        const [top = ""] = path;
        const siblings = top in REQUIRED_SIBLINGS ? { [top]: { ...REQUIRED_SIBLINGS[top] } } : {};
        const content =
            top === "files" && !path.includes("source") ? { files: { [path[1] ?? ""]: { content: "x" } } } : {};
        for (const prefix of PREFIXES) {
            const candidate = withValue({ ...base, ...siblings, ...content }, path, prefix + PAYLOAD) as RawObject;
            const { inputs, failures } = await (kind === "worker" ? worker : controller).check({}, candidate);
            if (failures.length === 0) return inputs;
        }
        return undefined;
    }

    for (const kind of ["worker", "controller"] as const) {
        it(`in any input of a ${kind} is rejected, or reaches hosts only as a quoted value`, async () => {
            const all = inputPaths(NODE_SHAPES[kind].schema ?? {});
            const paths = kind === "worker" ? all : all.filter(([top = ""]) => isControllerSpecific(top));
            const names = paths.map((_, index) => `${kind.charAt(0)}${index + 100}`);
            names.forEach((name, index) =>
                sim.addHost(name, { address: `10.77.${kind === "worker" ? 1 : 2}.${index + 1}` }),
            );
            const options = {
                timeouts: { connect: 5, lock: 60 },
                lock: { adoptStale: true },
                preflight: { minDiskMiB: false },
            };
            const outcomes = await mapConcurrently(names, 8, async (name) => {
                const path = paths[names.indexOf(name)] ?? [];
                const inputs = await firstAcceptedInputs(kind, nodeInputsFor(sim, name, options), path);
                if (inputs === undefined) return [path.join("."), "refused"] as const;
                const outcome = await (kind === "worker" ? worker : controller)
                    .create(inputs)
                    .then(() => "joined", messageOf);
                return [path.join("."), outcome] as const;
            });
            const summary = outcomes.map(([path, outcome]) => `${path}: ${outcome}`).join("\n");
            assert.ok(
                outcomes.filter(([, outcome]) => outcome === "joined").length > (kind === "worker" ? 10 : 1),
                summary,
            );
            // The simulated host logs a problem for any command or script that is not in the provider's format with quoted values.
            const problems = sim.events.filter((event) => event.kind === "problem").map(({ detail }) => detail);
            assert.deepEqual(problems, []);
            const lines = sim.hosts.flatMap((host) => host.commandLines).filter((line) => line.includes("owned"));
            assert.deepEqual(lines, []);
        });
    }
});
