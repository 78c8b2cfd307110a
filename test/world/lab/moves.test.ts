/** Tests `drain.rules` with CloudNativePG and Redis on the same workers, on volumes of local-path-provisioner. */
import assert from "node:assert/strict";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { it } from "mocha";
import type { DrainRule } from "pulumi-mke";
import { parse } from "yaml";
import { assertCluster } from "./checks";
import { ClientLogs } from "./client-logs";
import { addMachine, defaultProgram, type Release, releaseOf, timed } from "./default-cluster";
import { backgroundTasksOfSuite, describeOnDefaultCluster } from "./default-suite";
import { k0sUnderTest, type Lab } from "./lab";
import { assertKeysKept, claimsAndVolumes, startProvisioner, startRedis } from "./local-path";
import {
    buildPostgresImages,
    c1,
    destroyMachine,
    type Machine,
    machineAt,
    placeImage,
    runOn,
    w1,
    w2,
    w3,
    w4,
} from "./machines";
import * as postgres from "./postgres";

const TITLE = "moving local volumes";
const VARIABLES = ["CNPG_BINARY", "CNPG_MANIFEST", "LOCAL_PATH_BINARY", "LOCAL_PATH_MANIFEST"];
const [operator = "", operatorManifest = "", provisioner = "", provisionerManifest = ""] = VARIABLES.map(
    (name) => process.env[name],
);

const MOVE: DrainRule = { volumes: "move" };
const RECREATE_POSTGRES: DrainRule = {
    selector: "cnpg.io/cluster=pg",
    volumes: "recreate",
    synced: [`k0s kubectl -n "$NAMESPACE" exec "$POD" -c postgres -- psql app -c 'select count(*) from rows'`],
};
const [w5, w6, w7] = [machineAt("w5", 25), machineAt("w6", 26), machineAt("w7", 27)];

async function addWorkers(...workers: Machine[]): Promise<void> {
    for (const machine of workers) {
        if (machine !== w1) await addMachine(machine);
        await placeImage(machine, postgres.IMAGES);
    }
}

function declareTests(lab: () => Lab): void {
    let release: Release;
    let logs: ClientLogs;
    let storage: string[];
    const backgroundTasks = backgroundTasksOfSuite();

    function program(workers: readonly Machine[], ...rules: DrainRule[]): PulumiFn {
        const pool = { drain: { rules } };
        return defaultProgram({ controllers: [c1], workers, release, pool });
    }

    async function assertReplaced(old: readonly Machine[], workers: readonly Machine[], since: number): Promise<void> {
        await postgres.assertInstancesOn(workers);
        console.log(`lab: ${postgres.describeWrites(await logs.requests(), since)}`);
        await postgres.assertRowsKept(await logs.requests(), workers.length);
        await assertKeysKept();
        await assertCluster({ controllers: [c1], workers, blank: old });
        for (const machine of old) await destroyMachine(machine);
    }

    it("runs a CloudNativePG pair and a Redis pair on two workers", async () => {
        release = await releaseOf(k0sUnderTest());
        await buildPostgresImages(operator, postgres.IMAGES, provisioner);
        await addWorkers(w1, w2);
        await timed("the bootstrap", () => lab().engine.up(program([w1, w2])));
        await startProvisioner(provisionerManifest);
        await Promise.all([
            startRedis(),
            postgres.startOperator(operatorManifest).then(() => postgres.startDatabase(2, "local-path")),
        ]);
        logs = new ClientLogs([w1, w2, w3, w4, w5, w6, w7], postgres.WRITERS);
        backgroundTasks.push(logs);
        storage = await claimsAndVolumes();
    });

    it("replaces all workers in one run, and keeps every claim, key and acknowledged row", async () => {
        await addWorkers(w3, w4);
        const since = Date.now();
        await timed("the replacement", () => lab().engine.up(program([w3, w4], MOVE)));
        await assertReplaced([w1, w2], [w3, w4], since);
        assert.deepEqual(await claimsAndVolumes(), storage);
    });

    it("completes a replacement that was killed while a PersistentVolume was deleted", async () => {
        const { engine } = lab();
        await addWorkers(w5, w6);
        const since = Date.now();
        await timed("the killed run", async () => {
            const run = engine.up(program([w5, w6], MOVE)).then(() => assert.fail("the run was not killed"));
            const watch = "k0s kubectl get pv --watch-only --output-watch-events";
            await Promise.race([runOn(c1, `grep -m 1 'DELETED.*/pg-' <(${watch} 2>/dev/null)`), run]);
            lab().killRun();
            await assert.rejects(run, { name: "CommandError" });
        });
        assert.match((await claimsAndVolumes()).join(), /Lost/);
        await engine.cancel();
        await timed("the repeated run", () => engine.up(program([w5, w6], MOVE)));
        await assertReplaced([w3, w4], [w5, w6], since);
        assert.deepEqual(await claimsAndVolumes(), storage);
    });

    it("refuses in the live preview if only PostgreSQL has a rule, and prints a rule that moves Redis", async () => {
        const { engine } = lab();
        await addWorkers(w7);
        const refusal = await engine.preview(program([w6, w7], RECREATE_POSTGRES)).then(() => "", String);
        assert.match(refusal, /error: [^]*claim default\/data-redis-\d.* exists only on Node w5/);
        const printed = parse(/To copy the data.*:\n +(\{.*\})/.exec(refusal)?.[1] ?? "") as DrainRule;
        assert.deepEqual(printed, { namespace: "default", selector: "app=redis", volumes: "move" });
        const since = Date.now();
        await timed("the replacement with both rules", () => engine.up(program([w6, w7], printed, RECREATE_POSTGRES)));
        await assertReplaced([w5], [w6, w7], since);
    });
}

const missing = VARIABLES.find((name) => process.env[name] === undefined);
if (missing === undefined) describeOnDefaultCluster(TITLE, [c1], declareTests);
else console.log(`lab: skipped "${TITLE}", ${missing} is not set`);
