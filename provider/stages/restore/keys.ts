/** Keeps the Secrets of a restored cluster readable. */
import type { Host } from "../../adapters/host";
import { MARKER_PATH } from "../../adapters/host/probe";
import { encryptionKeysIn, encryptionPathIn } from "../../adapters/k0s/encryption";
import { textOfFile } from "../../adapters/local/check-file";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { readStartupConfig } from "../../cluster/startup-config";
import { keyConflicts } from "../../model/encryption";
import { isRestored, RESTORED_OWNER } from "../../model/restore";
import type { HostOperation } from "../operation";
import { milestone, nothingToDo } from "../stage";
import { commandDeadline } from "../timing";
import { CHECK_CONTROLLER, type Restoration, untilDone } from "./restoration";

const READING = "reading a Secret";

/**
 * Reads sample Secrets through the API server. Planning compared only the encryption keys' names, which does not show
 * that they decrypt the data.
 */
export const readSecrets = milestone(
    READING,
    ({ timeouts }) => timeouts.api,
    async (restoration: Restoration, deadline: Deadline) => {
        const { secrets, settings } = restoration.plan;
        if (secrets.length === 0) return nothingToDo("the backup has none");
        const path = encryptionPathIn(settings.config) ?? "the API server's EncryptionConfiguration";
        const advice = `If the API server runs, check that ${path} has the keys from when the backup was taken. ${CHECK_CONTROLLER}`;
        await untilDone<true>(restoration, { stage: READING, advice, deadline }, async ({ kube }) => {
            for (const { namespace, name } of secrets) await kube.requireReadableSecret(namespace, name);
            return { done: true };
        });
        return secrets.map(({ key }) => key).join(", ");
    },
);

/**
 * Refuses an EncryptionConfiguration in `files` that cannot decrypt the restored data, for example because the keys
 * were rotated after the backup. Applies to the restored controller and to joining controllers, until a Pulumi resource
 * has taken ownership of the restored controller.
 */
export async function requireRestoredKeys(operation: HostOperation): Promise<void> {
    const { kind, inputs, cluster, wasAlreadyChanged } = operation;
    const path = encryptionPathIn(inputs.k0sConfig) ?? encryptionPathIn(cluster.config);
    const file = path === undefined ? undefined : inputs.files[path];
    if (kind === "worker" || file === undefined) return;
    const deadline = commandDeadline();
    const restored = await restoredHost(operation, deadline);
    if (restored === undefined) return;
    const current = encryptionPathIn((await readStartupConfig(restored, deadline)).config);
    const text = current === undefined ? undefined : await restored.readFile(current, deadline);
    const conflicts = keyConflicts(encryptionKeysIn(text?.toString() ?? ""), encryptionKeysIn(await textOfFile(file)));
    if (conflicts.length === 0) return;
    const first = current === undefined ? "the `identity` provider" : `the keys from ${current} on ${restored.address}`;
    throw new RefusedError({
        stage: "checking files",
        host: inputs.host,
        what: `${path} in \`files\` would make data of the restored cluster unreadable`,
        output: conflicts.join("\n"),
        advice: [
            unchanged(wasAlreadyChanged),
            `Put ${first} first in the program's file, and run \`pulumi up\` again.`,
            "Afterwards, rotate the keys as usual, restarting the controllers after each step.",
        ],
    });
}

async function restoredHost(
    { target, hostFacts, cluster }: HostOperation,
    deadline: Deadline,
): Promise<Host | undefined> {
    if (isRestored(hostFacts, cluster.helperFacts.clusterId)) return target;
    // `cluster.helper` is the controller through which the cluster is accessed. If it is not the restored one, it
    // joined later and has passed this check.
    const marker = await cluster.helper.readFile(MARKER_PATH, deadline);
    return marker?.includes(JSON.stringify(RESTORED_OWNER)) === true ? cluster.helper : undefined;
}
