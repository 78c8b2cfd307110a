"use strict";

/**
 * Which tests each command runs, of all but those of `test/may-be-skipped.json`:
 *
 * - `npm run test:fast`: the files that load no simulation, no engine and no real program of the machine.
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

/** A file that loads one of these is not fast. */
const WORLD = [
    "world/sim/",
    "world/support/dynamic-provider.js",
    "world/support/engine.js",
    "world/support/prerequisites.js",
    "world/support/registry-server.js",
];

/** Files that `npm test` leaves to `npm run test:integration`, so that it takes about five minutes on two cores. */
const INTEGRATION = [
    /^(scenes|world\/sim)\//,
    /^operations\/(upgrade|version-checks|reverted-update|restart-triggers|living-node|backups|layout)/,
    /^(cli\/restore|preview\/live-existing|docs\/sequences)/,
];

/** Exceptions, so that `npm test` takes a cluster through its life cycle and replaces a node with the real engine. */
const SMOKE = ["scenes/lifecycle/api-addresses.test.js", "scenes/replacement/replacement.e2e.test.js"];

/** The longest files first, so that no worker is left with one of them in the end. */
const FIRST = ["scenes/interrupted/killed", "scenes/matrix/", "scenes/configurations/", "scenes/", "world/sim/"];

/** The number of jobs of `.ci/run --all` that share the long tests of a slow file; see test/world/support/shards.ts. */
const SHARDS = {
    "operations/upgrade-paths.test.js": 3,
    "scenes/bootstrap/bootstrap.test.js": 3,
    "scenes/configurations/configurations.test.js": 3,
    "scenes/drift/table.test.js": 6,
    "scenes/rollout/combined-edits.e2e.test.js": 4,
    "scenes/rollout/combined-upgrades.e2e.test.js": 4,
    "scenes/lifecycle/components.e2e.test.js": 2,
    "scenes/dead-nodes/dead-machines.e2e.test.js": 3,
    "scenes/removal/declared-cluster.e2e.test.js": 3,
    "scenes/drift/drift.e2e.test.js": 2,
    "scenes/joining/failed-create.e2e.test.js": 2,
    "scenes/replacement/fixed-addresses.e2e.test.js": 2,
    "scenes/replacement/machine-guards.e2e.test.js": 3,
    "scenes/interrupted/gone-wrong.e2e.test.js": 4,
    "scenes/security/keys.e2e.test.js": 2,
    "scenes/interrupted/killed.e2e.test.js": 4,
    "scenes/interrupted/killed-between.e2e.test.js": 2,
    "scenes/languages/languages.e2e.test.js": 4,
    "scenes/lifecycle/life.e2e.test.js": 2,
    "scenes/removal/listed-hosts.e2e.test.js": 3,
    "scenes/preview/live-preview.e2e.test.js": 3,
    "scenes/scale/many-nodes.e2e.test.js": 2,
    "scenes/drift/outside.e2e.test.js": 2,
    "scenes/languages/plugin.e2e.test.js": 3,
    "scenes/removal/removal.e2e.test.js": 3,
    "scenes/restore/restore.e2e.test.js": 1,
    "scenes/rollout/upgrade.e2e.test.js": 1,
    "scenes/examples/clouds.test.js": 4,
    "scenes/examples/machines.test.js": 2,
    "scenes/interrupted/killed.test.js": 7,
    "scenes/interrupted/killed-lost.test.js": 2,
    "scenes/interrupted/killed-successor.test.js": 3,
    "scenes/interrupted/killed-upgrade.test.js": 5,
    "scenes/interrupted/others-at-work.test.js": 2,
    "scenes/matrix/matrix.test.js": 3,
    "scenes/rollout/rollout.test.js": 11,
    "scenes/states/states.test.js": 9,
};

/**
 * Slow files that only `.ci/run --all` runs. Of any other file, `.ci/run` runs the tests that are not long.
 * test/docs/short-list.test.ts checks that each safety rule keeps a main test.
 */
const ONLY_WITH_ALL = [
    "operations/layout.test.js",
    "operations/upgrade-images.test.js",
    "scenes/concurrency/join-during-removal.test.js",
    "scenes/drift/blocked-repairs.test.js",
    "scenes/drift/new-machine-id.test.js",
    "scenes/drift/outside.e2e.test.js",
    "scenes/drift/safe-repairs.test.js",
    "scenes/drift/values.test.js",
    "scenes/drift/wiped-bystanders.test.js",
    "scenes/examples/clouds.test.js",
    "scenes/examples/machines.test.js",
    "scenes/interrupted/killed-between.e2e.test.js",
    "scenes/interrupted/killed-lost.test.js",
    "scenes/joining/failed-create.e2e.test.js",
    "scenes/preview/blocked-previews.test.js",
    "scenes/replacement/fixed-successors.test.js",
    "scenes/replacement/new-controller-hosts.e2e.test.js",
    "scenes/replacement/rebuild.e2e.test.js",
    "scenes/replacement/secret-hosts.test.js",
    "scenes/replacement/stranded-workers.test.js",
    "scenes/restore/restore.e2e.test.js",
    "scenes/rollout/combined-edits.e2e.test.js",
    "scenes/rollout/combined-upgrades.e2e.test.js",
    "scenes/scale/large-cluster.test.js",
    "scenes/scale/many-nodes.e2e.test.js",
    "scenes/settings/agent-rollouts.test.js",
    "scenes/settings/drop-in-combinations.test.js",
    "scenes/settings/drop-in-interruptions.test.js",
    "scenes/settings/drop-ins.test.js",
    "scenes/settings/helm.test.js",
    "scenes/settings/reinstall.e2e.test.js",
    "scenes/settings/rollback-evidence.test.js",
    "scenes/workloads/inherited-rules.test.js",
];

const root = dirname(__dirname);
const tests = join(root, "dist", "test");
const fileOf = (name) => join(tests, name);

/** What was compiled of a file that is there no longer is no test of ours. */
const hasSource = (name) => existsSync(join(root, "test", name.replace(/js$/, "ts")));

/** Names below `dist/test`. */
function allTests() {
    const left = Object.keys(folders).map((folder) => `${folder}/`);
    const rank = (name) => FIRST.findIndex((start) => name.startsWith(start)) + 1 || FIRST.length + 1;
    return readdirSync(tests, { recursive: true, encoding: "utf8" })
        .map((name) => name.replaceAll(sep, "/"))
        .filter((name) => name.endsWith(".test.js") && hasSource(name) && !left.some((start) => name.startsWith(start)))
        .sort((one, other) => rank(one) - rank(other) || one.localeCompare(other));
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

function isFast(name) {
    const world = WORLD.map(fileOf);
    return [...loadedBy(fileOf(name))].every((file) => !world.some((start) => file.startsWith(start)));
}

function isIntegration(name) {
    return INTEGRATION.some((pattern) => pattern.test(name)) && !SMOKE.includes(name) && !isFast(name);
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
    const isSlow = (name) => ONLY_WITH_ALL.includes(name);
    const shardsOf = (name) =>
        Array.from({ length: SHARDS[name] + 1 }, (_, index) =>
            job(index > 0 || isSlow(name), `TEST_SHARD=${index}/${SHARDS[name]} ${mocha([name])}`),
        );
    const unsharded = allTests().filter((name) => !(name in SHARDS));
    const usual = unsharded.filter((name) => !isSlow(name));
    return [
        ...Object.keys(SHARDS).flatMap(shardsOf),
        ...batchesOf(usual.filter(isIntegration)).map((batch) => job(false, `${mocha(batch)} -g ${LONG} --invert`)),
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
