"use strict";

/**
 * A file's folder selects the command that runs it. The folders of `test/may-be-skipped.json` have their own commands.
 *
 * - `npm run test:fast`: the unit tests, on fakes.
 * - `npm test`: those, the adapters, single operations on a simulated cluster, and a few runs of the Pulumi engine.
 * - `npm run test:integration`: the remaining files: scenarios of many operations, upgrades and restores.
 * - `npm run test:long`: the tests with `@long` in their names, which the other commands leave out.
 *
 * A test is long if it repeats with more cases what another shows with a few. The last three commands together run each test
 * once; `npx mocha FILE` runs all of that file.
 */
const { existsSync, readdirSync, readFileSync } = require("node:fs");
const { availableParallelism } = require("node:os");
const { dirname, join, resolve, sep } = require("node:path");
const { folders } = require("../test/may-be-skipped.json");

const LONG = "@long";

const UNIT_FOLDERS = /^(basics|cluster|decide|effects|hosts-file|inputs|lock|model|pipelines|run|sdk|stages|state)\//;

const isFast = (name) => UNIT_FOLDERS.test(name);

/** `npm test` keeps `scenes/smoke`, which takes a cluster through its life cycle and replaces a node with the real engine. */
const isIntegration = (name) => /^(scenes|world\/sim)\//.test(name) && !name.startsWith("scenes/smoke/");

/**
 * Only `.ci/run --all` runs the scenes in a folder `slow`. Of any other file, `.ci/run` runs the tests that are not long.
 * test/docs/short-list.test.ts checks that each safety rule keeps a main test.
 */
const isSlow = (name) => /^scenes\/.*\/slow\//.test(name);

const root = dirname(__dirname);
const tests = join(root, "dist", "test");
const fileOf = (name) => join(tests, name);
const sourceFileOf = (name) => join(root, "test", name.replace(/js$/, "ts"));

/**
 * A scene whose file starts with `// @shards 3` divides its long tests among three jobs of `.ci/run --all`; see
 * test/world/support/shards.ts. Returns 0 for other files.
 */
const shardsOf = (name) => Number(/^\/\/ @shards (\d+)$/m.exec(readFileSync(sourceFileOf(name), "utf8"))?.[1] ?? 0);

/** Of a scene whose file starts with `// @sampled`, `.ci/run` runs every fourth test, and `--all` adds the others. */
const isSampled = (name) => /^\/\/ @sampled$/m.test(readFileSync(sourceFileOf(name), "utf8"));

/** Names below `dist/test`. The longest files come first, so that no worker is left with one of them in the end. */
function allTests() {
    const left = Object.keys(folders).map((folder) => `${folder}/`);
    // A compiled file outlives a source that was moved or deleted.
    return readdirSync(tests, { recursive: true, encoding: "utf8" })
        .map((name) => name.replaceAll(sep, "/"))
        .filter((name) => name.endsWith(".test.js") && existsSync(sourceFileOf(name)))
        .filter((name) => !left.some((start) => name.startsWith(start)))
        .map((name) => ({ name, weight: name.startsWith("scenes/") ? 1 + shardsOf(name) : 0 }))
        .sort((one, other) => other.weight - one.weight || one.name.localeCompare(other.name))
        .map(({ name }) => name);
}

const sources = new Map();

/** Whether a file mentions long tests, and the files of ours that it requires. */
function sourceOf(file) {
    if (!sources.has(file)) {
        const text = readFileSync(file, "utf8");
        const required = [...text.matchAll(/\brequire\("(\.[^"]+)"\)/g)].flatMap(([, path]) => {
            const start = resolve(dirname(file), path);
            const candidates = [start, `${start}.js`, join(start, "index.js")];
            return candidates.find((one) => one.endsWith(".js") && existsSync(one)) ?? [];
        });
        sources.set(file, { mentionsLong: text.includes(LONG), required });
    }
    return sources.get(file);
}

/** All files of ours that this one loads, itself among them. */
function loadedBy(file) {
    const seen = new Set([file]);
    for (const one of seen) for (const required of sourceOf(one).required) seen.add(required);
    return seen;
}

