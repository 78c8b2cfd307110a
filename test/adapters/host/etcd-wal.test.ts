import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseEtcdIds } from "../../../provider/adapters/host/etcd-wal";
import { etcdWalHeader } from "../../world/sim/k0s/etcd-log";

/** Written by etcd 3.6.14's own code. */
const WRITTEN = Buffer.from(
    "040000000000008408041000000000002000000000000000080110bb81c7fc051a1608cdd2918bd2b881cf8e01" +
        "10b298eaf1948386fccd010e0000000000008208051094bbc7ed0e1a0408001000000000000000000000000000",
    "hex",
);
const IDS = { memberId: 0x8e9e05c52164694dn, clusterId: 0xcdf818194e3a8c32n };

describe("the member and cluster IDs of an etcd database", () => {
    it("are read from the start of the write-ahead log", () => {
        assert.deepEqual(parseEtcdIds(WRITTEN), IDS);
        assert.deepEqual(parseEtcdIds(WRITTEN.subarray(0, 56)), IDS, "as much of it as the probe sends");
    });

    it("are unknown if the log is truncated, empty or invalid", () => {
        for (const length of [0, 7, 16, 40]) assert.equal(parseEtcdIds(WRITTEN.subarray(0, length)), undefined);
        assert.equal(parseEtcdIds(Buffer.from("this is a text and no log of etcd at all, however long")), undefined);
        assert.equal(parseEtcdIds(Buffer.alloc(128)), undefined);
    });

    it("are written in etcd's format by the simulation", () => {
        assert.deepEqual(parseEtcdIds(etcdWalHeader(IDS.memberId, IDS.clusterId)), IDS);
        assert.deepEqual(parseEtcdIds(etcdWalHeader(0xf03n, 1n)), { memberId: 0xf03n, clusterId: 1n });
    });
});
