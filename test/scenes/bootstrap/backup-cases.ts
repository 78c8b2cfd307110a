/** The backups of runs that change several controllers (safety.md 23). */
import assert from "node:assert/strict";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import type { BootstrapFixture } from "../../world/engine/bootstrap-fixture";
import { type BootstrapCase, THREE } from "./case";

const SUCCESSORS = ["c4", "c5", "c6"];

/** Names of the backups taken during the action, without their times. */
async function takenBy({ sim }: BootstrapFixture, action: () => Promise<void>): Promise<string[]> {
    const since = sim.events.length;
    await action();
    const backups = sim.events.slice(since).filter(({ kind, detail }) => kind === "program" && detail === "backup");
    return backups.map(({ values }) => values?.["NAME"] ?? "");
}

export const BACKUP_CASES: readonly BootstrapCase[] = [
    {
        title: "takes one backup in a bootstrap, and leaves a replacement's first and last backups on the new controllers",
        async play(site) {
            assert.deepEqual(await takenBy(site, () => site.up(THREE)), ["c1-after-add"]);

            const taken = await takenBy(site, () => site.up(SUCCESSORS, { keys: THREE }));
            assert.equal(taken.filter((name) => name.includes("-after-")).length, 6);
            assert.ok(taken.length < 12, `no backup was reused: ${taken.join(" ")}`);
            const [first = "", last = ""] = [taken[0], taken.at(-1)];
            assert.match(`${first} ${last}`, /-before-add .*-after-remove$/);
            const modesOn = (host: string): (number | undefined)[] => {
                const { files } = site.sim.getHost(host);
                return [first, last].map((name) => {
                    const file = files.list(BACKUP_DIRECTORY).find((one) => one.endsWith(`-${name}.tar.gz`));
                    return file === undefined ? undefined : files.mode(`${BACKUP_DIRECTORY}/${file}`);
                });
            };
            const modes = SUCCESSORS.map(modesOn);
            assert.ok(
                [0, 1].every((index) => modes.some((both) => both[index] === 0o600)),
                JSON.stringify(modes),
            );
        },
    },
];
