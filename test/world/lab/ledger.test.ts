/** Takes a large SQLite file, which is written to all the time, through the ways in which its node can leave. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import type { DrainRule } from "pulumi-mke";
import { assertCluster, eventually } from "./checks";
import { longestGapSeconds } from "./client-logs";
import { addMachine, defaultProgram, type Release, releaseOf, timed } from "./default-cluster";
import { describeOnDefaultCluster } from "./default-suite";
import { kubectl } from "./inspect";
import { k0sUnderTest, type Lab } from "./lab";
import { startProvisioner } from "./local-path";
import {
    buildPostgresImages,
    c1,
    destroyMachine,
    type Machine,
    placeImage,
    readLabFile,
    runOn,
    w1,
    w2,
    w3,
    w4,
} from "./machines";
import { apply } from "./pods";
import { IMAGES } from "./postgres";

const TITLE = "a SQLite file on a local volume";
const { LOCAL_PATH_BINARY: provisioner = "", LOCAL_PATH_MANIFEST: manifest = "" } = process.env;
const MOVE: DrainRule[] = [{ volumes: "move" }];

const sql = (query: string) => kubectl(c1, `exec ledger-0 -- sqlite3 -cmd '.timeout 60000' /data/db '${query}'`);
const toRows = (text: string) => text.split("\n").filter(Boolean).map(Number);
const acknowledgedOn = async (machine: Machine) => toRows(await runOn(machine, "cat /srv/ledger/rows"));

async function addWorker(machine: Machine): Promise<void> {
    if (machine !== w1) await addMachine(machine);
    await placeImage(machine, IMAGES);
}

function declareTests(lab: () => Lab): void {
    let release: Release;
    const acknowledged: number[] = [];

    function program(workers: readonly Machine[], rules = MOVE): PulumiFn {
        const controlPlane = { onDestroy: "reset" } as const;
        return defaultProgram({ controllers: [c1], workers, release, controlPlane, pool: { drain: { rules } } });
    }

    async function assertMoved(from: Machine, to: Machine): Promise<void> {
        await eventually(30, () => acknowledgedOn(to));
        acknowledged.push(...(await acknowledgedOn(from)));
        const since = await acknowledgedOn(to);
        let stored = new Set<number>();
        await eventually(90, async () => void (stored = new Set(toRows(await sql("select t from rows")))));
        assert.deepEqual(
            [...acknowledged, ...since].filter((row) => !stored.has(row)),
            [],
        );
        assert.equal((await sql("pragma quick_check")).trim(), "ok");
        const gap = longestGapSeconds([...acknowledged.slice(-1), ...since].map((seconds) => seconds * 1000));
        const report = new RegExp(`moved claim default/data-ledger-0 .* to ${to.name}.*`).exec(
            lab().engine.output.join(""),
        );
        console.log(
            `lab: ${stored.size} rows, none for ${gap} s; ${report?.[0] ?? assert.fail("the move was not reported")}`,
        );
        await assertCluster({ controllers: [c1], workers: [to], blank: [from] });
        await destroyMachine(from);
    }

    it("writes to a file of 1 GiB", async () => {
        release = await releaseOf(k0sUnderTest());
        await buildPostgresImages("", IMAGES, provisioner);
        await addWorker(w1);
        await timed("the bootstrap", () => lab().engine.up(program([w1])));
        await startProvisioner(manifest);
        await apply(c1, await readLabFile("ledger.yaml"));
        await kubectl(c1, "rollout status statefulset/ledger --timeout=300s");
        await eventually(90, () => sql("select 1"));
        await sql("create table ballast as select randomblob(1048576) from generate_series(1, 1024)");
    });

    it("keeps every acknowledged row when its worker is replaced", async () => {
        await addWorker(w2);
        await timed("the replacement", () => lab().engine.up(program([w2])));
        await assertMoved(w1, w2);
    });

    it("keeps every row that is written after k0s has stopped", async () => {
        const { engine } = lab();
        await sql("drop table ballast; vacuum");
        await runOn(w2, "systemctl stop k0sworker");
        const { length } = await acknowledgedOn(w2);
        await addWorker(w3);
        await eventually(120, async () => assert.match(await kubectl(c1, "get node w2"), /NotReady/));
        assert.ok((await acknowledgedOn(w2)).length > length + 10, "the container has stopped with k0s");
        await timed("the replacement of the broken worker", () => engine.up(program([w3])));
        await assertMoved(w2, w3);
    });

    it("moves in a targeted destroy, which is refused while no other worker exists", async () => {
        const { engine } = lab();
        const target = [await engine.urnOf("pool-w3")];
        await assert.rejects(engine.destroy({ target }), /data-ledger-0[^]*because the cluster may stay/);
        await addWorker(w4);
        await engine.up(program([w3, w4]));
        await timed("the targeted destroy", () => engine.destroy({ target }));
        await assertMoved(w3, w4);
    });

    it("does not hold up the destroy of the whole cluster", async () => {
        await timed("the destroy", () => lab().engine.destroy({ parallel: 1 }));
        for (const machine of [c1, w4]) assert.equal((await runOn(machine, "ls -A /var/lib/k0s")).trim(), "");
    });
}

if (provisioner !== "" && manifest !== "") describeOnDefaultCluster(TITLE, [c1], declareTests);
else console.log(`lab: skipped "${TITLE}", LOCAL_PATH_BINARY or LOCAL_PATH_MANIFEST is not set`);
