import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { promisify } from "node:util";
import { after, afterEach, before, describe, it } from "mocha";
import { connectEtcd, openEtcd } from "../../../provider/adapters/etcd/client";
import type { Etcd } from "../../../provider/adapters/etcd";
import { Deadline, waitFor } from "../../../provider/basics/deadline";
import {
    ApiError,
    ConnectionError,
    isFailure,
    MAY_PASS,
    type MkeError,
    UNREACHABLE,
} from "../../../provider/basics/errors";
import { EtcdCluster, type EtcdServer } from "../../world/support/etcd-server";
import { loopbackHost } from "../../world/support/loopback-host";
import { TestCa } from "../../world/support/pki";
import { freePort } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";
import { withEnvironment } from "../../world/support/ssh-agent";

const NO_MEMBER = 0x1234n;

describe("etcd that cannot be reached", () => {
    it("names the certificate that is missing", async () => {
        const connecting = connectEtcd(loopbackHost({}), "/data", Deadline.afterSeconds(60));
        await assert.rejects(connecting, /\/data\/pki\/.* does not exist/);
    });

    it("fails with a retryable error if the port is closed", async () => {
        const ca = await TestCa.create();
        const { cert, key } = await ca.issue("CN=client");
        const port = await freePort();
        const credentials = { ca: Buffer.from(ca.cert), cert: Buffer.from(cert), key: Buffer.from(key) };
        const etcd = await openEtcd(loopbackHost({}), credentials, {
            server: { host: "127.0.0.1", port },
            timeout: 60_000,
        });
        try {
            await assert.rejects(etcd.members(), (error: MkeError) => {
                assert.ok(isFailure(error, UNREACHABLE), error.message);
                assert.match(error.message, /ECONNREFUSED/);
                return true;
            });
        } finally {
            etcd.close();
        }
    });
});

describe("a connection to etcd", () => {
    it("does not go through the proxy in the operator's environment", async () => {
        const ca = await TestCa.create();
        const { cert, key } = await ca.issue("CN=client");
        const credentials = { ca: Buffer.from(ca.cert), cert: Buffer.from(cert), key: Buffer.from(key) };
        const reached = new Set<string>();
        const listen = async (name: string): Promise<Server> => {
            const server = createServer((socket) => {
                reached.add(name);
                socket.destroy();
            });
            await once(server.listen(0, "127.0.0.1"), "listening");
            return server;
        };
        const portOf = (server: Server): number => (server.address() as AddressInfo).port;
        const [proxy, target] = [await listen("proxy"), await listen("etcd")];
        const url = `http://127.0.0.1:${portOf(proxy)}`;
        try {
            await withEnvironment({ https_proxy: url, grpc_proxy: url, no_proxy: "", no_grpc_proxy: "" }, async () => {
                const server = { host: "127.0.0.1", port: portOf(target) };
                const etcd = await openEtcd(loopbackHost({}), credentials, { server, timeout: 60_000 });
                await assert.rejects(etcd.members(), ConnectionError).finally(() => etcd.close());
            });
        } finally {
            proxy.close();
            target.close();
        }
        assert.deepEqual([...reached], ["etcd"]);
    });

    it("makes Node print no warning about a server name that is an address", async () => {
        const ca = await TestCa.create();
        const program = `
            const { openEtcd } = require(${JSON.stringify(require.resolve("../../../provider/adapters/etcd/client"))});
            const { loopbackHost } = require(${JSON.stringify(require.resolve("../../world/support/loopback-host"))});
            const buffers = Object.entries(JSON.parse(process.env.CREDENTIALS)).map(([k, v]) => [k, Buffer.from(v)]);
            const server = { host: "127.0.0.1", port: 9 };
            openEtcd(loopbackHost({}), Object.fromEntries(buffers), { server, timeout: 5000 })
                .then((etcd) => etcd.members().catch((error) => console.log(error.name)).finally(() => etcd.close()));`;
        const CREDENTIALS = JSON.stringify({ ca: ca.cert, ...(await ca.issue("CN=client")) });
        // a process of its own, because Node warns once in each
        const { stdout, stderr } = await promisify(execFile)(process.execPath, ["-e", program], {
            env: { ...process.env, CREDENTIALS },
        });
        assert.deepEqual([stdout, stderr], ["ConnectionError\n", ""]);
    });
});

