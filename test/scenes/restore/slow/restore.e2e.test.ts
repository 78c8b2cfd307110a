// @shards 1
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { after, it } from "mocha";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import { BACKUP_DIRECTORY } from "../../../../provider/stages/membership/backup-archive";
import { HostsFolder, pulumiMke } from "../../../cli/command";
import { K0S_VERSION, RESOURCES } from "../../../world/sim";
import { failFast } from "../../../world/sim/fail-fast";
import { differences } from "../../../world/engine/convergence";
import type { EndToEndScene } from "../../../world/support/engine-scene";
import { describeEngine, writesOn } from "../../e2e/scene";
import { confirmingNewMachines } from "../../../world/support/new-machines";

const OLD = ["c1", "c2", "c3"];
const WORKERS = ["w1", "w2"];
const BUNDLE = "/var/lib/k0s/images/bundle.tar";
const folder = new HostsFolder();

function program({ sim }: EndToEndScene, controllers: readonly string[]): PulumiFn {
    return () => {
        const shared = {
            connection: { ...sim.connectionArgs("c1"), dialErrorLimit: 1 },
            k0s: { version: K0S_VERSION },
            files: { [BUNDLE]: { content: "images" } },
        };
        const hosts = Object.fromEntries(controllers.map((name, index) => [`n${index}`, sim.getHost(name).address]));
        const { cluster } = new MkeControlPlane("cp", { ...shared, hosts, bootstrap: true });
        new MkeWorkerPool("pool", { ...shared, cluster, hosts: WORKERS.map((name) => sim.getHost(name).address) });
        return Promise.resolve();
    };
}

describeEngine(
    "a restore and one pulumi up --refresh",
    (start) => {
        after(() => folder.remove());

        /** Bootstraps the cluster, and copies its backup to this machine. */
        async function backedUp(): Promise<EndToEndScene> {
            const scene = await start(["c2", "c3", "c4", "c5", "c6", ...WORKERS], {
                isBlank: true,
                flapNewNodes: false,
                speed: 60,
            });
            failFast(scene.sim);
            await scene.engine.up(program(scene, OLD));
            const { files } = scene.sim.getHost("c1");
            writeFileSync(
                folder.file("backup"),
                files.read(`${BACKUP_DIRECTORY}/${files.list(BACKUP_DIRECTORY).at(-1)}`) ?? "",
            );
            return scene;
        }

        async function recovers(
            scene: EndToEndScene,
            controllers: string[],
            on: string,
            gone: string[],
        ): Promise<void> {
            const { sim, engine } = scene;
            const addressOf = (name: string): string => sim.getHost(name).address;
            await sim.runFor(120);
            const since = sim.events.length;
            const stack = JSON.stringify(await engine.state());
            const args = ["--from", folder.file("backup"), "--on", addressOf(on), "--confirm", sim.cluster.id];
            const flags = gone.flatMap((name) => ["--gone", addressOf(name)]);
            const { code, stderr } = await pulumiMke(["restore", "-", ...args, ...flags], stack);
            assert.equal(code, 0, stderr);

            const reinstalled = controllers.filter((name) => OLD.includes(name)).map((name) => sim.getHost(name));
            await confirmingNewMachines(reinstalled, () => engine.up(program(scene, controllers), { refresh: true }));
            assert.deepEqual(differences(sim, [...controllers, ...WORKERS]), []);
            assert.deepEqual(sim.cluster.store.list(RESOURCES.leases, "kube-system"), []);
            assert.equal(sim.getHost(on).files.text(BUNDLE), "images");
            for (const name of WORKERS) assert.ok(!writesOn(sim, name, since).includes(`${name}: reset`));
            assert.deepEqual(Object.keys((await engine.up(program(scene, controllers), { refresh: true })).changes), [
                "same",
            ]);
        }

        it("rebuild the cluster on three new machines, without onUnreachable @long", async () => {
            const scene = await backedUp();
            for (const name of OLD) scene.sim.getHost(name).powerOff();
            await recovers(scene, ["c4", "c5", "c6"], "c4", OLD);
        });

        it("rebuild the cluster on new machines at the old addresses @long", async () => {
            const scene = await backedUp();
            for (const name of OLD) scene.sim.getHost(name).replaceWithBlankMachine();
            await recovers(scene, OLD, "c2", []);
        });
    },
    /had no quorum/,
);
