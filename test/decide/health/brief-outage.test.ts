import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { awaitBriefOutage } from "../../../provider/decide/health/brief-outage";
import { cluster, controllerHost, member, node, NOW, stopped, workerHost } from "../build";

describe("a brief outage", () => {
    it("is dated by the host's clock if that is behind", () => {
        const notReady = node("w1", { ready: false, readySince: NOW - 95_000 });
        const outageWith = (clock: number) =>
            awaitBriefOutage({ host: workerHost("w1", { clock }), node: notReady, member: undefined }, cluster())
                ?.briefOutage;
        assert.equal(outageWith(NOW / 1000), undefined);
        assert.equal(outageWith(NOW / 1000 - 90), "Node w1 has only just become NotReady");
    });

    it("includes the restart of a controller without a Node, by its Lease", () => {
        const observed = {
            host: stopped(controllerHost("c1")),
            node: undefined,
            member: member("c1", { health: "unhealthy" }),
        };
        const outageAfter = (seconds: number) =>
            awaitBriefOutage(observed, cluster({ nodes: [], heartbeats: { "k0s-ctrl-c1": NOW - seconds * 1000 } }))
                ?.briefOutage;
        assert.equal(outageAfter(10), "controller c1 is unhealthy, but may recover");
        assert.equal(outageAfter(60), undefined);
    });
});
