import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { messageOf } from "../../../provider/basics/errors";
import { NODE_FIELDS, NODE_SHAPES } from "../../../provider/inputs/schema";
import type { JsonSchema } from "../../../provider/inputs/shape";
import type { RawObject } from "../../../provider/model/raw-object";
import type { NodeKind } from "../../../provider/model/inputs";
import { type Simulation, startSimulation } from ".";
import { sideBySide } from "../support/interruption";
import { temporaryFolder } from "../support/program";
import { controller, newRun, worker } from "../support/provider";
import { programOf } from "./program-of";

/** Without blanks, which most rules refuse. */
const EVIL = "$(>/run/owned)`>/run/owned`';>/run/owned;'\";>/run/owned;\"";
/** What rules want in front. */
const STARTS = ["", "/srv/", "https://example.org/", "--x=", "-----BEGIN CERTIFICATE-----", "x".repeat(12)];

/** What an input needs beside it before it is judged itself. */
const BESIDE: Readonly<Record<string, RawObject>> = {
    pool: { name: "a" },
    registry: { username: "a", password: "b" },
    backup: { directory: "/nowhere", unencrypted: true },
};
/** Keys of maps, where not any will do. */
const KEYS: Readonly<Record<string, Place>> = { files: ["/etc/plain"], k0sConfig: ["spec", "plain"] };

type Place = readonly string[];

/** Where a program can say something, for all inputs there are: a new one is tried by itself. */
function placesIn({ anyOf, properties, items, additionalProperties }: JsonSchema, at: Place = []): Place[] {
    if (Array.isArray(anyOf)) return anyOf.flatMap((one: JsonSchema) => placesIn(one, at));
    if (properties !== undefined) {
        return Object.entries(properties as RawObject).flatMap(([name, schema]) =>
            placesIn(schema as JsonSchema, [...at, name]),
        );
    }
    if (items !== undefined) return placesIn(items as JsonSchema, [...at, "0"]);
    if (typeof additionalProperties !== "object") return [at];
    const keys = [KEYS[at[0] ?? ""] ?? ["plain"], [EVIL]];
    return keys.flatMap((key) => placesIn(additionalProperties as JsonSchema, [...at, ...key]));
}

/** What it has in common with workers is tried with them. */
function isOfControllers(input: string): boolean {
    return NODE_FIELDS.controller[input] !== NODE_FIELDS.worker[input];
}

/** A copy of the inputs that has the value there. */
function withValue(bag: unknown, [first, ...rest]: Place, value: unknown): unknown {
    if (first === undefined) return value;
    if (first === "0") return [withValue(Array.isArray(bag) ? bag[0] : undefined, rest, value)];
    const before = typeof bag === "object" && bag !== null && !Array.isArray(bag) ? (bag as RawObject) : {};
    return { ...before, [first]: withValue(before[first], rest, value) };
}

describe("a value that a shell would run @long", () => {
    let sim: Simulation;

    // Backups go to a folder of any name.
    let folder: ReturnType<typeof temporaryFolder>;
    const home = process.cwd();

    before(async () => {
        folder = temporaryFolder("hostile-inputs");
        process.chdir(folder.path);
        newRun();
        sim = await startSimulation({ speed: 100, wobble: false });
        sim.host("c1", { address: "10.77.0.11" });
        sim.bootstrapController("c1");
    });
    after(async () => {
        await sim.close();
        process.chdir(home);
        folder.remove();
    });

    /** The first spelling that passes the rules; undefined: none does. */
    async function accepted(kind: NodeKind, program: RawObject, place: Place): Promise<RawObject | undefined> {
        const [top = ""] = place;
        const beside = top in BESIDE ? { [top]: { ...BESIDE[top] } } : {};
        const content =
            top === "files" && !place.includes("source") ? { files: { [place[1] ?? ""]: { content: "x" } } } : {};
        for (const start of STARTS) {
            const given = withValue({ ...program, ...beside, ...content }, place, start + EVIL) as RawObject;
            const { inputs, failures } = await (kind === "worker" ? worker : controller).check({}, given);
            if (failures.length === 0) return inputs;
        }
        return undefined;
    }

    for (const kind of ["worker", "controller"] as const) {
        it(`in any input of a ${kind} is refused, or reaches hosts as a quoted value alone`, async () => {
            const all = placesIn(NODE_SHAPES[kind].schema ?? {});
            const places = kind === "worker" ? all : all.filter(([top = ""]) => isOfControllers(top));
            const names = places.map((_, index) => `${kind.charAt(0)}${index + 100}`);
            names.forEach((name, index) =>
                sim.host(name, { address: `10.77.${kind === "worker" ? 1 : 2}.${index + 1}` }),
            );
            const patient = {
                timeouts: { connect: 5, lock: 60 },
                lock: { adoptStale: true },
                preflight: { minDiskMiB: false },
            };
            const ends = await sideBySide(names, 8, async (name) => {
                const place = places[names.indexOf(name)] ?? [];
                const inputs = await accepted(kind, programOf(sim, name, patient), place);
                if (inputs === undefined) return [place.join("."), "refused"] as const;
                const end = await (kind === "worker" ? worker : controller)
                    .create(inputs)
                    .then(() => "joined", messageOf);
                return [place.join("."), end] as const;
            });
            const told = ends.map(([place, end]) => `${place}: ${end}`).join("\n");
            assert.ok(ends.filter(([, end]) => end === "joined").length > (kind === "worker" ? 10 : 1), told);
            // The simulated shell knows no command line and no program but those of the provider, with every value quoted.
            const problems = sim.events.filter((event) => event.kind === "problem").map(({ what }) => what);
            assert.deepEqual(problems, []);
            const lines = sim.hosts.flatMap((host) => host.commandLines).filter((line) => line.includes("owned"));
            assert.deepEqual(lines, []);
        });
    }
});
