import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { StatusError } from "../../world/sim/servers/api-request";
import { differences } from "../../world/engine/convergence";
import type { BootstrapFixture, BootstrapUpOptions } from "../../world/engine/bootstrap-fixture";
import type { Recovery, RestoreCase } from "./recovery";
import { keyFileWith, SECRET_PREFIX } from "../../world/support/key-file";

const KEY = "/etc/k0s/encryption.yaml";
const REINSTALLED = { hosts: ["c1", "c2"], on: "c1" };

function withKeys(...names: string[]): Pick<BootstrapUpOptions, "k0sConfig" | "files"> {
    return {
        k0sConfig: { spec: { api: { extraArgs: { "encryption-provider-config": KEY } } } },
        files: { [KEY]: { content: keyFileWith(...names), owner: "kube-apiserver" } },
    };
}

/** Leaves a backup with one Secret under the key `old`, and no controller. */
async function loseEncryptedCluster(site: BootstrapFixture, recovery: Recovery): Promise<void> {
    const { sim } = site;
    await site.up(["c1"], withKeys("old"));
    sim.cluster.store.create(RESOURCES.secrets, { metadata: { namespace: "default", name: "password" } });
    await site.up(["c1", "c2"], withKeys("old"));
    recovery.fetchBackup();
    for (const name of REINSTALLED.hosts) sim.getHost(name).replaceWithBlankMachine({ keepsHostKey: true });
    await site.wait();
}

/** As a key with the right name and another secret does, in the next cluster that is restored. Returns the repair. */
function breakDecryption({ sim }: BootstrapFixture): () => void {
    let isBroken = true;
    const lost = sim.cluster;
    sim.onEvent(() => {
        if (sim.cluster === lost) return;
        const { store } = sim.cluster;
        sim.onEvent(undefined);
        const get = store.get.bind(store);
        store.get = (resource, ...rest) => {
            if (isBroken && resource === RESOURCES.secrets)
                throw new StatusError(500, "InternalError", "invalid padding on input");
            return get(resource, ...rest);
        };
    });
    return () => void (isBroken = false);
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
            assert.doesNotMatch(lacking, new RegExp(SECRET_PREFIX));
            const keysOn = (name: string): string | undefined => sim.getHost(name).files.text(KEY);
            assert.deepEqual([keysOn("c1"), keysOn("c2")], [keyFileWith("old"), undefined]);

            assert.equal(await up("old", "new"), "");
            assert.deepEqual(differences(sim, ["c1", "c2"]), []);
            assert.equal(keysOn("c1"), keyFileWith("old", "new"));
        },
    },
    {
        title: "of an archive without the encryption keys is refused until the inputs have the right ones @long",
        async play(site, recovery) {
            await loseEncryptedCluster(site, recovery);
            await recovery.stripBackup();
            await recovery.assertRefused(
                REINSTALLED,
                /requires files that the backup does not contain: \/etc\/k0s\/encryption/,
            );
            await recovery.assertRefused({ ...REINSTALLED, controllers: withKeys("new") }, /stored with aescbc:old/);

            const attempt = { ...REINSTALLED, controllers: { ...withKeys("new", "old"), timeouts: { api: 30 } } };
            const repair = breakDecryption(site);
            await assert.rejects(recovery.restore(attempt), /reading a Secret[^]*invalid padding/);
            repair();
            await recovery.restore(attempt);
        },
    },
];
