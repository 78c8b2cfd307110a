/**
 * `--mode restore`: a cluster loses quorum, is restored during kills and changes of the target, and is rebuilt by one refresh
 * and one `up`. Two clusters must never serve with the same keys, and no survivor or worker may lose data.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { targetFromHostsFile } from "../../../../provider/inspect/inspection";
import { BACKUP_DIRECTORY } from "../../../../provider/stages/membership/backup-archive";
import { differences } from "../../engine/convergence";
import { isChange } from "../../engine/events";
import { ProviderProcess } from "../../engine/provider-process";
import { connectionVia } from "../../engine/setup";
import { BootstrapFixture } from "../../engine/bootstrap-fixture";
import type { Outcome } from "../../engine/stack";
import { K0S_VERSION } from "../../sim";
import { splitBrainViolations } from "../../sim/invariants";
import { temporaryFolder } from "../../support/server-process";
import { type Mode, runTrial, type Trial } from "../driver";

const OLD = ["c1", "c2", "c3"];
const NEW = ["c4", "c5", "c6"];
const PROGRAM = { keys: ["a", "b", "c"], workers: ["w1", "w2"] };
const VOLUME = "/srv/volume/file";
const ROUNDS = 3;
/** A restore takes about this many changes to hosts, Kubernetes objects and etcd. */
const CHANGES = 45;

interface Restore {
    /** The path of the backup. */
    readonly from: string;
    readonly hosts: readonly string[];
    /** The old controllers that the user declares permanently lost. */
    readonly gone: readonly string[];
}

export const restoreMode: Mode = (options) => {
    const folder = temporaryFolder("soak-restore");
    return runTrial(options, (trial) => scenario(trial, join(folder.path, "backup.tar.gz"))).finally(() =>
        folder.remove(),
    );
};

async function scenario(trial: Trial, from: string): Promise<void> {
    const { sim, stack, random, checker } = trial;
    const fixture = new BootstrapFixture(sim, stack);
    checker.requireSuccess(await trial.command("up", () => fixture.run(OLD, PROGRAM)));
    const { files } = sim.getHost("c1");
    writeFileSync(from, files.read(`${BACKUP_DIRECTORY}/${files.list(BACKUP_DIRECTORY).at(-1)}`) ?? "");
    for (const name of PROGRAM.workers) sim.getHost(name).files.write(VOLUME, name);

    const isStopped = trial.maybe(0.2, "restore: all controllers stopped");
    const survivors = isStopped ? OLD : trial.maybe(0.5, "restore: one survivor") ? [random.pick(OLD)] : [];
    const dead = OLD.filter((name) => !survivors.includes(name));
    const isReused = trial.maybe(0.4, "restore: addresses reused");
    for (const name of dead) sim.getHost(name)[isReused ? "replaceWithBlankMachine" : "powerOff"]();
    if (isStopped) for (const name of OLD) sim.getHost(name).stopService();
    await fixture.wait();

    checker.add({ onEvent: () => checker.report(...splitBrainViolations(sim.world)) });
    const hosts = OLD.map((name, index) => (isReused || survivors.includes(name) ? name : (NEW[index] ?? "")));
    const request = { from, hosts, gone: isReused ? [] : dead };
    let target = random.pick(hosts);
    for (let round = 0; round < ROUNDS && trial.maybe(0.8, "restore: killed"); round += 1) {
        await restore(trial, request, target, 1 + random.below(CHANGES));
        if (trial.maybe(0.3, "restore: survivors rebooted")) survivors.forEach((name) => sim.getHost(name).powerOn());
        if (random.step(0.5)) await fixture.wait();
        if (trial.maybe(0.25, "restore: another target")) target = random.pick(hosts);
        // The command must refuse a cluster that serves again, and the user then stops that cluster.
        const [plan] = await restore(trial, request, target, 0);
        if (/has quorum|may (regain|have) quorum/.test(plan?.error?.message ?? ""))
            hosts.forEach((name) => sim.getHost(name).stopService());
    }
    checker.requireSuccess(await restore(trial, request, target, Infinity));
    await fixture.wait();
    checker.requireSuccess(await trial.command("refresh", () => stack.refresh()));
    checker.requireSuccess(await trial.command(`up of ${hosts.join(" ")}`, () => fixture.run(hosts, PROGRAM)));
    checker.report(...differences(sim, [...hosts, ...PROGRAM.workers]));
    for (const name of PROGRAM.workers)
        checker.require(sim.getHost(name).files.text(VOLUME) === name, `the volume on ${name} was lost`);
    for (const name of survivors) {
        const paths = sim.getHost(name).files.inventory().join("\n");
        checker.require(/preserved\/.*\/member\/snap\/db/.test(paths), `the etcd data of ${name} was not preserved`);
    }
    sim.assertInvariants(/had no quorum/);
}

/** Runs the restore command in its own process, and kills it after `killAt` changes. If `killAt` is 0, the command only plans. */
async function restore(
    trial: Trial,
    { from, hosts, gone }: Restore,
    target: string,
    killAt: number,
): Promise<readonly Outcome[]> {
    const { sim } = trial;
    const addressOf = (name: string): string => sim.getHost(name).address;
    const bastion = await sim.addBastion();
    const shared = {
        connection: connectionVia(sim, bastion),
        k0s: { version: K0S_VERSION },
        cluster: { controllers: hosts.map(addressOf) },
    };
    const nodes = [...hosts, ...PROGRAM.workers].map((name) => {
        const kind = hosts.includes(name) ? "controller" : "worker";
        return targetFromHostsFile({ kind, name, args: { ...shared, host: addressOf(name) } });
    });
    const confirm = killAt === 0 ? undefined : sim.cluster.id;
    const request = { nodes, from, passphrase: undefined, on: addressOf(target), gone: gone.map(addressOf), confirm };
    const process = new ProviderProcess([]);
    return trial.command(
        `restore on ${target}, killed at change ${killAt}`,
        () =>
            new Promise((resolve) => {
                const finish = (error?: Error): void => {
                    cancelKill();
                    resolve([{ node: target, what: "create", error }]);
                };
                const cancelKill = trial.at(killAt, isChange, () => {
                    process.suspend();
                    bastion.setBlocked(true);
                    finish(new Error("killed"));
                });
                process
                    .restore(request, () => undefined)
                    .then(
                        () => finish(),
                        (error: unknown) => finish(error as Error),
                    );
            }),
    );
}
