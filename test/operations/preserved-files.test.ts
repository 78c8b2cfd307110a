import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { PRESERVE_DIRECTORY } from "../../provider/model/machine/directory-entries";
import type { SimHost } from "../world/sim";
import { useShortLockRelease, TestCluster } from "../world/support/test-cluster";
import { controller, newRun, worker } from "../world/support/provider";

const DATA = "/var/lib/k0s";
const LAST = { onLastController: "reset", backup: { skip: true } };

function preserved({ files }: SimHost): string[] {
    return files.list(PRESERVE_DIRECTORY).flatMap((run) => files.list(`${PRESERVE_DIRECTORY}/${run}${DATA}`));
}

function addMkectlFiles({ files }: SimHost): void {
    const extraArgs = {
        "encryption-provider-config": `${DATA}/encryption.cfg`,
        "authentication-config": `${DATA}/oidc-config.yaml`,
        "audit-log-path": `${DATA}/audit.log`,
    };
    files.write("/etc/k0s/k0s.yaml", JSON.stringify({ spec: { api: { extraArgs } } }));
    for (const path of Object.values(extraArgs)) files.write(path, "content");
}

describe("files in the directories that a reset empties", function () {
    this.timeout("5m");
    useShortLockRelease();
    let world: TestCluster;
    afterEach(() => world.close());

    it("deletes a controller's configuration files and preserves its audit log", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const { id, outs } = await world.create("c3");
        const c3 = world.sim.getHost("c3");
        addMkectlFiles(c3);
        await controller.delete(id, outs);
        assert.deepEqual([preserved(c3), c3.files.exists(DATA)], [["audit.log"], false]);
    });

    it("preserves the last controller's encryption key, and refuses first if it cannot", async () => {
        world = await TestCluster.start([]);
        const { id, outs } = await world.create("c1", LAST);
        const c1 = world.sim.getHost("c1");
        addMkectlFiles(c1);
        c1.files.write(PRESERVE_DIRECTORY, "");
        const before = world.snapshot();
        await assert.rejects(controller.delete(id, outs), { name: "RefusedError", topic: "directories" });
        newRun();
        assert.deepEqual(world.snapshot(), before);
        c1.files.remove(PRESERVE_DIRECTORY);
        await controller.delete(id, outs);
        assert.deepEqual(preserved(c1), ["audit.log", "encryption.cfg"]);
    });

    it("preserves the encryption key of a last controller that cannot start", async () => {
        world = await TestCluster.start([]);
        const { id, outs } = await world.create("c1", { ...LAST, onUnreachable: "remove-from-cluster" });
        const c1 = world.sim.getHost("c1");
        addMkectlFiles(c1);
        c1.stopService();
        c1.files.removeTree(`${DATA}/etcd`);
        await controller.delete(id, outs);
        assert.deepEqual(preserved(c1), ["audit.log", "encryption.cfg"]);
    });

    it("refuses a removal before any change if files cannot be preserved", async () => {
        world = await TestCluster.start(["w1"]);
        const { id, outs } = await world.create("w1");
        const w1 = world.sim.getHost("w1");
        w1.files.write(`${DATA}/customers.db`, "data");
        w1.files.write(PRESERVE_DIRECTORY, "");
        const before = world.snapshot();
        await assert.rejects(worker.delete(id, outs), { topic: "directories", message: /customers\.db/ });
        newRun();
        assert.deepEqual(world.snapshot(), before);
        w1.files.remove(PRESERVE_DIRECTORY);
        await worker.delete(id, outs);
        assert.deepEqual(preserved(w1), ["customers.db"]);
    });

    it("rebuilds a controller that has unknown files, and preserves them", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const created = await world.create("c3");
        const c3 = world.sim.getHost("c3");
        c3.stopService();
        c3.files.removeTree(`${DATA}/etcd`);
        c3.files.write(`${DATA}/customers.db`, "data");
        await world.settle();
        const outs = await world.update("c3", created.id, await world.refresh("c3", created));
        assert.deepEqual([outs["status"], preserved(c3)], ["ready", ["customers.db"]]);
    });

    it("follows an adopted worker's flags, and preserves a file that appears during the removal", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        sim.addJoinedNode("w1", "worker", {}, [`--token-file=${DATA}/token`, "--cri-socket=remote:/run/cri.sock"]);
        const w1 = sim.getHost("w1");
        w1.files.write(`${DATA}/token`, "used");
        const { id, outs } = await world.create("w1");
        let criSocket: string | undefined;
        sim.onEvent(({ detail, values }) => {
            if (values?.["ACTION"] === "stop") w1.files.write(`${DATA}/customers.db`, "data");
            criSocket ??= detail === "reset" ? values?.["CRI_SOCKET"] : undefined;
        });
        await worker.delete(id, outs);
        assert.deepEqual([preserved(w1), criSocket], [["customers.db"], "remote:/run/cri.sock"]);
    });
});
