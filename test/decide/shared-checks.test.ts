import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isDeletedByReset } from "../../provider/decide/plans/restore-hosts";
import { usesRemovedController } from "../../provider/decide/plans/stranded-workers";
import { runsWorker } from "../../provider/decide/state/role";
import { cluster, controllerHost, unit, workerHost } from "./build";

describe("checks that several operations share", () => {
    it("read --enable-worker as k0s does", () => {
        assert.equal(runsWorker(unit(["controller", "--enable-worker=1"])), true);
        assert.equal(runsWorker(unit(["controller", "--enable-worker", "--enable-worker=false"])), false);
    });

    it("expect the reset of a restore to empty the kubelet's directory and /run/k0s", () => {
        const host = controllerHost("c1");
        const moved = { ...host, data: { ...host.data, kubeletRoot: "/srv/kubelet" } };
        const deleted = ["/srv/kubelet/a", "/run/k0s/a", "/etc/a"].map((path) => isDeletedByReset(moved, path));
        assert.deepEqual(deleted, [true, true, false]);
    });

    it("do not take a controller's second interface for a removed controller", () => {
        const worker = { role: "worker", host: workerHost("w1", { apiServer: "https://192.0.2.9:6443" }) } as const;
        const helperController = { ...cluster().helperController, addresses: ["192.0.2.9"] };
        assert.equal(usesRemovedController({ ...worker, cluster: cluster() }), true);
        assert.equal(usesRemovedController({ ...worker, cluster: cluster({ helperController }) }), false);
    });
});