describe("a real etcd of three members", () => {
    let cluster: EtcdCluster;
    const started: EtcdCluster[] = [];
    const opened: Etcd[] = [];

    before(async function () {
        skipWithout(this, "etcd");
        cluster = await EtcdCluster.start(["c1", "c2", "c3"]);
        started.push(cluster);
    });
    afterEach(() => {
        for (const etcd of opened.splice(0)) etcd.close();
    });
    after(() => Promise.all(started.map((one) => one.stop())));

    const member = (name: string): EtcdServer => {
        const found = cluster.members.find((one) => one.name === name);
        assert.ok(found);
        return found;
    };
    const connect = async (name: string, timeout?: number): Promise<Etcd> => {
        const etcd = await cluster.connect(member(name), timeout);
        opened.push(etcd);
        return etcd;
    };

    it("lists its members with IDs as numbers, peer addresses and no learner", async () => {
        const { members, clusterId } = await (await connect("c1")).members();
        assert.deepEqual(members.map(({ name }) => name).sort(), ["c1", "c2", "c3"]);
        assert.ok(members.every(({ id, learner }) => id > 0n && !learner) && clusterId > 0n);
        const c2 = members.find(({ name }) => name === "c2");
        assert.deepEqual(c2?.peerUrls, [`https://127.0.0.1:${member("c2").peerPort}`]);
    });

    it("reports its member ID, cluster ID and leader", async () => {
        const [one, two] = await Promise.all([(await connect("c1")).status(), (await connect("c2")).status()]);
        const { clusterId } = await (await connect("c1")).members();
        assert.deepEqual([one.clusterId, two.clusterId], [clusterId, clusterId]);
        assert.notEqual(one.memberId, two.memberId);
        assert.ok(one.leaderId !== undefined && one.leaderId === two.leaderId && !one.learner);
        assert.match(one.version, /^3\./);
    });

    it("has no alarms", async () => {
        assert.deepEqual(await (await connect("c1")).alarms(), []);
    });

    it("moves leadership when the leader is asked, and refuses when another one is", async () => {
        const { leaderId } = await (await connect("c1")).status();
        const { members } = await (await connect("c1")).members();
        const leader = members.find(({ id }) => id === leaderId);
        const follower = members.find(({ id }) => id !== leaderId);
        assert.ok(leader && follower);
        await assert.rejects((await connect(follower.name)).moveLeader(follower.id), ApiError);
        await (await connect(leader.name)).moveLeader(follower.id);
        const seen = await connect("c1");
        await waitFor({
            stage: "test",
            deadline: Deadline.afterSeconds(60),
            poll: async () => {
                const now = (await seen.status()).leaderId;
                return now === follower.id ? { done: true } : { pendingReason: String(now) };
            },
        });
    });

    it("replicates a stored value, and rejects a write that is based on an outdated revision", async () => {
        const [one, other] = [await connect("c1"), await connect("c2")];
        assert.equal(await one.getValue("test"), undefined);
        assert.equal(await one.compareAndSwap("test", "first", undefined), true);
        assert.equal(await other.compareAndSwap("test", "late", undefined), false);
        const kept = await other.getValue("test");
        assert.equal(kept?.content, "first");
        assert.equal(await other.compareAndSwap("test", "second", kept), true);
        assert.equal(await one.compareAndSwap("test", "late", kept), false);
        assert.equal((await one.getValue("test"))?.content, "second");
    });

    it("lists the names in a directory, and deletes one value", async () => {
        const etcd = await connect("c1");
        for (const name of ["dir/a", "dir/ab", "dir0"]) await etcd.compareAndSwap(name, "text", undefined);
        assert.deepEqual(await etcd.listNames("dir/"), ["a", "ab"]);
        for (const name of ["dir/a", "dir/missing"]) await etcd.deleteValue(name);
        assert.deepEqual([await etcd.listNames("dir/"), await etcd.listNames("none/")], [["ab"], []]);
    });

    it("lists the beginnings of a directory's values across pages of more than 4 MiB", async () => {
        const etcd = await cluster.connect(member("c1"), 60_000);
        opened.push(etcd);
        const names = Array.from({ length: 60 }, (_, index) => `large/${100 + index}`);
        for (const name of [...names, "large0"]) await etcd.compareAndSwap(name, name.padEnd(100_000), undefined);
        const list = (limit: number) =>
            etcd.listValues("/pulumi-mke/large/", { bytes: 9, limit }, Deadline.afterSeconds(60));
        const listed = (await list(Infinity)).map(([key, value]) => [key, value.toString()]);
        assert.deepEqual(
            listed,
            names.map((name) => [`/pulumi-mke/${name}`, name]),
        );
        assert.equal((await list(1)).length, 50);
    });

    it("returns not-found for a member that was already removed", async () => {
        assert.equal(await (await connect("c1")).removeMember(NO_MEMBER), "not-found");
    });

    it("gives up on a member that hangs, in the time given, and works again with it afterwards", async () => {
        const hung = await connect("c3", 2000);
        member("c3").process.suspend();
        try {
            await assert.rejects(hung.status(), (error: MkeError) => isFailure(error, UNREACHABLE));
        } finally {
            member("c3").process.resume();
        }
        await waitFor({
            stage: "test",
            deadline: Deadline.afterSeconds(60),
            poll: async () => ({ done: (await hung.status()).version }),
        });
    });

    it("fails with a retryable error without quorum, and removes a dead member with quorum", async () => {
        const etcd = await connect("c1");
        const { members } = await etcd.members();
        const c3 = members.find(({ name }) => name === "c3");
        assert.ok(c3);
        await member("c3").process.stop();
        const removing = (): Promise<"removed" | "not-found"> => etcd.removeMember(c3.id);
        // fresh links count as unhealthy for a while: that is what retryable is for
        const done = await waitFor({
            stage: "test",
            deadline: Deadline.afterSeconds(90),
            poll: async () => ({ done: await removing() }),
        });
        assert.equal(done, "removed");
        assert.equal(await removing(), "not-found");
        await member("c2").process.stop();
        await assert.rejects((await connect("c1", 2000)).members(), (error: MkeError) => {
            assert.ok(isFailure(error, MAY_PASS), error.message);
            return true;
        });
    });
});
