import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { sha256Hex } from "../../provider/basics/hash";
import { fetchKubeconfig, parseKubeconfigInputs } from "../../provider/inspect";
import { type Simulation, startSimulation } from "../world/sim";

const PLAIN = "/pulumi-mke/kubeconfigs/";
const ENCRYPTED = "/pulumi-mke/encrypted-kubeconfigs/";
const SA_KEY = "/var/lib/k0s/pki/sa.key";
const ALICE = sha256Hex(JSON.stringify(["alice", [], 8760]));

describe("the private keys of kubeconfigs in etcd", () => {
    let sim: Simulation;
    let warnings: string[];

    beforeEach(async () => {
        sim = await startSimulation();
        for (const name of ["c1", "c2"]) sim.addHost(name, { address: `10.71.0.1${name.slice(1)}` });
        sim.bootstrapController("c1");
        sim.addJoinedNode("c2", "controller+worker");
    });
    afterEach(async () => {
        sim.assertInvariants();
        await sim.close();
    });

    /** Returns the kubeconfig's private key. */
    async function fetchKey(more: object = {}, { skipWrites = false, through = "c1" } = {}): Promise<string> {
        warnings = [];
        const cluster = { controllers: [sim.getHost(through).address] };
        const inputs = parseKubeconfigInputs({ cluster, connection: sim.connectionArgs(through), ...more });
        const caller = { name: "test", onLogLine: () => undefined, warn: (text: string) => warnings.push(text) };
        const text = await fetchKubeconfig(inputs, { ...caller, skipWrites });
        return atob(/client-key-data: (\S+)/.exec(text ?? "")?.[1] ?? assert.fail("there is no kubeconfig"));
    }
    const listEntries = (): string[] => [...sim.cluster.etcdValues.keys()].sort();
    const listLeaks = (): string[] =>
        [...sim.cluster.etcdValues]
            .filter(([, { value }]) =>
                /PRIVATE KEY/.test(`${String(value)}${String(Buffer.from(String(value), "base64"))}`),
            )
            .map(([name]) => name);
    const put = (name: string, value: Buffer | string): unknown =>
        sim.cluster.etcdValues.set(name, { value: Buffer.from(value), revision: 2 });

    /** As 0.16.0 does. Returns the key, which differs from that in admin.conf. */
    function storePlain(...names: string[]): string {
        const { cert, key } = sim.cluster.pki.kubelet;
        for (const name of names) put(PLAIN + name, JSON.stringify({ cert, key }));
        return key;
    }

    it("are encrypted, and readable through a controller whose sa.key has other line endings", async () => {
        const { files } = sim.getHost("c2");
        files.write(SA_KEY, (files.text(SA_KEY) ?? "").replaceAll("\n", "\r\n"), 0o640);
        await fetchKey();
        const key = await fetchKey({ user: "alice" });
        assert.deepEqual([listEntries().length, listLeaks()], [2, []]);
        assert.equal(await fetchKey({ user: "alice" }, { through: "c2" }), key);
    });

    it("stay the same when 0.16.0's entries are encrypted, which a preview does not do", async () => {
        const key = storePlain("admin", ALICE);
        const stored = [...sim.cluster.etcdValues];
        assert.equal(await fetchKey({ user: "alice" }, { skipWrites: true }), key);
        assert.deepEqual([...sim.cluster.etcdValues], stored);
        assert.equal(await fetchKey({ user: "alice" }), key);
        assert.deepEqual([listEntries(), listLeaks()], [[ENCRYPTED + "admin", ENCRYPTED + ALICE].sort(), []]);
        assert.equal(await fetchKey(), key);
    });

    it("stay the same after 0.16.0 has stored another", async () => {
        const key = await fetchKey();
        storePlain("admin");
        assert.deepEqual([await fetchKey(), listEntries()], [key, [`${ENCRYPTED}admin`]]);
    });

    it("stay the same while etcd is full, and are encrypted later", async () => {
        const key = storePlain("admin");
        sim.cluster.etcd.alarms = [{ memberId: 1n, alarm: "NOSPACE" }];
        assert.equal(await fetchKey(), key);
        assert.match(warnings.join(), /in plain text until a later run/);
        sim.cluster.etcd.alarms = [];
        assert.deepEqual([await fetchKey(), listLeaks(), warnings], [key, [], []]);
    });

    it("are issued again if their entry is damaged, is another user's, or has another sa.key", async () => {
        const keys = [await fetchKey(), await fetchKey({ user: "alice" })];
        for (const change of [
            () => put(ENCRYPTED + ALICE, "x"),
            () => put(ENCRYPTED + ALICE, sim.cluster.etcdValues.get(`${ENCRYPTED}admin`)?.value ?? assert.fail()),
            () => sim.getHost("c1").files.write(SA_KEY, "another key", 0o640),
        ]) {
            change();
            const key = await fetchKey({ user: "alice" });
            assert.ok(!keys.includes(key), "the key is not new");
            assert.equal(await fetchKey({ user: "alice" }), key);
            keys.push(key);
        }
    });

    it("are not stored without sa.key, and return once that file is copied from another controller", async () => {
        const key = await fetchKey({ user: "alice" });
        const stored = [...sim.cluster.etcdValues];
        sim.getHost("c1").files.remove(SA_KEY);
        await fetchKey({ user: "alice" });
        assert.match(warnings.join(), /sa\.key.* is missing[^]*Copy that file from another controller/);
        assert.deepEqual([...sim.cluster.etcdValues], stored);
        sim.getHost("c1").files.write(SA_KEY, sim.getHost("c2").files.text(SA_KEY) ?? "", 0o640);
        assert.deepEqual([await fetchKey({ user: "alice" }), warnings], [key, []]);
    });
});
