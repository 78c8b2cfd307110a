import assert from "node:assert/strict";
import { ETCD_MAINTENANCE_PATH } from "../../../provider/stages/membership/etcd-maintenance";
import { describeScenes } from "../../world/engine/describe-scenes";
import type { Scene } from "../../world/engine/scene";

const UNIT = "/etc/systemd/system/etcd-maintenance.service";
const start = { cp: "c1 c2 c3", role: "controller", plane: { onDestroy: "reset" } } as const;

function installAsMkectl({ sim }: Scene): void {
    for (const { files } of ["c1", "c2", "c3"].map((name) => sim.getHost(name))) {
        files.write(ETCD_MAINTENANCE_PATH, "{}", 0o755);
        files.write(UNIT, `[Service]\nExecStart=${ETCD_MAINTENANCE_PATH} serve\n`);
    }
}

function actionsOnUnit({ sim }: Scene): string[] {
    const events = sim.events.filter(({ detail }) => detail.startsWith("unit etcd-maintenance.service "));
    return events.map(({ host, detail }) => `${host} ${detail.split(" ")[2]}`);
}

describeScenes("the maintenance service that mkectl installed", __filename, [
    {
        title: "is disabled on a removed controller, which keeps its files, and enabled when that host joins again",
        start,
        async play(scene) {
            installAsMkectl(scene);
            await scene.up({ cp: "c1 c2" });
            const { files } = scene.sim.getHost("c3");
            assert.deepEqual(actionsOnUnit(scene), ["c3 down"]);
            assert.ok(files.exists(UNIT) && files.exists(ETCD_MAINTENANCE_PATH));
            await scene.up();
            assert.deepEqual(actionsOnUnit(scene), ["c3 down", "c3 up"]);
        },
    },
    {
        title: "is disabled on every controller of a destroyed cluster",
        start,
        async play(scene) {
            installAsMkectl(scene);
            assert.equal(await scene.destroy(), "");
            assert.deepEqual(actionsOnUnit(scene).sort(), ["c1 down", "c2 down", "c3 down"]);
        },
    },
]);
