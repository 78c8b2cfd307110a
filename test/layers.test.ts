import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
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

const FILES = filesIn(".");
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
    effects: ["stages", "decide", "cluster", "adapters", "lock"],
    pipelines: ["effects", "stages", "decide", "cluster", "adapters", "lock"],
    inputs: [],
    state: ["inputs"],
    run: ["decide", "state"],
    "hosts-file": ["inputs", "adapters"],
    inspect: ["operations", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run", "hosts-file"],
    restore: ["operations", "pipelines", "stages", "decide", "cluster", "adapters", "lock"],
    preview: ["inspect", "operations", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run"],
    "join-token": ["inspect", "operations", "stages", "decide", "cluster", "adapters", "inputs", "state", "run"],
    operations: ["pipelines", "effects", "stages", "decide", "cluster", "adapters", "lock", "inputs", "state", "run"],
};
/** Every folder may import these, except that `basics` imports no other folder. */
const COMMON = ["model", "basics"];

describe("the folders of the provider", () => {
    it("use each other one way, as docs/development/architecture.md has it", () => {
        assert.deepEqual(USES.filter(isForbidden).map(inWords), []);
    });

    it("know nothing of Pulumi, and other packages only in the adapters", () => {
        const packages = USES.filter(({ of }) => !FILES.includes(of) && !of.startsWith("node:"));
        assert.deepEqual(packages.filter(({ from }) => folderOf(from) !== "adapters").map(inWords), []);
        assert.deepEqual(packages.filter(({ of }) => of.startsWith("@pulumi/")).map(inWords), []);
    });

    it("load only packages that are installed with this one", () => {
        const { dependencies } = JSON.parse(readFileSync(join(PROVIDER, "..", "package.json"), "utf8")) as {
            readonly dependencies: Readonly<Record<string, string>>;
        };
        const loaded = FILES.flatMap((from) => loadedBy(from).map((of) => ({ from, of })));
        assert.ok(loaded.some(({ of }) => of === "ssh2"));
        const isInstalled = (specifier: string): boolean =>
            Object.keys(dependencies).some((name) => specifier === name || specifier.startsWith(`${name}/`));
        assert.deepEqual(loaded.filter(({ of }) => !isInstalled(of)).map(inWords), []);
    });
});

describe("imports, including those of types,", () => {
    for (const [name, folder] of Object.entries({ provider: ".", sdk: "../sdk", cli: "../cli" })) {
        it(`form no cycle in ${name}/`, () => assert.equal(cycleAmong(filesIn(folder))?.join(" → "), undefined));
    }
});

describe("the code above the adapters", () => {
    const sources = [...FILES, ...filesIn("../sdk"), ...filesIn("../cli")].map((file) => ({
        file,
        text: readFileSync(join(PROVIDER, `${file}.ts`), "utf8"),
    }));
    const matchesIn = (pattern: RegExp): { file: string; name: string; base: string }[] =>
        sources.flatMap(({ file, text }) =>
            [...text.matchAll(pattern)].map(([, name = "", base = ""]) => ({ file, name, base })),
        );
    const isAbove = ({ file }: { file: string }): boolean => folderOf(file) !== "adapters" && file !== "basics/errors";
    const homeOf = (file: string): string => /^(\.\.\/)?[^/]+/.exec(file)?.[0] ?? "";

    it("asks for a failure's kind, and tests a class only in the folder that has declared it for itself", () => {
        const classes = new Map(matchesIn(/\bclass (\w+) extends (\w+)/g).map((found) => [found.name, found]));
        const isFailureClass = (name: string): boolean =>
            name === "MkeError" || (classes.has(name) && isFailureClass(classes.get(name)?.base ?? ""));
        assert.ok(isFailureClass("KubeError"));
        const forbidden = matchesIn(/\binstanceof (\w+)/g).filter(({ file, name }) => {
            const home = homeOf(classes.get(name)?.file ?? "");
            const isPrivate = home === homeOf(file) && home !== "basics";
            // A variable could hold any class.
            return isAbove({ file }) && (/^[a-z]/.test(name) || (isFailureClass(name) && !isPrivate));
        });
        assert.deepEqual(
            forbidden.map(({ file, name }) => `${file} tests ${name}`),
            [],
        );
    });

    it("declares a class of failures only to state a kind, or to add data or behaviour", () => {
        const classes = matchesIn(/\bclass (\w+) extends (\w+(?:Error|Helper)|Error) \{/g);
        assert.deepEqual(
            classes.flatMap(({ name, base }) => ([name, base].includes("MkeError") ? [] : name)).sort(),
            [
                // These have fields of their own, or act when they are created.
                ...["InitFailure", "InvalidYaml", "KubeError", "NoLeader", "OwnHelperError", "PassphraseError"],
                ...["ProgramError", "ProxyError", "UnusableHelper", "YamlSyntaxError"],
                // These are no failures, so that they pass every `recover` on their way to the one place that catches them.
                ...["MalformedResponseError", "UnannouncedRestart", "UnreadableArchiveError", "UsageError"],
            ].sort(),
        );
        const withoutKind = matchesIn(
            /\bclass (\w+) extends MkeError \{(?!\s+(?:constructor\([^)]*)?readonly kind\b)/g,
        );
        assert.deepEqual(withoutKind, []);
    });

    it("decides by no runbook topic and by no stage's name", () => {
        const field = String.raw`[\w.?]*\b(?:topic|stage)\b`;
        const tests = [
            String.raw`${field} [!=]== (?!undefined)`,
            String.raw`[!=]== ${field}`,
            String.raw`(?:\.(?:includes|has)|switch )\(${field}`,
            String.raw`${field}\??\.(?:startsWith|endsWith|includes|match)\(`,
        ];
        const files = matchesIn(new RegExp(tests.join("|"), "g")).map(({ file }) => file);
        // The first shortens a message. The second serves `pulumi-mke explain <topic>`.
        assert.deepEqual([...new Set(files)], ["basics/errors", "inspect/runbook-targets"]);
    });

    it("has no catch that ignores its error, which would hide a bug", () => {
        const catches = matchesIn(/\.catch\(\s*(?:async )?\((?:_\w*(?:: \w+)?)?\)(?:: [^=]+)? =>/g);
        assert.deepEqual([...new Set(catches.map(({ file }) => file))], ["basics/best-effort"]);
    });

    it("tests no flag of a failure, except for a hint on waiting and two on credentials", () => {
        const flags = matchesIn(/\.details\.((?:is|has|lacks|may|was)[A-Z]\w*)/g).filter(isAbove);
        assert.deepEqual(flags.map(({ file, name }) => `${file} tests ${name}`).sort(), [
            "cluster/no-helper tests isLoginRejected",
            "cluster/no-helper tests isTransient",
            "preview/live-report tests lacksCredentials",
        ]);
    });

    it("keeps the memory of a run in `Run`", () => {
        const maps = matchesIn(/new Weak(?:Map|Set)<(Run|ManagedNode|DrainMemory)\b/g);
        assert.deepEqual(
            maps.map(({ file }) => file),
            [],
        );
    });

    it("asks the roster which nodes leave, and reads none of its sources in another file", () => {
        const mayRead = [
            ...["decide/inventory/", "model/", "run/program", "../sdk/"],
            // These judge machines, which are not nodes.
            ...["decide/settings/address-change", "preview/replaced-machines"],
            // These judge one component's hosts, or the resources that the run has skipped.
            ...["decide/dead-nodes/predecessors", "decide/join/joined-nodes"],
            // These judge a stored node or its replacement, which may have no row.
            ...["operations/cluster-summary", "operations/delete/delete", "operations/inventory/dropped-creates"],
            ...["operations/upgrade/retire-controllers", "preview/departures", "preview/live-obstacles"],
            ...["preview/live", "preview/review"],
        ];
        const readers = matchesIn(/(?:\.|[{,] )(findSpared|disposition|retainOnDelete)\b/g).filter(
            ({ file }) => !mayRead.some((path) => (path.endsWith("/") ? file.startsWith(path) : file === path)),
        );
        assert.deepEqual(
            readers.map(({ file, name }) => `${file} reads ${name}`),
            [],
        );
    });

    it("finds each kind of failure in the table of docs/development/architecture.md", () => {
        const source = sources.find(({ file }) => file === "basics/errors")?.text ?? "";
        const declarations = source.slice(source.indexOf("const UNREACHABLE"), source.indexOf("type Failure<"));
        const kinds = new Set(declarations.replace(/\/\*\*.*/g, "").match(/(?<=")[a-z-]+(?=")/g));
        const page = readFileSync(join(PROVIDER, "..", "docs", "development", "architecture.md"), "utf8");
        const [, section = ""] = /^## Failures\n([^]*?)^## /m.exec(page) ?? [];
        assert.ok(kinds.has("timeout"));
        assert.deepEqual(new Set(section.match(/(?<=^\| `)[a-z-]+/gm)), kinds);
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

describe("the test harness", () => {
    it("imports nothing from the scenes", () => {
        const uses = filesIn("../test/world").flatMap((from) => usesOf(from));
        assert.ok(uses.length > 0);
        assert.deepEqual(uses.filter(({ of }) => of.startsWith("../test/scenes/")).map(inWords), []);
    });
});

/** Paths are relative to `provider/`, without the extension. */
function filesIn(folder: string): string[] {
    return readdirSync(join(PROVIDER, folder), { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(".ts"))
        .map((name) => posix.join(folder, name.replaceAll("\\", "/").replace(/\.ts$/, "")));
}

function cycleAmong(files: readonly string[]): readonly string[] | undefined {
    const unvisited = new Set(files);
    const cycleFrom = (file: string, path: readonly string[]): readonly string[] | undefined => {
        if (path.includes(file)) return [...path.slice(path.indexOf(file)), file];
        if (!unvisited.delete(file)) return undefined;
        return usesOf(file)
            .map(({ of }) => cycleFrom(of, [...path, file]))
            .find(Boolean);
    };
    return files.map((file) => cycleFrom(file, [])).find(Boolean);
}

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
    return existsSync(join(PROVIDER, `${path}.ts`)) ? path : posix.join(path, "index");
}
