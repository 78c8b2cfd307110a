// @shards 6
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { reportedSentence } from "../../../provider/model/drift-sentences";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { root } from "../../world/support/root";
import { wordsOf } from "../../world/engine/audit";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import type { DriftRow, Origin, Role } from "../../world/engine/drift/row";
import { DRIFT_TABLE } from "../../world/engine/drift/table";

/** The scene adopts c1, c2 and w1. Its next `up` joins c3 and w2. */
const HOSTS = { controller: { adopted: "c2", joined: "c3" }, worker: { adopted: "w1", joined: "w2" } };
const ORIGINS = ["joined", "adopted"] as const;

function storedDrift({ stack }: Scene): string[] {
    return [...stack.state.values()].flatMap(({ outs }) => (outs["drift"] as string[] | undefined) ?? []);
}

/** The refresh must fail if, and only if, it finds drift. */
async function refreshedDrift(scene: Scene): Promise<string[]> {
    const errors = await scene.refresh({ expectNoChanges: true });
    const drift = storedDrift(scene);
    assert.match(errors, drift.length === 0 ? /^$/ : /^pulumi: no changes were expected/);
    for (const entry of drift) assertPrintedOnce(scene, entry);
    return drift;
}

function assertPrintedOnce({ log }: Scene, entry: string): void {
    const label = entry.startsWith(reportedSentence("")) ? ": warning: " : ": drift: ";
    assert.equal(
        log.filter((line) => line.includes(label) && wordsOf(line).includes(wordsOf(entry))).length,
        1,
        log.join("\n"),
    );
}

function patternOf(message: string): RegExp {
    return new RegExp(message.replace(/[.*+?^${}()|[\]\\]/g, "\\$&").replace(/<\w+>/g, ".+"));
}

async function playRow(scene: Scene, row: DriftRow, role: Role, origin: Origin, program: SceneProgram): Promise<void> {
    const host = scene.sim.getHost(HOSTS[role][origin]);
    const outcome = typeof row.outcome === "string" ? row.outcome : row.outcome[origin];
    const undo = (await row.make(host, scene)) ?? row.undo;
    const { daemon } = host.units;

    const drift = await refreshedDrift(scene);
    const entry = drift.find((text) => patternOf(row.message).test(text));
    assert.ok(entry !== undefined, `${host.name} has this drift: ${drift.join("; ")}`);
    assert.equal(entry.startsWith(reportedSentence("")), outcome === "reported", entry);

    const files = host.files.inventory();
    await scene.up(program, outcome === "reported" ? { expectNoChanges: true } : {});
    assert.equal(host.units.daemon !== daemon, outcome === "restarted", `whether k0s was started on ${host.name}`);
    if (outcome === "reported") {
        assert.deepEqual(host.files.inventory(), files);
        assertPrintedOnce(scene, entry);
        assert.equal(await scene.preview(program, { expectNoChanges: true }), "");
        assertPrintedOnce(scene, entry);
        assert.deepEqual([storedDrift(scene), await refreshedDrift(scene)], [drift, drift]);
        assert.ok(typeof undo === "function", "the row must say how an administrator repairs it");
        await (undo as NonNullable<DriftRow["undo"]>)(host, scene);
    } else {
        assert.deepEqual(storedDrift(scene), []);
        const restarts = outcome === "restarted" && daemon !== undefined;
        assert.match(
            scene.log.join("\n"),
            restarts ? /Effect: repaired; k0s restarts/ : /Effect: repaired without a restart/,
        );
    }

    host.powerOff();
    host.powerOn();
    await scene.wait(90);
    assert.deepEqual(await refreshedDrift(scene), []);
    assert.deepEqual(scene.erased, []);
}

/** Plays the row on the node of each origin in turn. */
function sceneOf(row: DriftRow, role: Role, origins: readonly Origin[], tag = ""): SceneCase {
    const { inputs = {} } = row;
    const isWorker = role === "worker";
    const program = isWorker
        ? { cp: "c1", pools: { pool: "w1 w2" }, args: { pool: inputs } }
        : { cp: "c1 c2 c3", plane: inputs };
    return {
        title: `${row.change}: ${origins.join(" and ")} ${role}${tag}`,
        start: isWorker ? { cp: "c1", pools: { pool: "w1" } } : { cp: "c1 c2" },
        async play(scene) {
            row.prepare?.(scene);
            await scene.up(program);
            // One of two controllers defers its restart until the third has joined.
            if (storedDrift(scene).length > 0) await scene.up(program);
            assert.deepEqual(await refreshedDrift(scene), []);
            for (const origin of origins) await playRow(scene, row, role, origin, program);
        },
    };
}

/** CI always plays a row's first combination of role and origin. The others are long. */
function scenesOf(row: DriftRow): SceneCase[] {
    const { roles = ["worker", "controller"], origins = ORIGINS } = row;
    return roles.flatMap((role, index) => {
        const [first, others] = index === 0 ? [origins.slice(0, 1), origins.slice(1)] : [[], origins];
        return [
            ...(first.length > 0 ? [sceneOf(row, role, first)] : []),
            ...(others.length > 0 ? [sceneOf(row, role, others, " @long")] : []),
        ];
    });
}

describeScenes(
    "each kind of drift, through a refresh, an up, a reboot and another refresh",
    __filename,
    DRIFT_TABLE.flatMap(scenesOf),
);

if (require.main?.filename !== __filename) {
    describe("docs/development/drift.md", () => {
        it("shows the table of drift", () => {
            const lines = readFileSync(join(root, "docs/development/drift.md"), "utf8").match(/^\|.*\|$/gm) ?? [];
            assert.deepEqual(
                lines.slice(2).map((line) => line.split(/ *\| */).slice(1, -1)),
                DRIFT_TABLE.map(({ change, message, up }) => [change, `\`${message}\``, up]),
            );
        });
    });
}
