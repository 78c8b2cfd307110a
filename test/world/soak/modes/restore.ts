/**
 * `--mode restore`: a cluster loses quorum, is restored during kills and changes of the target, and is rebuilt by one refresh
 * and one `up`. Two clusters must never serve with the same keys, and no survivor or worker may lose data.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { targetFromHostsFile } from "../../../../provider/inspect/inspection";
import { BACKUP_DIRECTORY } from "../../../../provider/stages/membership/backup-archive";
import { BootstrapFixture } from "../../engine/bootstrap-fixture";
import { isChange } from "../../engine/events";
import { ProviderProcess } from "../../engine/provider-process";
import { connectionVia } from "../../engine/setup";
import type { Outcome } from "../../engine/stack";
import { K0S_VERSION } from "../../sim";
import { splitBrainViolations } from "../../sim/invariants";
import { temporaryFolder } from "../../support/server-process";
import { type Mode, runTrial, type Trial } from "../driver";
import { Membership } from "../invariants/membership";
import { recoveryViolations } from "../invariants/recovery";
import { confirmingNewMachines } from "../../support/new-machines";

const OLD_HOSTS = ["c1", "c2", "c3"];
const NEW_HOSTS = ["c4", "c5", "c6"];
const PROGRAM = { keys: ["a", "b", "c"], workers: ["w1", "w2"] };
const VOLUME_FILE = "/srv/volume/file";
const ROUNDS = 3;
/** A restore takes about this many changes to hosts, Kubernetes objects and etcd. */
const RESTORE_CHANGE_COUNT = 45;

interface RestoreRequest {
    readonly backupPath: string;
    /** The controllers of the restored cluster. */
    readonly hosts: readonly string[];
    /** The old controllers that the user declares permanently lost. */
    readonly gone: readonly string[];
    /** The controller on which the backup is restored. */
    readonly target: string;
}

export const restoreMode: Mode = (options) => {
    const folder = temporaryFolder("soak-restore");
    const backupPath = join(folder.path, "backup.tar.gz");
    return runTrial(options, (trial) => scenario(trial, backupPath)).finally(() => folder.remove());
};

async function scenario(trial: Trial, backupPath: string): Promise<void> {
    const { sim, stack, random, checker } = trial;
    const fixture = new BootstrapFixture(sim, stack);
    checker.add(new Membership(sim, stack, checker));
    checker.requireSuccess(await trial.runCommand("up", () => fixture.run(OLD_HOSTS, PROGRAM)));
    const { files } = sim.getHost("c1");
    const latestBackup = `${BACKUP_DIRECTORY}/${files.list(BACKUP_DIRECTORY).at(-1)}`;
    writeFileSync(backupPath, files.read(latestBackup) ?? "");
    for (const name of PROGRAM.workers) sim.getHost(name).files.write(VOLUME_FILE, name);

    const isStopped = trial.drawTestCase(0.2, "restore: all controllers stopped");
    const hasOneSurvivor = !isStopped && trial.drawTestCase(0.5, "restore: one survivor");
    const survivors = hasOneSurvivor ? [random.pick(OLD_HOSTS)] : [];
    if (isStopped) survivors.push(...OLD_HOSTS);
    const dead = OLD_HOSTS.filter((name) => !survivors.includes(name));
    const isReused = trial.drawTestCase(0.4, "restore: addresses reused");
    for (const host of dead.map((name) => sim.getHost(name))) {
        if (isReused) host.replaceWithBlankMachine();
        else host.powerOff();
    }
    if (isStopped) for (const name of OLD_HOSTS) sim.getHost(name).stopService();
    await fixture.wait();

    checker.add({ onEvent: () => checker.report(...splitBrainViolations(sim.world)) });
    const successorOf = (name: string): string => NEW_HOSTS[OLD_HOSTS.indexOf(name)] ?? "";
    const hosts = OLD_HOSTS.map((name) => (isReused || survivors.includes(name) ? name : successorOf(name)));
    const request = { backupPath, hosts, gone: isReused ? [] : dead, target: random.pick(hosts) };
    for (let round = 0; round < ROUNDS && trial.drawTestCase(0.8, "restore: killed"); round += 1) {
        await restore(trial, request, { killAtChange: 1 + random.below(RESTORE_CHANGE_COUNT) });
        if (trial.drawTestCase(0.3, "restore: survivors rebooted"))
            survivors.forEach((name) => sim.getHost(name).powerOn());
        if (random.step(0.5)) await fixture.wait();
        if (trial.drawTestCase(0.25, "restore: another target")) request.target = random.pick(hosts);
        // The command must refuse a cluster that serves again, and the user then stops that cluster.
        const [plan] = await restore(trial, request, { onlyPlans: true });
        if (/has quorum|may (regain|have) quorum/.test(plan?.error?.message ?? ""))
            hosts.forEach((name) => sim.getHost(name).stopService());
    }
    checker.requireSuccess(await restore(trial, request));
    await fixture.wait();
    await confirmingNewMachines(isReused ? dead.map((name) => sim.getHost(name)) : [], async () => {
        checker.requireSuccess(await trial.runCommand("refresh", () => stack.refresh()));
        checker.requireSuccess(await trial.runCommand(`up of ${hosts.join(" ")}`, () => fixture.run(hosts, PROGRAM)));
    });
    checker.report(...recoveryViolations(sim, [...hosts, ...PROGRAM.workers]));
    for (const name of PROGRAM.workers)
        checker.require(sim.getHost(name).files.text(VOLUME_FILE) === name, `the volume on ${name} was lost`);
    for (const name of survivors) {
        const paths = sim.getHost(name).files.inventory().join("\n");
        checker.require(/preserved\/.*\/member\/snap\/db/.test(paths), `the etcd data of ${name} was not preserved`);
    }
    sim.assertInvariants(/had no quorum/);
}

/** Runs the restore command in a simulated process of its own. */
async function restore(trial: Trial, request: RestoreRequest, { killAtChange = Infinity, onlyPlans = false } = {}) {
    const { sim } = trial;
    const { backupPath, hosts, gone, target } = request;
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
    const confirm = onlyPlans ? undefined : sim.cluster.id;
    const args = { nodes, from: backupPath, on: addressOf(target), gone: gone.map(addressOf), confirm };
    const provider = new ProviderProcess([]);
    const run = (resolve: (outcomes: Outcome[]) => void): void => {
        const finish = (error?: unknown): void => {
            cancelKill();
            resolve([{ node: target, method: "create", error: error as Error | undefined }]);
        };
        const cancelKill = trial.atNthEvent(killAtChange, isChange, () => {
            provider.suspend();
            bastion.setBlocked(true);
            finish(new Error("killed"));
        });
        provider.restore({ ...args, passphrase: undefined }, () => undefined).then(() => finish(), finish);
    };
    const title = onlyPlans ? `plan a restore on ${target}` : `restore on ${target}, killed at change ${killAtChange}`;
    return trial.runCommand(title, () => new Promise(run));
}
