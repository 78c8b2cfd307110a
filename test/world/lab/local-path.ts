/** local-path-provisioner and the Redis pair of redis.yaml, in a default cluster whose controller is c1. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { eventually } from "./checks";
import { kubectl } from "./inspect";
import { c1, readLabFile } from "./machines";
import { apply } from "./pods";

const KEYS = 1000;

export async function startProvisioner(manifest: string): Promise<void> {
    const text = (await readFile(manifest, "utf8"))
        .replace(/image: .*local-path-provisioner.*/, "image: docker.io/library/lab-local-path:1")
        // The helper pod needs only a shell and coreutils.
        .replace(/image: .*busybox.*/, "image: docker.io/library/lab-redis:1");
    await apply(c1, text);
}

export async function startRedis(): Promise<void> {
    await apply(c1, await readLabFile("redis.yaml"));
    await kubectl(c1, "rollout status statefulset/redis --timeout=300s");
    await kubectl(c1, `exec redis-0 -- redis-cli eval "for i = 1, ${KEYS} do redis.call('set', i, i) end" 0`);
}

export async function assertKeysKept(): Promise<void> {
    for (const pod of ["redis-0", "redis-1"])
        await eventually(60, async () =>
            assert.equal(Number(await kubectl(c1, `exec ${pod} -- redis-cli dbsize`)), KEYS),
        );
}

/** Each claim's name, UID and phase, and each volume's name and reclaim policy. */
export async function claimsAndVolumes(): Promise<string[]> {
    return [
        await kubectl(c1, "get pvc -o custom-columns=N:.metadata.name,U:.metadata.uid,P:.status.phase"),
        await kubectl(c1, "get pv -o custom-columns=N:.metadata.name,P:.spec.persistentVolumeReclaimPolicy"),
    ];
}
