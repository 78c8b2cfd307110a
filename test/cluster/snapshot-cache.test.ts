import assert from "node:assert/strict";
import { install } from "@sinonjs/fake-timers";
import { describe, it } from "mocha";
import { Deadline } from "../../provider/basics/deadline";
import type { ClusterConnection } from "../../provider/cluster/controller";
import { readCachedCluster } from "../../provider/cluster/snapshot-cache";
import { node } from "../decide/build";
import { CLUSTER_ID, ETCD_CLUSTER_ID, fakeEtcd, fakeKube } from "./fakes";

/** Counts the Node listings of reads that are ten seconds apart, made by one operation or by a different one each. */
async function listings(size: number, reads: number, by: "one operation" | "many operations"): Promise<number> {
    let count = 0;
    const nodes = () => {
        count += 1;
        return Promise.resolve(Array.from({ length: size }, () => node("w1")));
    };
    const connection = {
        helperController: { address: "10.0.0.1" },
        helperControllerFacts: {
            address: "10.0.0.1",
            memberId: 1n,
            clusterId: CLUSTER_ID,
            etcdClusterId: ETCD_CLUSTER_ID,
        },
        kube: { ...fakeKube(), nodes },
        etcd: fakeEtcd(),
        kubeAt: () => fakeKube(),
    } as unknown as ClusterConnection;
    const clock = install({ toFake: ["performance"] });
    try {
        for (let read = 0; read < reads; read += 1) {
            await readCachedCluster(by === "one operation" ? connection : { ...connection }, Deadline.after(5000));
            clock.tick(10_000);
        }
    } finally {
        clock.uninstall();
    }
    return count;
}

describe("the cluster snapshot of a refresh", () => {
    it("lasts in proportion to the number of Nodes", async () => {
        assert.equal(await listings(10, 3, "many operations"), 3);
        assert.equal(await listings(3000, 6, "many operations"), 1);
        assert.equal(await listings(3000, 7, "many operations"), 2);
    });

    it("is renewed for an operation that is waiting for a change", async () => {
        assert.equal(await listings(3000, 3, "one operation"), 3);
    });
});
