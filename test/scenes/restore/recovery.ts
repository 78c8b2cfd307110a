import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { packTarGz } from "../../../provider/adapters/backup/tar";
import { messageOf } from "../../../provider/basics/errors";
import { targetFromHostsFile } from "../../../provider/inspect/inspection";
import type { RawObject } from "../../../provider/model/raw-object";
import { restore } from "../../../provider/restore";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { HostsFolder } from "../../cli/command";
import { failFast } from "../../world/sim/fail-fast";
import type { BootstrapFixture } from "../../world/engine/bootstrap-fixture";
import { archiveEntries } from "../../world/support/unpack";

export interface RestoreCase {
    readonly title: string;
    readonly play: (site: BootstrapFixture, recovery: Recovery) => Promise<void>;
}

export interface Attempt {
    /** The hosts of the file; names that start with `w` are workers. */
    readonly hosts: readonly string[];
    readonly on: string;
    /** Names of hosts, or addresses. */
    readonly gone?: readonly string[];
    /** Further inputs of every controller. */
    readonly controllers?: RawObject;
    readonly k0sBinary?: string;
}

/** Takes a backup off a simulated site, and restores it there. */
export class Recovery {
    readonly folder = new HostsFolder();
    readonly archive = this.folder.file("backup.tar.gz");

    private constructor(private readonly site: BootstrapFixture) {}

    static async use(site: BootstrapFixture, play: RestoreCase["play"]): Promise<void> {
        failFast(site.sim);
        const recovery = new Recovery(site);
        await play(site, recovery).finally(() => recovery.folder.remove());
    }

    /** Copies the latest automatic backup of a controller to this machine. */
    fetchBackup(name = "c1"): void {
        const { files } = this.site.sim.getHost(name);
        const latest =
            files.list(BACKUP_DIRECTORY).findLast((file) => file.endsWith(".tar.gz")) ??
            assert.fail(`${name} has no backup`);
        writeFileSync(this.archive, files.read(`${BACKUP_DIRECTORY}/${latest}`) ?? "");
    }

    /** Leaves what `k0s backup` writes by itself. */
    async stripBackup(): Promise<void> {
        const entries = await archiveEntries(readFileSync(this.archive));
        writeFileSync(
            this.archive,
            Buffer.concat([...packTarGz(entries.filter(({ path }) => !path.startsWith("pulumi-mke")))]),
        );
    }

    /** Returns the plan's warnings. */
    async restore({ hosts, on, gone = [], controllers, k0sBinary }: Attempt): Promise<string> {
        const { sim } = this.site;
        const addressOf = (name: string): string => (name.includes(".") ? name : sim.getHost(name).address);
        const nodes = hosts.map((name) => {
            const args = {
                host: addressOf(name),
                connection: { ...sim.connectionArgs(name), dialErrorLimit: 1 },
                cluster: { controllers: [] },
            };
            return name.startsWith("w")
                ? targetFromHostsFile({ kind: "worker", name, args })
                : targetFromHostsFile({ kind: "controller", name, args: { ...args, ...controllers } });
        });
        const request = { nodes, from: this.archive, passphrase: undefined, k0sBinary, confirm: sim.cluster.id };
        let warnings = "";
        await restore({ ...request, on: addressOf(on), gone: gone.map(addressOf) }, ({ plan, backup }) => {
            warnings = [...plan.warnings, ...backup.omittedBundles.map(({ path }) => `omits ${path}`)].join("\n");
        });
        return warnings;
    }

    async assertRefused(attempt: Attempt, expected: RegExp): Promise<void> {
        const before = this.site.changeCount;
        await assert.rejects(this.restore(attempt), (error) => {
            assert.match(messageOf(error), expected);
            return true;
        });
        assert.equal(this.site.changeCount, before, "the refused restore changed something");
    }
}
