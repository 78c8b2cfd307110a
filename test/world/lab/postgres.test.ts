/** Tests that replacing workers loses no data of a CloudNativePG database on local volumes. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import type { MkeWorkerPoolArgs } from "pulumi-mke";
import { assertCluster, eventually } from "./checks";
import { ClientLogs } from "./client-logs";
import { addMachine, defaultProgram, type Release, releaseOf, timed } from "./default-cluster";
import { backgroundTasksOfSuite, describeOnDefaultCluster } from "./default-suite";
import { cordonedNodes } from "./inspect";
import { k0sUnderTest, type Lab } from "./lab";
import { buildPostgresImages, c1, destroyMachine, type Machine, machineAt, w1 } from "./machines";
import * as postgres from "./postgres";

const TITLE = "a CloudNativePG database on local volumes";
const { CNPG_BINARY, CNPG_MANIFEST } = process.env;

type Pool = Partial<MkeWorkerPoolArgs>;
/** Lets a drain delete the claims of a node's local volumes, so that the operator recreates the instance elsewhere. */
const RECREATE: Pool = { drain: { rules: [{ volumes: "recreate", synced: "ready" }] } };
/** Refuses a removal that would lose a volume or a Ready replica. */
const WITHOUT_RULE: Pool = {};

/** Four generations of workers. Each replacement gets new machines, and the old ones are deleted with their disks. */
const [first, second, third, fourth] = [workersFrom(1), workersFrom(4), workersFrom(7), workersFrom(10)];

/** Returns three workers with consecutive numbers. */
function workersFrom(start: number): Machine[] {
    return [start, start + 1, start + 2].map((number) => machineAt(`w${number}`, 20 + number));
}

async function addWorkers(workers: readonly Machine[]): Promise<void> {
    for (const machine of workers) {
        if (machine.name !== w1.name) await addMachine(machine);
        await postgres.prepareForPostgres(machine);
    }
}

function declareTests(lab: () => Lab, binary: string, manifest: string): void {
    let release: Release;
    let logs: ClientLogs | undefined;
    const backgroundTasks = backgroundTasksOfSuite();
    const writes = () => (logs ?? assert.fail("the writers have not started")).requests();

    function program(workers: readonly Machine[], pool: Pool): PulumiFn {
        return defaultProgram({ controllers: [c1], workers, release, pool });
    }

    const up = (step: string, workers: readonly Machine[], pool: Pool) =>
        timed(step, () => lab().engine.up(program(workers, pool)));

    /** Asserts that the database runs on these workers, accepts writes and has lost none. Prints the failed writes. */
    async function assertDatabaseOn(workers: readonly Machine[], since: number): Promise<void> {
        const end = Date.now();
        await postgres.assertInstancesOn(workers);
        await eventually(30, async () => {
            const isWritable = (await writes()).some(({ time, isServed }) => isServed && time > end);
            assert.ok(isWritable, "no write is acknowledged");
        });
        console.log(`lab: ${postgres.describeWrites(await writes(), since)}`);
        await postgres.assertRowsKept(await writes());
    }

    async function assertReplaced(old: readonly Machine[], workers: readonly Machine[], since: number): Promise<void> {
        await assertDatabaseOn(workers, since);
        await assertCluster({ controllers: [c1], workers, blank: old });
        for (const machine of old) await destroyMachine(machine);
    }

    it("runs three instances, and a writer on each worker", async () => {
        release = await releaseOf(k0sUnderTest());
        await buildPostgresImages(binary, postgres.IMAGES);
        await addWorkers(first);
        await up("the bootstrap", first, RECREATE);
        await postgres.createVolumes(first);
        await timed("the start of the operator", () => postgres.startOperator(manifest));
        await timed("the start of the database", postgres.startDatabase);
        logs = new ClientLogs([...first, ...second, ...third, ...fourth], postgres.WRITERS);
        backgroundTasks.push(logs);
        await assertDatabaseOn(first, Date.now());
    });

    it('refuses to drop the old workers of a two-run replacement under "strict", in the live preview too', async () => {
        const both = [...first, ...second];
        await addWorkers(second);
        await postgres.createVolumes(second);
        await up("the addition", both, WITHOUT_RULE);
        const [before, since] = [await postgres.podsAndClaims(), Date.now()];
        const refusal = /error: [^]*claim default\/pg-\d.* exists only on Node w[123]/;
        await timed("the live preview", () =>
            assert.rejects(lab().engine.preview(program(second, WITHOUT_RULE)), refusal),
        );
        await timed("the refusal", () => assert.rejects(lab().engine.up(program(second, WITHOUT_RULE)), refusal));
        assert.deepEqual(await postgres.podsAndClaims(), before);
        assert.deepEqual(await cordonedNodes(c1), []);
        await assertCluster({ controllers: [c1], workers: both });
        await assertDatabaseOn(first, since);
    });

    it('drops the unused new workers under "strict"', async () => {
        const since = Date.now();
        await up("the revert", first, WITHOUT_RULE);
        await assertReplaced(second, first, since);
    });

    it("replaces all workers in one run, and loses no acknowledged row", async () => {
        await addWorkers(third);
        await postgres.createVolumes(third);
        await timed("the live preview", () => lab().engine.preview(program(third, RECREATE)));
        const since = Date.now();
        await up("the replacement", third, RECREATE);
        await assertReplaced(first, third, since);
    });

    it("completes a replacement that was killed when it deleted a claim, and loses no acknowledged row", async () => {
        const { engine } = lab();
        await addWorkers(fourth);
        await postgres.createVolumes(fourth);
        const since = Date.now();
        await timed("the killed run", async () => {
            const run = engine.up(program(fourth, RECREATE)).then(() => assert.fail("the run was not killed"));
            const claim = await Promise.race([postgres.firstDeletedClaim(), run]);
            lab().killRun();
            await assert.rejects(run, { name: "CommandError" });
            console.log(
                `lab: killed the run after it deleted ${claim}\n${(await postgres.podsAndClaims()).join("\n")}`,
            );
        });
        await engine.cancel();
        await up("the repeated run", fourth, RECREATE);
        await assertReplaced(third, fourth, since);
    });
}

if (CNPG_BINARY === undefined || CNPG_MANIFEST === undefined)
    console.log(`lab: skipped "${TITLE}", CNPG_BINARY or CNPG_MANIFEST is not set`);
else describeOnDefaultCluster(TITLE, [c1], (lab) => declareTests(lab, CNPG_BINARY, CNPG_MANIFEST));
