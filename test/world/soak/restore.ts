import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../provider/basics/errors";
import { targetFromHostsFile } from "../../../provider/inspect/inspection";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { K0S_VERSION } from "../sim";
import { twinsIn } from "../sim/invariants";
import { LOOKING } from "../support/looking";
import { temporaryFolder } from "../support/program";
import { differences } from "../engine/convergence";
import { Dice } from "./dice";
import type { LifeReport, Lives, Lot } from "./life";
import { ProviderProcess } from "../engine/provider-process";
import { Site } from "../engine/site";

const OLD = ["c1", "c2", "c3"];
const NEW = ["c4", "c5", "c6"];
const PROGRAM = { keys: ["a", "b", "c"], workers: ["w1", "w2"] };
const VOLUME = "/srv/volume/file";
const ROUNDS = 3;
/** About as many changes as a restore takes. */
const CHANGES = 45;

/**
 * Loses quorum, restores through kills and changes of the target, and rebuilds the cluster with one refresh and one `up`. Two clusters
 * must never serve with the same keys, and neither a survivor's etcd data nor a worker's files may be lost.
 */
export function restoreLife({ seed, without = new Set() }: Lot, lives: Lives): Promise<LifeReport> {
    return Site.use(seed, async (site) => {
        const { sim } = site;
        const dice = new Dice(seed, without);
        const folder = temporaryFolder("soak-restore");
        const [trace, struck, violations]: [string[], string[], string[]] = [[], [], []];
        const strikes = (fault: string, chance: number): boolean => {
            if (!dice.act(chance)) return false;
            struck.push(`restore: ${fault}`);
            trace.push(fault);
            return true;
        };
        try {
            await site.up(OLD, PROGRAM);
            const from = join(folder.path, "backup.tar.gz");
            const { files } = sim.find("c1");
            writeFileSync(from, files.read(`${BACKUP_DIRECTORY}/${files.list(BACKUP_DIRECTORY).at(-1)}`) ?? "");
            for (const name of PROGRAM.workers) sim.find(name).files.write(VOLUME, name);

            const isStopped = strikes("all controllers stopped", 0.2);
            const survivors = isStopped ? OLD : strikes("one survivor", 0.5) ? [dice.pick(OLD)] : [];
            const dead = OLD.filter((name) => !survivors.includes(name));
            const isReused = strikes("addresses reused", 0.4);
            for (const name of dead) sim.find(name)[isReused ? "wipe" : "powerOff"]();
            if (isStopped) for (const name of OLD) sim.find(name).stopService();
            await site.wait();

            const hosts = OLD.map((name, index) => (isReused || survivors.includes(name) ? name : (NEW[index] ?? "")));
            const attempt = { site, from, hosts, gone: isReused ? [] : dead, violations };
            let on = dice.pick(hosts);
            for (let round = 0; round < ROUNDS && strikes("killed", 0.8); round += 1) {
                const killAt = Math.ceil(dice.next() * CHANGES);
                trace.push(`restore on ${on}, killed at change ${killAt}`);
                await tryRestore(attempt, on, killAt);
                if (strikes("survivors rebooted", 0.3)) survivors.forEach((name) => sim.find(name).powerOn());
                if (dice.act(0.5)) await site.wait();
                // A cluster that serves again must be refused, which the user resolves by stopping it.
                if (strikes("another target", 0.25)) on = dice.pick(hosts);
                const refusal = await tryRestore(attempt, on, 0);
                if (/has quorum|may (regain|have) quorum/.test(refusal))
                    hosts.forEach((name) => sim.find(name).stopService());
            }
            trace.push(`restore on ${on}, then up of ${hosts.join(" ")}`);
            assert.equal(await tryRestore(attempt, on, Infinity), "");
            await site.refresh();
            await site.up(hosts, PROGRAM);
            assert.deepEqual(differences(sim, [...hosts, ...PROGRAM.workers]), []);
            for (const name of PROGRAM.workers) assert.equal(sim.find(name).files.text(VOLUME), name);
            for (const name of survivors)
                assert.match(
                    sim.find(name).files.inventory().join("\n"),
                    /preserved\/.*\/member\/snap\/db/,
                    `etcd data of ${name}`,
                );
            sim.assertInvariants(/had no quorum/);
        } catch (error) {
            violations.push(messageOf(error));
        }
        folder.remove();
        lives.operations += site.operations;
        return { violations: [...new Set(violations)], trace, struck, held: [], acts: dice.acts };
    });
}

interface Attempt {
    readonly site: Site;
    readonly from: string;
    readonly hosts: readonly string[];
    readonly gone: readonly string[];
    readonly violations: string[];
}

/** Runs the command in its own process and kills it after that many changes; 0 only plans. Returns its error, or "". */
async function tryRestore(
    { site, from, hosts, gone, violations }: Attempt,
    on: string,
    killAt: number,
): Promise<string> {
    const { sim } = site;
    const addressOf = (name: string): string => sim.find(name).address;
    const way = await sim.anotherBastion();
    const connection = { ...sim.connectionArgs(on), proxy: { ...sim.bastion, port: way.port } };
    const nodeOf = (kind: "controller" | "worker", name: string) => {
        const args = {
            host: addressOf(name),
            connection,
            k0s: { version: K0S_VERSION },
            cluster: { controllers: hosts.map(addressOf) },
        };
        return targetFromHostsFile({ kind, name, args });
    };
    const nodes = [
        ...hosts.map((name) => nodeOf("controller", name)),
        ...PROGRAM.workers.map((name) => nodeOf("worker", name)),
    ];
    const request = { nodes, from, passphrase: undefined, on: addressOf(on), gone: gone.map(addressOf) };
    const process = new ProviderProcess([]);
    let changes = 0;
    site.operations += 1;
    return new Promise<string>((resolve) => {
        sim.onEvent(({ kind, what }) => {
            violations.push(...twinsIn(sim.world));
            const isChange = kind === "api-write" || (kind === "program" && !LOOKING.has(what));
            if (!isChange || ++changes !== killAt) return;
            process.suspend();
            way.shut(true);
            resolve("");
        });
        const confirm = killAt === 0 ? undefined : sim.cluster.id;
        process
            .restore({ ...request, confirm }, () => undefined)
            .then(() => "", messageOf)
            .then(resolve, resolve);
    });
}
