/** Assertions that compare moto's instances, the cluster and the backups. */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { decryptWithAge } from "../../support/age";
import { assertCluster, eventually } from "../checks";
import { runOn } from "../machines";
import { PORTS } from "../network-balancer";
import type { Instance } from "./account";
import { type AwsLab, BACKUP_PASSPHRASE } from "./suite";

export interface Nodes {
    readonly controllers: readonly [Instance, Instance, Instance];
    readonly workers: readonly Instance[];
}

/** Asserts that the cluster consists of exactly the account's instances: three controllers and this many workers. */
export async function assertInstancesFormCluster(
    { account }: AwsLab,
    workerCount: number,
    role: "controller" | "controller+worker" = "controller+worker",
    terminated: readonly Instance[] = [],
): Promise<Nodes> {
    const controllers: Instance[] = [];
    const workers: Instance[] = [];
    for (const instance of await account.instances()) {
        const units = await runOn(instance, "ls /etc/systemd/system");
        (units.includes("k0scontroller") ? controllers : workers).push(instance);
    }
    assert.deepEqual([controllers.length, workers.length], [3, workerCount]);
    const nodes = { controllers: controllers as [Instance, Instance, Instance], workers };
    await assertCluster({ ...nodes, terminated, withoutKubelet: role === "controller" ? controllers : [] });
    return nodes;
}

export async function assertTargets({ account }: AwsLab, { controllers }: Nodes): Promise<void> {
    for (const port of PORTS)
        assert.deepEqual((await account.targetGroup(port)).addresses, controllers.map(({ address }) => address).sort());
}

/** Asserts that the instances are terminated, and that k0s was erased from each one first. */
export async function assertErasedAndTerminated({ fleet }: AwsLab, instances: readonly Instance[]): Promise<void> {
    for (const { id } of instances) await eventually(30, async () => assert.deepEqual(fleet.leftovers.get(id), []));
}

/** Asserts that the project's directory has only encrypted backups, and that the last one has a snapshot of etcd. */
export async function assertEncryptedBackups({ stack }: AwsLab): Promise<void> {
    const directory = join(stack.folder, "backups");
    const names = (await readdir(directory)).sort();
    console.log(`lab: backups: ${names.join(", ")}`);
    for (const name of names) assert.match(name, /\.tar\.gz\.age$/);
    const last = names.at(-1) ?? assert.fail("there is no backup");
    const { decrypted } = await decryptWithAge(join(directory, last), BACKUP_PASSPHRASE);
    assert.ok(gunzipSync(decrypted).includes("etcd-snapshot.db"));
}
