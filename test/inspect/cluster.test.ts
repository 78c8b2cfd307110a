import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { ConnectionError } from "../../provider/basics/errors";
import { parseClusterQueryInputs, queryCluster } from "../../provider/inspect";
import type { RawObject } from "../../provider/model/raw-object";
import { type Simulation, startSimulation } from "../world/sim";
import { READ_ONLY_SCRIPTS } from "../world/support/read-only-scripts";

const ASKER = { name: "test", onLogLine: () => undefined };

describe("a look at a cluster", () => {
    let sim: Simulation;

    before(async () => {
        sim = await startSimulation();
        for (const name of ["c1", "c2", "c3", "w1"]) {
            sim.addHost(name, { address: `10.72.0.1${name.startsWith("w") ? 9 : name.slice(1)}` });
        }
        sim.bootstrapController("c1");
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        sim.addJoinedNode("w1", "worker");
    });
    after(() => sim.close());

    const given = (more: RawObject = {}): RawObject => {
        const connection = sim.connectionArgs("c1");
        return { cluster: { controllers: [{ host: sim.getHost("c1").address }] }, connection, ...more };
    };

    it("finds all of it through one controller, and writes nothing", async () => {
        const began = sim.events.length;
        const found = await queryCluster(parseClusterQueryInputs(given()), ASKER);
        assert.equal(found?.id, sim.cluster.id);
        assert.deepEqual(found.members.map(({ name, healthy }) => [name, healthy]).sort(), [
            ["c1", true],
            ["c2", true],
            ["c3", true],
        ]);
        assert.deepEqual(found.nodes.map(({ name }) => name).sort(), ["c1", "c2", "c3", "w1"]);
        assert.deepEqual([found.ghosts, found.locks, found.operations, found.canLoseController], [[], [], [], true]);
        const events = sim.events.slice(began);
        assert.deepEqual([...new Set(events.map(({ host }) => host))], ["c1"]);
        assert.ok(events.every(({ kind, detail }) => kind === "program" && READ_ONLY_SCRIPTS.has(detail)));
    });

    it("leaves nothing open that would keep a program alive", async () => {
        const program = `
            const { parseClusterQueryInputs, queryCluster } = require(${JSON.stringify(require.resolve("../../provider/inspect"))});
            const open = () => process.getActiveResourcesInfo().filter((name) => /TCP/.test(name)).length;
            const look = async () => {
                const found = await queryCluster(parseClusterQueryInputs(JSON.parse(process.env.GIVEN)), { name: "test", tell() {} });
                // What was closed goes with the next turns of the event loop.
                for (let turn = 0; turn < 1000 && open() > 0; turn += 1) await new Promise(setImmediate);
                console.log(found.id, open());
            };
            void look();`;
        const { stdout } = await promisify(execFile)(process.execPath, ["-e", program], {
            env: { ...process.env, GIVEN: JSON.stringify(given()) },
        });
        assert.equal(stdout, `${sim.cluster.id} 0\n`);
    });

    it("is an error where nobody answers, and undefined where it is optional", async () => {
        const gone = { cluster: { controllers: [{ host: "10.72.0.200" }] }, timeout: 1 };
        await assert.rejects(queryCluster(parseClusterQueryInputs(given(gone)), ASKER), ConnectionError);
        assert.equal(await queryCluster(parseClusterQueryInputs(given({ ...gone, optional: true })), ASKER), undefined);
    });
});
