import assert from "node:assert/strict";
import { promises as dns } from "node:dns";
import { mock } from "node:test";
import { describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { check } from "../../provider/inputs/check";
import { parseKubeconfigInputs, fetchKubeconfig } from "../../provider/inspect";
import type { RawObject } from "../../provider/model/raw-object";
import { startSimulation } from "../world/sim";
import { checkAndCreate } from "../world/sim/node-inputs";
import { hardenedConnection } from "../world/support/hardened-access";
import { MINIMAL_INPUTS } from "../world/support/node-builders";
import { controller, newRun, worker } from "../world/support/provider";
import { skipWithout } from "../world/support/prerequisites";
import { TestSshConfig } from "../world/support/ssh-config";
import { TestCluster } from "../world/support/test-cluster";

describe("a node with connection.openSsh", () => {
    const limits = { dialErrorLimit: 10, perDialTimeout: 15 };
    const checkedConnection = (connection: RawObject): unknown =>
        check("worker", { ...MINIMAL_INPUTS, connection }).inputs["connection"];

    it("gets no default user or port", () => {
        assert.deepEqual(checkedConnection({ openSsh: true }), { ...limits, openSsh: true });
        assert.deepEqual(checkedConnection({ openSsh: false }), { ...limits, openSsh: false, user: "root", port: 22 });
    });

    it("is refused in the preview if its settings are invalid", () => {
        for (const [changes, property] of [
            [{ connection: { openSsh: "yes" } }, "connection.openSsh"],
            [{ connection: { openSsh: true, proxy: { host: "b" } } }, "connection.proxy"],
            [{ connection: { openSsh: { client: "yes" } } }, "connection.openSsh.client"],
            [{ connection: { openSsh: { client: true }, password: "p" } }, "connection.password"],
            [
                { cluster: { controllers: ["c1"], connection: { openSsh: { client: true }, password: "p" } } },
                "cluster.connection.password",
            ],
            [{ connection: { openSsh: true, user: "a;b" } }, "connection.user"],
            [{ connection: { openSsh: { configFile: "a;b" } } }, "connection.openSsh.configFile"],
            [{ connection: { openSsh: { options: { "User x": "y" } } } }, "connection.openSsh.options"],
            [{ host: "my_alias" }, "host"],
            [{ cluster: { controllers: ["my_alias"] } }, "cluster.controllers[0]"],
        ] as const) {
            const { failures } = check("worker", { ...MINIMAL_INPUTS, ...changes });
            assert.deepEqual(
                failures.map((failure) => failure.property),
                [property],
            );
        }
    });

    it("switches to the local ssh and back by an update that keeps its pin and restarts nothing", async function () {
        skipWithout(this, "sshd");
        const world = await TestCluster.start(["w1"]);
        try {
            const { id, outs: adopted } = await world.create("w1");
            const { units } = world.sim.getHost("w1");
            const { daemon } = units;
            const connection = hardenedConnection(world.sim);
            const cluster = { controllers: [world.sim.getHost("c1").address], connection };
            let outs = adopted;
            for (const changes of [{ connection, cluster }, {}]) {
                const diff = await worker.diff(id, outs, await world.checkedInputs("w1", changes));
                assert.deepEqual([diff.changes, diff.replaces], [true, []]);
                outs = await world.update("w1", id, outs, changes);
                assert.equal(JSON.stringify(outs["connection"]).includes('"client":true'), "connection" in changes);
                assert.match(String(outs["hostKey"]), /^SHA256:/);
                assert.equal(outs["hostKey"], adopted["hostKey"]);
                assert.equal(units.daemon, daemon);
            }
            world.sim.assertInvariants();
        } finally {
            await world.close();
        }
    });

    it("is added, refreshed and removed by alias through a ProxyCommand, with no key or command in state", async function () {
        skipWithout(this, "sshd");
        newRun();
        const sim = await startSimulation({ speed: 30 });
        const config = new TestSshConfig();
        const lookup = mock.method(dns, "lookup", () => Promise.reject(new Error("ENOTFOUND")));
        try {
            const lines: string[] = [];
            for (const index of [1, 2]) {
                sim.addHost(`c${index}`, { address: `10.77.0.1${index}` });
                const { host, port, user, privateKey } = await sim.directConnectionArgs(`c${index}`);
                lines.push(`Host node_${index}`, `HostName ${host}`, `Port ${port}`, `User ${user}`);
                lines.push(
                    `IdentityFile ${config.file(`key${index}`, privateKey)}`,
                    `ProxyCommand ${config.relay} %h %p`,
                );
            }
            sim.bootstrapController("c1");
            const connection = { openSsh: { configFile: config.write(...lines) } };
            const cluster = { controllers: ["node_1"], connection };
            const { id, outs } = await checkAndCreate(controller, {
                host: "node_2",
                connection,
                cluster,
                owner: "o/p/s/c2",
            });
            assert.deepEqual(sim.memberNames(), ["c1", "c2"]);
            assert.doesNotMatch(JSON.stringify(outs), /PRIVATE KEY|relay/);
            const server = async (): Promise<string | undefined> => {
                const caller = { name: "test", onLogLine: () => undefined, skipWrites: true };
                return /server: (.*)/.exec(
                    (await fetchKubeconfig(parseKubeconfigInputs({ cluster }), caller)) ?? "",
                )?.[1];
            };
            assert.equal(await server(), "https://127.0.0.1:6443");
            lookup.mock.mockImplementation(() => Promise.resolve({ address: "10.77.0.11", family: 4 }) as never);
            assert.equal(await server(), "https://node_1:6443", "an alias that resolves may be in use");
            assert.equal((await controller.read(id, outs)).props?.["status"], "ready");
            await controller.delete(id, outs);
            assert.deepEqual(sim.memberNames(), ["c1"]);
            sim.assertInvariants();
        } finally {
            lookup.mock.restore();
            closeAll();
            newRun();
            config.remove();
            await sim.close();
        }
    });
});
