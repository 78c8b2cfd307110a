/** Keeps the Secrets of a restored cluster readable. */
import type { Host } from "../../adapters/host";
import { MARKER_PATH } from "../../adapters/host/probe";
import { parseEncryptionKeys, findEncryptionConfigPath } from "../../adapters/k0s/encryption";
import { readHostFileText } from "../../adapters/local/check-file";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { formatList } from "../../basics/text";
import { readStartupConfig } from "../../cluster/startup-config";
import { findKeyConflicts } from "../../model/settings/encryption";
import { isRestoredController, RESTORED_OWNER } from "../../model/recovery/restore";
import type { HostOperation } from "../operation";
import { loggedStage, nothingToDo } from "../stage";
import { commandDeadline } from "../timing";
import { CONTROLLER_LOG_ADVICE, type RestoreContext, pollRestoredCluster } from "./restore-context";

const STAGE = "reading a Secret";

/**
 * Reads sample Secrets through the API server. Planning compared only the encryption keys' names, which does not show
 * that they decrypt the data.
 */
export const verifySecretsReadable = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (restoration: RestoreContext, deadline: Deadline) => {
        const { secrets, settings } = restoration.plan;
        if (secrets.length === 0) return nothingToDo("the backup has none");
        const path = findEncryptionConfigPath(settings.config) ?? "the API server's EncryptionConfiguration";
        const advice = `If the API server runs, check that ${path} has the keys from when the backup was taken. ${CONTROLLER_LOG_ADVICE}`;
        await pollRestoredCluster<true>(restoration, { stage: STAGE, advice, deadline }, async ({ kube }) => {
            for (const { namespace, name } of secrets) await kube.requireReadableSecret(namespace, name);
            return { done: true };
        });
        return formatList(secrets.map(({ key }) => key));
    },
);

/**
 * Refuses an EncryptionConfiguration in `files` that cannot decrypt the restored data, for example because the keys
 * were rotated after the backup. Applies to the restored controller and to joining controllers, until a Pulumi resource
 * has taken ownership of the restored controller.
 */
export async function requireRestoredKeys(operation: HostOperation): Promise<void> {
    const { kind, inputs, cluster, wasAlreadyChanged } = operation;
    const path = findEncryptionConfigPath(inputs.k0sConfig) ?? findEncryptionConfigPath(cluster.config);
    const file = path === undefined ? undefined : inputs.files[path];
    if (kind === "worker" || file === undefined) return;
    const deadline = commandDeadline();
    const restoredController = await findRestoredHost(operation, deadline);
    if (restoredController === undefined) return;
    const currentPath = findEncryptionConfigPath((await readStartupConfig(restoredController, deadline)).config);
    const currentContent =
        currentPath === undefined ? undefined : await restoredController.readFile(currentPath, deadline);
    const conflicts = findKeyConflicts(
        parseEncryptionKeys(currentContent?.toString() ?? ""),
        parseEncryptionKeys(await readHostFileText(file)),
    );
    if (conflicts.length === 0) return;
    const requiredKeys =
        currentPath === undefined
            ? "the `identity` provider"
            : `the keys from ${currentPath} on ${restoredController.address}`;
    throw new RefusedError({
        stage: "checking files",
        host: inputs.host,
        what: `${path} in \`files\` would make data of the restored cluster unreadable`,
        evidence: conflicts,
        advice: [
            nothingChangedNote(wasAlreadyChanged),
            `Put ${requiredKeys} first in the program's file, and run \`pulumi up\` again.`,
            "Afterwards, rotate the keys as usual, restarting the controllers after each step.",
        ],
    });
}

async function findRestoredHost(
    { target, hostFacts, cluster }: HostOperation,
    deadline: Deadline,
): Promise<Host | undefined> {
    if (isRestoredController(hostFacts, cluster.helperControllerFacts.clusterId)) return target;
    // `cluster.helperController` is the controller through which the cluster is accessed. If it is not the restored
    // one, it joined later and has passed this check.
    const marker = await cluster.helperController.readFile(MARKER_PATH, deadline);
    return marker?.includes(JSON.stringify(RESTORED_OWNER)) === true ? cluster.helperController : undefined;
}
