import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Deadline } from "../../provider/basics/deadline";
import { ConnectionError } from "../../provider/basics/errors";
import { silentLog } from "../../provider/basics/log";
import type { ClusterFacts } from "../../provider/model/cluster";
import { probePossiblyDeadHost } from "../../provider/operations/reconcile/probe-host";
import type { Session } from "../../provider/operations/reconcile/session";
import { Run } from "../../provider/run/run";

const NOW = 1_000_000;
const node = { name: "w1", machineId: "m1", ready: false };

/** The limit of each attempt on a host that this run has already waited for. */
async function attempts(cluster: object): Promise<string[]> {
    const limits: string[] = [];
    const probe = ({ input = "brief" }: Deadline): Promise<never> => {
        limits.push(input);
        return Promise.reject(new ConnectionError({ stage: "connecting", what: "no answer" }));
    };
    const run = new Run();
    run.unresponsiveHosts.markUnresponsive("10.0.0.5", performance.now() - 60_000);
    const inputs = { host: "10.0.0.5", timeouts: { connect: 300 }, connection: { perDialTimeout: 15 } };
    const facts = { members: [], nodes: [node], heartbeats: {}, now: NOW, ...cluster } as unknown as ClusterFacts;
    const session = {
        run,
        inputs,
        state: { nodeName: "w1", machineId: "m1" },
        probe,
        log: silentLog,
    } as unknown as Session;
    await probePossiblyDeadHost(session, "update", Promise.resolve(facts));
    return limits;
}

describe("waiting for a silent host", () => {
    it("is brief if the cluster reports the node dead", async () => {
        assert.deepEqual(await attempts({}), ["brief"]);
    });

    it("lasts for timeouts.connect if the node sends heartbeats or has not joined yet", async () => {
        assert.deepEqual(await attempts({ heartbeats: { w1: NOW } }), ["brief", "timeouts.connect"]);
        assert.deepEqual(await attempts({ nodes: [] }), ["brief", "timeouts.connect"]);
    });
});
