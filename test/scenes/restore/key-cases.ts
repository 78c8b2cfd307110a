import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { differences } from "../../world/soak/convergence";
import type { Site, SiteProgram } from "../../world/soak/site";
import type { Recovery, RestoreCase } from "./recovery";

const KEY = "/etc/k0s/encryption.yaml";
const REINSTALLED = { hosts: ["c1", "c2"], on: "c1" };

function configuration(...names: string[]): string {
    const keys = names.map((name) => ({ name, secret: `secret of ${name}` }));
    return JSON.stringify({ resources: [{ resources: ["secrets"], providers: [{ aescbc: { keys } }] }] });
}

function withKeys(...names: string[]): Pick<SiteProgram, "k0sConfig" | "files"> {
    return {
        k0sConfig: { spec: { api: { extraArgs: { "encryption-provider-config": KEY } } } },
        files: { [KEY]: { content: configuration(...names), owner: "kube-apiserver" } },
    };
}

/** Leaves a backup with one Secret under the key `old`, and no controller. */
async function loseEncryptedCluster(site: Site, recovery: Recovery): Promise<void> {
    const { sim } = site;
    await site.up(["c1"], withKeys("old"));
    sim.cluster.store.create(RESOURCES.secrets, { metadata: { namespace: "default", name: "password" } });
    await site.up(["c1", "c2"], withKeys("old"));
    recovery.fetchBackup();
    for (const name of REINSTALLED.hosts) sim.find(name).wipe();
    await site.wait();
}

export const KEY_CASES: readonly RestoreCase[] = [
    {
        title: "uses the backup's encryption keys after a rotation, and up is refused until the program has them first",
        async play(site, recovery) {
            const { sim } = site;
            await loseEncryptedCluster(site, recovery);
            const warnings = await recovery.restore({ ...REINSTALLED, controllers: withKeys("new") });
            assert.match(warnings, /encryption.yaml differs from the backup's/);
            await site.refresh();

            const up = (...keys: string[]): Promise<string> => site.tryUp(["c2", "c1"], withKeys(...keys));
            const lacking = await up("new");
            assert.match(lacking, /secrets: it lacks aescbc:old/);
            assert.doesNotMatch(lacking, /secret of/);
            assert.match(await up("new", "old"), /aescbc:old must be its first key/);
            const keysOn = (name: string): string | undefined => sim.find(name).files.text(KEY);
            assert.deepEqual([keysOn("c1"), keysOn("c2")], [configuration("old"), undefined]);

            assert.equal(await up("old", "new"), "");
            assert.deepEqual(differences(sim, ["c1", "c2"]), []);
            assert.equal(keysOn("c1"), configuration("old", "new"));
        },
    },
    {
        title: "of an archive without the encryption keys is refused until the inputs have the right ones",
        async play(site, recovery) {
            await loseEncryptedCluster(site, recovery);
            await recovery.stripBackup();
            await recovery.assertRefused(
                REINSTALLED,
                /requires files that the backup does not contain: \/etc\/k0s\/encryption/,
            );
            await recovery.assertRefused({ ...REINSTALLED, controllers: withKeys("new") }, /stored with aescbc:old/);
            await recovery.restore({ ...REINSTALLED, controllers: withKeys("new", "old") });
        },
    },
];
