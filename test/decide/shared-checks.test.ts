import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isDeletedByReset } from "../../provider/decide/backups/restore-hosts";
import { usesRemovedController } from "../../provider/decide/api-access/stranded-workers";
import { runsWorker } from "../../provider/decide/identity/role";
import { cluster, controllerHost, unit, workerHost } from "./build";
import { withoutIdentity } from "../../provider/restore/hosts";
import { completeInputs } from "../../provider/inputs/check";
import { inputsFromOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { clusterQueryOf } from "../../cli/load-nodes";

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

    it("give a restore's new host the kubelet arguments of a controller, but not its provider ID", () => {
        const installFlags = ["--kubelet-extra-args=--provider-id=aws:///i-1 --max-pods=50"];
        const inputs = withoutIdentity(completeInputs("controller", { host: "c1", installFlags }));
        assert.deepEqual(inputs.installFlags, ["--kubelet-extra-args=--max-pods=50"]);
    });

    it("pin a stack's cluster for the backup and kubeconfig commands", () => {
        const state = readNodeOutputs({ role: "worker", host: "w1", clusterId: "stored" });
        assert.equal(clusterQueryOf([{ name: "w1", inputs: inputsFromOutputs(state), state }]).cluster?.id, "stored");
    });

    it("do not take a controller's second interface for a removed controller", () => {
        const worker = { role: "worker", host: workerHost("w1", { apiServer: "https://192.0.2.9:6443" }) } as const;
        const helperController = { ...cluster().helperController, addresses: ["192.0.2.9"] };
        assert.equal(usesRemovedController({ ...worker, cluster: cluster() }), true);
        assert.equal(usesRemovedController({ ...worker, cluster: cluster({ helperController }) }), false);
    });
});
