import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, it } from "mocha";
import { captureStages, TestCluster } from "../world/support/test-cluster";
import { root } from "../world/support/root";

interface Row {
    readonly stage: string;
    readonly when: string;
}

/** Rows of each section of the page, in order. */
function readPage(): ReadonlyMap<string, readonly Row[]> {
    const text = readFileSync(join(root, "docs", "development", "sequences.md"), "utf8");
    const sections = text.split(/^## /m).slice(1);
    return new Map(
        sections.map((section) => {
            const [title = "", ...lines] = section.split("\n");
            const rows = lines
                .filter((line) => line.startsWith("| "))
                .map((line) => line.split("|").map((field) => field.trim()))
                .filter(([, stage = ""]) => stage !== "Stage" && !/^-+$/.test(stage));
            return [title, rows.map(([, stage = "", when = ""]) => ({ stage, when }))];
        }),
    );
}

/** Names of the stages in the code, each a literal or a constant of its file. */
function stagesInCode(): { readonly names: ReadonlySet<string>; readonly unnamed: readonly string[] } {
    const names = new Set<string>();
    const unnamed: string[] = [];
    const folder = join(root, "provider");
    for (const file of readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((name) =>
        name.endsWith(".ts"),
    )) {
        const text = readFileSync(join(folder, file), "utf8");
        for (const { index } of text.matchAll(/\b(?:stage|loggedStage)\(/g)) {
            const call = /^\w+\(\s*(?:"(?<literal>[^"]*)"|(?<constant>[A-Z_]+)\b)/;
            const { literal, constant } = call.exec(text.slice(index))?.groups ?? {};
            const name = constant === undefined ? literal : textOf(constant, text);
            if (name === undefined) unnamed.push(`${file}: ${text.slice(index, index + 60).replace(/\s+/g, " ")}`);
            else names.add(name);
        }
    }
    return { names, unnamed };
}

function textOf(constant: string, file: string): string | undefined {
    return new RegExp(`^(?:export )?const ${constant} = "(?<text>[^"]*)";$`, "m").exec(file)?.groups?.["text"];
}

const page = readPage();

function rowsOf(section: string): readonly Row[] {
    const rows = page.get(section);
    assert.ok(rows !== undefined && rows.length > 0, `sequences.md has no table under "${section}"`);
    return rows;
}

/** The stages that ran are in the section, in its order; what is `always` there has run. */
function assertDescribed(section: string, ran: readonly string[], kind?: "controller" | "worker"): void {
    const otherKind = kind && { controller: /^W\b/, worker: /^C\b/ }[kind];
    const rows = rowsOf(section).filter(({ when }) => otherKind?.test(when) !== true);
    const unknown = ran.filter((stage) => !rows.some((row) => row.stage === stage));
    assert.deepEqual(unknown, [], `rows to add under "${section}" in sequences.md`);
    // The page says which stage has no place of its own among the others.
    const isInOrder = (stage: string): boolean =>
        !rows.some((row) => row.stage === stage && row.when.includes("concurrently"));
    const order = rows.map(({ stage }) => stage).filter((stage) => ran.includes(stage) && isInOrder(stage));
    assert.deepEqual(ran.filter(isInOrder), order, `the order of the stages under "${section}" in sequences.md`);
    const missing = rows.filter(({ stage, when }) => /^([CW]: )?always$/.test(when) && !ran.includes(stage));
    assert.deepEqual(missing, [], `stages that sequences.md says always run under "${section}"`);
}

describe("the page on sequences", function () {
    this.timeout("5m");
    let world: TestCluster;

    it("has a row for each stage in the code, and no other", () => {
        const { names, unnamed } = stagesInCode();
        assert.deepEqual(unnamed, [], "stages whose name cannot be read off the code: give it as a literal");
        const described = new Set([...page.values()].flatMap((rows) => rows.map(({ stage }) => stage)));
        const missing = [...names].filter((name) => !described.has(name)).sort();
        assert.deepEqual(missing, [], "stages that sequences.md does not describe");
        const extra = [...described].filter((name) => !names.has(name)).sort();
        assert.deepEqual(extra, [], "stages in sequences.md that are not in the code");
    });

    describe("says what really runs", () => {
        afterEach(() => world.close());

        for (const [kind, name] of [
            ["worker", "w1"],
            ["controller", "c3"],
        ] as const) {
            it(`when a ${kind} is added, rebuilt and removed`, async () => {
                world = await TestCluster.start(["c2"]);
                let made = { id: "", outs: {} };
                const added = await captureStages(async () => (made = await world.create(name)));
                assertDescribed("Adding a node", added, kind);
                await world.settle();

                world.sim.getHost(name).replaceWithBlankMachine({ keepsHostKey: true });
                await world.settle();
                const outs = await world.refresh(name, made);
                const rebuilt = await captureStages(
                    async () => (made = { ...made, outs: await world.update(name, made.id, outs) }),
                );
                const begin = rebuilt.length - added.length;
                assert.deepEqual(rebuilt.slice(begin), added, "the second half of a rebuild");
                const checks = added.slice(
                    0,
                    rebuilt.findIndex((stage, at) => stage !== added[at]),
                );
                assert.ok(checks.includes("checking reachability"), "a rebuild begins with the checks of a join");
                assertDescribed("Removing a node", rebuilt.slice(checks.length, begin), kind);
                await world.settle();

                const removed = await captureStages(async () =>
                    TestCluster.providerFor(name).delete(made.id, made.outs),
                );
                // The page has one row for both of these checks.
                removed.splice(removed.lastIndexOf("checking for losses"), 1);
                assert.ok(removed.includes("checking for losses"));
                assertDescribed("Removing a node", removed, kind);
            });
        }

        it("when a node is repaired", async () => {
            world = await TestCluster.start(["w1"]);
            const made = await world.create("w1");
            world.sim.getHost("w1").stopService();
            const outs = await world.refresh("w1", made);
            assertDescribed("Updating a node", await captureStages(async () => world.update("w1", made.id, outs)));
        });

        for (const name of ["w1", "c3"]) {
            it(`when settings of its k0s change (${name})`, async () => {
                world = await TestCluster.start(["c2", name]);
                const { id, outs } = await world.create(name);
                const more = {
                    installFlags: ["--debug"],
                    labels: { zone: "a" },
                    taints: ["a:NoSchedule"],
                    ...(name === "c3" && { k0sConfig: { spec: { telemetry: { enabled: false } } } }),
                };
                assertDescribed("Updating a node", await captureStages(async () => world.update(name, id, outs, more)));
            });
        }

        it("when the last controller goes", async () => {
            world = await TestCluster.start([]);
            const { id, outs } = await world.create("c1", { onLastController: "reset" });
            assertDescribed(
                "Removing the last controller",
                await captureStages(async () => TestCluster.providerFor("c1").delete(id, outs)),
            );
        });
    });
});
