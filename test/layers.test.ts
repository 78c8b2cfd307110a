import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, posix } from "node:path";
import { describe, it } from "mocha";

const PROVIDER = join(dirname(__dirname), "..", "provider");

/** One import of a source file, of types too. */
interface Use {
    readonly from: string;
    /** Path of a file of the provider without its ending, or the name of a module. */
    readonly of: string;
}

const FILES = readdirSync(PROVIDER, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => name.replaceAll("\\", "/").replace(/\.ts$/, ""));
const USES = FILES.flatMap((from) => usesOf(from));

/** What the code of each folder may run of others, besides `model` and `basics`; `.` is the entry. */
const MAY_USE: Readonly<Record<string, readonly string[]>> = {
    ".": ["preview", "operations", "inputs", "state", "run"],
    model: [],
    basics: [],
    decide: [],
    adapters: [],
    cluster: ["adapters"],
    lock: ["adapters"],
    stages: ["decide", "cluster", "adapters", "lock"],
    pipelines: ["stages", "decide", "cluster", "adapters", "lock"],
    inputs: [],
    state: ["inputs"],
    run: ["state"],
    "hosts-file": ["inputs", "adapters"],
    inspect: ["operations", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run", "hosts-file"],
    restore: ["operations", "pipelines", "stages", "decide", "cluster", "adapters", "lock"],
    preview: ["inspect", "operations", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run"],
    operations: ["pipelines", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run"],
};
/** Every folder may import these, except that `basics` imports no other folder. */
const COMMON = ["model", "basics"];

describe("the folders of the provider", () => {
    it("use each other one way, as docs/architecture.md has it", () => {
        assert.deepEqual(USES.filter(isForbidden).map(inWords), []);
    });

    it("hold no circle of files", () => {
        const cleared = new Set<string>();
        const circleFrom = (file: string, way: readonly string[]): readonly string[] | undefined => {
            if (way.includes(file)) return [...way.slice(way.indexOf(file)), file];
            if (cleared.has(file)) return undefined;
            const next = USES.filter(({ from }) => from === file).map(({ of }) => of);
            const circle = next.map((one) => circleFrom(one, [...way, file])).find((one) => one !== undefined);
            cleared.add(file);
            return circle;
        };
        assert.deepEqual(
            FILES.map((file) => circleFrom(file, [])).find((circle) => circle !== undefined),
            undefined,
        );
    });

    it("know nothing of Pulumi, and other packages only in the adapters", () => {
        const packages = USES.filter(({ of }) => !FILES.includes(of) && !of.startsWith("node:"));
        assert.deepEqual(packages.filter(({ from }) => folderOf(from) !== "adapters").map(inWords), []);
        assert.deepEqual(packages.filter(({ of }) => of.startsWith("@pulumi/")).map(inWords), []);
    });

    it("load only packages that are installed with this one: client-node is not, its code is in a file of ours", () => {
        const { dependencies } = JSON.parse(readFileSync(join(PROVIDER, "..", "package.json"), "utf8")) as {
            readonly dependencies: Readonly<Record<string, string>>;
        };
        const loaded = FILES.flatMap((from) => loadedBy(from).map((of) => ({ from, of })));
        assert.ok(loaded.some(({ of }) => of === "ssh2"));
        assert.deepEqual(loaded.filter(({ of }) => !(of in dependencies)).map(inWords), []);
    });
});

describe("the command line", () => {
    const folder = join(PROVIDER, "..", "cli");
    const files = readdirSync(folder).map((name) => ({ name, text: readFileSync(join(folder, name), "utf8") }));

    it("decides nothing and asks no host itself: it stands on what looks, and on one package", () => {
        const allowed = /^(\.\/|node:|yargs$|\.\.\/provider\/(inspect|restore|hosts-file|basics|model)(\/|$))/;
        const used = files.flatMap(({ name, text }) =>
            [...text.matchAll(/^(?:import|export)\s[^;]*?from "(?<module>[^"]+)";/gm)].map(({ groups }) => ({
                from: `cli/${name}`,
                of: groups?.["module"] ?? "",
            })),
        );
        assert.ok(used.length > 0);
        assert.deepEqual(used.filter(({ of }) => !allowed.test(of)).map(inWords), []);
    });

    it("has files that can be read at one go", () => {
        assert.deepEqual(
            files.filter(({ text }) => text.split("\n").length > 300).map(({ name }) => name),
            [],
        );
    });
});

function isForbidden({ from, of }: Use): boolean {
    const [user, used] = [folderOf(from), folderOf(of)];
    if (!FILES.includes(of) || used === user) return false;
    if (COMMON.includes(used)) return user === "basics";
    return MAY_USE[user]?.includes(used) !== true;
}

function folderOf(file: string): string {
    return file.includes("/") ? (file.split("/")[0] ?? "") : ".";
}

function inWords({ from, of }: Use): string {
    return `${from} uses ${of}`;
}

function usesOf(from: string): Use[] {
    const text = readFileSync(join(PROVIDER, `${from}.ts`), "utf8");
    const statements = text.matchAll(/^(?:import|export)\s+(?<names>[^;"]*?)\s*from "(?<module>[^"]+)";/gm);
    return [...statements].flatMap(({ groups }) => [{ from, of: resolved(from, groups?.["module"] ?? "") }]);
}

/** Packages in what the compiler made of a file, where types are gone. */
function loadedBy(from: string): string[] {
    const text = readFileSync(join(dirname(__dirname), "provider", `${from}.js`), "utf8");
    const code = text.replace(/^\s*\*.*$/gm, "");
    return [...code.matchAll(/\b(?:require|import)\("(?<module>[^".][^"]*)"\)/g)]
        .map(({ groups }) => groups?.["module"] ?? "")
        .filter((module) => !isBuiltin(module));
}

function resolved(from: string, module: string): string {
    if (!module.startsWith(".")) return module;
    const path = posix.join(posix.dirname(from), module);
    return FILES.includes(path) ? path : `${path}/index`;
}