/** The names of tests may be in the files of cases that this one loads. */
function hasLong(name) {
    return [...loadedBy(fileOf(name))].some((file) => sourceOf(file).mentionsLong);
}

const options = {
    require: ["./dist/test/world/support/root-hooks.js", "./dist/test/world/support/shards.js"],
    reporter: "build/mocha-reporter.cjs",
    // Nothing here hangs by being slow: a test that takes 20 s on a busy machine must not fail on one that is five times slower.
    timeout: 180_000,
    "node-option": [
        "enable-source-maps",
        `require=${fileOf("world/support/fast-start/preload.js")}`,
        // Simulations create much short-lived garbage, and have few functions that are worth optimising.
        "min-semi-space-size=32",
        "max-semi-space-size=32",
    ],
};

/** Mocha's options for one of the sets. */
function runOf(set) {
    const arguments_ = process.argv.slice(2);
    // Mocha adds files named on its command line to `spec`; so they can be run alone, one after the other.
    if (arguments_.some((argument) => argument.startsWith("dist/"))) return { ...options, exit: true };
    // A pattern of the command line takes the place of ours.
    const isPicked = arguments_.some((argument) => /^(-[gf]|--f?grep)/.test(argument));
    const isUsual = (name) => isPicked || !isIntegration(name);
    const names = allTests().filter({ fast: isFast, usual: isUsual, integration: isIntegration, long: hasLong }[set]);
    return {
        ...options,
        spec: names.map((name) => `dist/test/${name}`),
        ...(isPicked ? {} : { grep: LONG, invert: set !== "long" }),
        parallel: true,
        // Two workers for each core, because they often wait for pauses of the provider and for simulated time; but no more
        // than four: a container often sees cores that it may not use.
        jobs: Math.min(2 * availableParallelism(), 4),
    };
}

/** The tests of `test:integration` and `test:long`, each in one job of .ci/run. Only `--all` runs the extra jobs. */
function ciJobs() {
    const job = (isExtra, command) => `${isExtra ? "extra " : ""}tests ${command}`;
    const mocha = (batch) => `mocha ${batch.map((name) => `dist/test/${name}`).join(" ")}`;
    const shardJobs = (name, count) =>
        Array.from({ length: count + 1 }, (_, index) =>
            job(index > 0 || isSlow(name), `TEST_SHARD=${index}/${count} ${mocha([name])}`),
        );
    const { sharded = [], unsharded } = Object.groupBy(allTests(), (name) =>
        shardsOf(name) > 0 ? "sharded" : "unsharded",
    );
    const usual = unsharded.filter((name) => !isSlow(name));
    const { sampled = [], whole } = Object.groupBy(usual.filter(isIntegration), (name) =>
        isSampled(name) ? "sampled" : "whole",
    );
    const sampleJobs = (batch) => [
        job(false, `TEST_SAMPLE=only ${mocha(batch)} -g ${LONG} --invert`),
        job(true, `TEST_SAMPLE=rest ${mocha(batch)} -g ${LONG} --invert`),
    ];
    return [
        ...sharded.flatMap((name) => shardJobs(name, shardsOf(name))),
        ...batchesOf(sampled).flatMap(sampleJobs),
        ...batchesOf(whole).map((batch) => job(false, `${mocha(batch)} -g ${LONG} --invert`)),
        ...batchesOf(usual.filter(hasLong)).map((batch) => job(true, `${mocha(batch)} -g ${LONG}`)),
        ...unsharded.filter(isSlow).map((name) => job(true, mocha([name]))),
    ];
}

/** The files of a folder share a process, which saves each the time to load the provider. A process has one transport. */
function batchesOf(names) {
    const { runsInMemory } = require(fileOf("world/support/in-memory-files.js"));
    const keyOf = (name) => `${dirname(name)} ${runsInMemory(name)}`;
    return [...new Set(names.map(keyOf))].map((key) => names.filter((name) => keyOf(name) === key));
}

module.exports = { ciJobs, runOf };
