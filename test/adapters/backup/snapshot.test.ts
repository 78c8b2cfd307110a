import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "mocha";
import { readSnapshot, withRevisionBump } from "../../../provider/adapters/backup/snapshot";
import { etcdSnapshot } from "../../world/support/etcd-snapshot";
import { findBinary, freePorts, ServerProcess, temporaryFolder } from "../../world/support/server-process";
import { skipWithout } from "../../world/support/prerequisites";

const CONTROL_NODE = "/registry/autopilot.k0sproject.io/controlnodes/";
const running = (k0sVersion: string): string => JSON.stringify({ status: { k0sVersion } });

describe("an etcd snapshot", () => {
    const members = [{ id: 0xabn, name: "c1", peerAddress: "fd00::1" }];

    it("reveals the cluster ID, the members and the versions of the controllers that still exist", () => {
        const keys = [
            [`${CONTROL_NODE}c1`, running("v1")],
            [`${CONTROL_NODE}c2`, running("v1")],
            [`${CONTROL_NODE}c1`, running("v2")],
            [`${CONTROL_NODE}c2`, undefined],
            ["/registry/minions/w1", "node"],
            ["/registry/minions/w2", "node"],
            ["/registry/minions/w1", undefined],
            ["/registry/k0s.k0sproject.io/clusterconfigs/kube-system/k0s", '{"spec":{}}'],
        ] as const;
        const {
            id: _,
            revision: _revision,
            secrets: _secrets,
            ...facts
        } = readSnapshot(etcdSnapshot({ clusterId: "uid", members, keys }));
        const expected = [{ id: "ab", name: "c1", address: "fd00::1" }];
        assert.deepEqual(facts, {
            clusterId: "uid",
            k0sVersions: ["v2"],
            members: expected,
            nodeNames: ["w2"],
            dynamicConfig: { spec: {} },
            mke: false,
        });
    });

    it("is rejected if one byte has changed", () => {
        const snapshot = etcdSnapshot({ clusterId: "uid", members });
        snapshot.write("x", 5000);
        assert.throws(() => readSnapshot(snapshot), /fails its checksum/);
    });
});

describe("a snapshot of a real etcd", function () {
    this.timeout("1m");
    const folder = temporaryFolder("snapshot");
    let etcd: ServerProcess | undefined;
    let ports: number[];
    const url = (index: number): string => `http://127.0.0.1:${ports[index]}`;
    const etcdctl = (...args: string[]): string =>
        execFileSync(findBinary("etcdctl") ?? "etcdctl", [`--endpoints=${url(0)}`, ...args], {
            encoding: "utf8",
            stdio: "pipe",
            timeout: 10_000,
        });
    const revision = (): number =>
        (JSON.parse(etcdctl("get", "none", "-w", "json")) as { header: { revision: number } }).header.revision;

    async function start(): Promise<void> {
        etcd = new ServerProcess(findBinary("etcd") ?? "etcd", [
            ...[`--data-dir=${join(folder.path, "data")}`, "--name=c1", `--initial-cluster=c1=${url(1)}`],
            ...[`--listen-client-urls=${url(0)}`, `--advertise-client-urls=${url(0)}`],
            ...[`--listen-peer-urls=${url(1)}`, `--initial-advertise-peer-urls=${url(1)}`],
        ]);
        await etcd.waitUntil(async () => revision() > 0, 30_000);
    }

    before(async function () {
        skipWithout(this, "etcd", "etcdctl");
        ports = await freePorts(2);
        await start();
    });
    after(async () => {
        await etcd?.stop();
        folder.remove();
    });

    for (const isCompacted of [false, true]) {
        it(`is read, and etcd starts from it a billion revisions ahead, ${isCompacted ? "after" : "without"} a compaction`, async () => {
            for (let index = 0; index < 12; index += 1) etcdctl("put", `/large/${index}`, "x".repeat(5000));
            etcdctl("put", `${CONTROL_NODE}c1`, running("v1.36.3+k0s.2"));
            const old = revision();
            if (isCompacted) etcdctl("compact", "--physical", String(old - 1));
            const path = join(folder.path, "snapshot.db");
            etcdctl("snapshot", "save", path);
            const { k0sVersions, members } = readSnapshot(readFileSync(path));
            assert.deepEqual(
                [k0sVersions, members.map(({ name, address }) => `${name} ${address}`)],
                [["v1.36.3+k0s.2"], ["c1 127.0.0.1"]],
            );

            const saved = readFileSync(path);
            const bumped = Buffer.concat([...withRevisionBump(saved, readSnapshot(saved)).chunks()]);
            assert.deepEqual(readSnapshot(bumped).members, members);
            await etcd?.stop();
            writeFileSync(join(folder.path, "data/member/snap/db"), bumped.subarray(0, -32));
            await start();
            assert.equal(revision(), old + 1e9);
            assert.equal(etcdctl("get", "/large/11", "--print-value-only").trim().length, 5000);
            assert.throws(
                () => etcdctl("watch", "/large/0", `--rev=${old + 100}`),
                /required revision has been compacted/,
            );
        });
    }
});
