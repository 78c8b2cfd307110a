/** An image bundle is an archive of container images on the host, which k0s imports into containerd. */
import { type Deadline, waitFor } from "../../basics/deadline";
import { settleAll } from "../../basics/settle-all";
import { formatCount } from "../../basics/text";
import { runsContainerd } from "../../decide/host/drop-ins";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { MARKER_ONLY_LOCK } from "../../lock/no-lock";
import { imageBundlesOf } from "../../model/machine/image-bundles";
import { type InstallContext, type HostContext, newProgress, type Operation, runsWorkloads } from "../operation";
import { loggedStage, nothingToDo } from "../stage";

const STAGE = "waiting for the image import";

/**
 * Builds the context for uploading a node's image bundles ahead of its upgrade. The node's identity comes from its
 * marker file, `/etc/pulumi-mke/node.json`. Returns undefined if there is no marker or no bundle.
 *
 * No cluster lock is needed: only the resource that owns the host writes these files, and each write checks that the
 * marker still has that resource's token (safety.md 28).
 */
export function buildBundleUploadContext(machine: HostContext): InstallContext | undefined {
    const marker = ownershipMarkerOf(machine.hostFacts);
    const files = imageBundlesOf(machine.inputs);
    if (marker === undefined || Object.keys(files).length === 0) return undefined;
    const { owner, token, nodeName, clusterId } = marker;
    return {
        ...machine,
        token,
        nodeName,
        peerAddress: machine.inputs.host,
        wasAlreadyChanged: false,
        progress: newProgress(),
        inputs: { ...machine.inputs, owner, files },
        heldLock: MARKER_ONLY_LOCK,
        cluster: { config: undefined, helperControllerFacts: { clusterId } },
    };
}

/**
 * Returns the path of k0s if it is running its bundled containerd. Otherwise there is no import to wait for: a stopped
 * k0s imports its bundles when it starts.
 */
export function k0sPathIfContainerdRuns({
    inputs,
    kind,
    hostFacts: { units, status },
}: HostContext): string | undefined {
    const [binary, ...flags] = units[kind]?.args ?? [];
    const usesBundledContainerd = runsWorkloads({ inputs }) && runsContainerd({ flags });
    return usesBundledContainerd && status.state === "responding" ? binary : undefined;
}

/**
 * Waits until containerd's image labels show every bundle as imported. k0s itself reports a failed import only in its
 * log.
 */
export const waitForImageImport = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (machine: HostContext, deadline: Deadline) => {
        const { target, inputs } = machine;
        const binary = k0sPathIfContainerdRuns(machine);
        if (binary === undefined) return nothingToDo("k0s is not running containerd");
        const bundles = Object.keys(imageBundlesOf(inputs));
        return waitFor({
            stage: STAGE,
            host: target.address,
            deadline,
            interval: 1000,
            advice: "Search k0s's log on the host for `OCI bundle`. Each file in the images directory must be an image archive; `touch` one to import it again.",
            poll: async () => {
                const { importedBundles } = await target.assets.listImages(binary, bundles, deadline);
                const missing = bundles.filter((path) => !importedBundles.includes(path));
                return missing.length === 0
                    ? { done: formatCount(bundles.length, "bundle") }
                    : { pendingReason: `containerd has no image from ${missing.join(", ")}` };
            },
        });
    },
);

/** Completes the waits that the preparation of an upgrade has postponed until after the backup. */
export async function waitForPendingImports({ backups }: Pick<Operation, "backups">): Promise<void> {
    await settleAll(...(backups.pendingImports ?? []).map((wait) => wait()));
    backups.pendingImports = [];
}
