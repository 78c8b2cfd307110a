/** Upgrades the package under a stack that release 0.15.0 has created with the shortest program. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { root } from "../support/root";
import { assertCluster, eventually, waitForStableNodes } from "./checks";
import { k0sInvocationIds } from "./inspect";
import { describeOnOwnLab, folderOfSuite } from "./lab";
import { c1, CONTROLLER_FLAGS, type Machine, PREFLIGHT, readLabFile, runOn, w1, WORKER_FLAGS } from "./machines";
import { apply, readyPodsOf } from "./pods";

const RELEASE = `git+${pathToFileURL(root).href}#e9e12eb2`;
const DATA = "/srv/volumes/db/rows";

describeOnOwnLab("a stack of release 0.15.0, after an upgrade of the package", { controllers: [c1] }, (lab) => {
    const folder = folderOfSuite("pulumi-mke-upgrade");

    /** Returns the exit status, and the output with its whitespace collapsed. */
    async function run(commands: string): Promise<{ status: number; output: string }> {
        const { status, stdout } = await lab().engine.shell(
            `set -e; exec 2>&1; cd ${folder}; unset PULUMI_STACK; ${commands}`,
        );
        console.log(`$ ${commands}\n${stdout}`);
        return { status, output: stdout.replace(/\s+/g, " ") };
    }

    function saveProgram(workers: readonly Machine[]): Promise<void> {
        const shared = { connection: lab().connection, cluster: { controllers: [c1.address] }, preflight: PREFLIGHT };
        const declare = (type: string, { name, address }: Machine, inputs: object): string =>
            `new mke.${type}("${name}", ${JSON.stringify({ ...shared, host: address, ...inputs })});`;
        const lines = [
            'const mke = require("pulumi-mke");',
            declare("MkeControllerNode", c1, { installFlags: CONTROLLER_FLAGS }),
            ...workers.map((one) =>
                declare("MkeWorkerNode", one, { installFlags: WORKER_FLAGS, labels: { zone: "a" } }),
            ),
        ];
        return writeFile(join(folder, "index.js"), lines.join("\n"));
    }

    it("is created by that release, and gets a database with its only volume on the worker", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        await lab().placeImage(w1);
        await writeFile(join(folder, "Pulumi.yaml"), "name: shop\nruntime: nodejs\n");
        await writeFile(join(folder, "package.json"), '{ "private": true }');
        await saveProgram([w1]);
        const created = await run(`npm install "${RELEASE}" @pulumi/pulumi; pulumi stack init prod; pulumi up --yes`);
        assert.equal(created.status, 0);

        // A new Node is briefly NotReady, and so are its pods.
        await waitForStableNodes(c1);
        await runOn(w1, `mkdir -p $(dirname ${DATA}); echo 42 >${DATA}`);
        // Only the volume and the StatefulSet: a disruption budget would stop the removal by itself.
        const [volume, database] = (await readLabFile("volumes.yaml")).split("\n---\n");
        await apply(c1, `${volume}\n---\n${database}\n`);
        await eventually(120, async () => assert.equal((await readyPodsOf(c1, "storage")).length, 1));
    });

    it("has an empty preview, and no drift", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const invocationIds = await k0sInvocationIds([c1, w1]);
        assert.equal((await run(`npm install "./$(npm pack --silent --ignore-scripts "${root}")"`)).status, 0);

        assert.equal((await run("pulumi up --yes --expect-no-changes")).status, 0);
        assert.equal((await run("pulumi refresh --preview-only --expect-no-changes")).status, 0);

        assert.deepEqual(await k0sInvocationIds([c1, w1]), invocationIds);
    });

    it("refuses to erase the worker that the program drops", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        await saveProgram([]);

        for (const command of ["pulumi up --yes", "pulumi up --yes --skip-preview"]) {
            const { status, output } = await run(command);
            assert.notEqual(status, 0);
            assert.match(output, /exists only on Node w1/);
        }

        assert.equal(await runOn(w1, `cat ${DATA}`), "42\n");
        assert.equal((await readyPodsOf(c1, "storage")).length, 1);
        await assertCluster({ controllers: [c1], workers: [w1] });
    });
});
