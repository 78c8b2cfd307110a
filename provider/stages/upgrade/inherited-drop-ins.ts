import type { Host } from "../../adapters/host";
import { CONTAINERD_DROP_IN_DIR, parseRegistrySettings } from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import type { VersionChange } from "../../decide/plans/plan-upgrade";
import { isContainerdDropIn, movesToContainerd2 } from "../../model/upgrade";
import { findHostDropInProblems } from "../files/drop-ins";
import { type HostOperation, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "checking inherited drop-ins";

/**
 * Refuses to join a controller with k0s 1.36 if it would get a containerd drop-in in containerd 1 format: k0s would
 * exit after joining etcd. Checks the drop-ins on the host, and the registry drop-ins that a join copies from an
 * existing controller (`cluster.helperController`).
 */
export const checkInheritedDropIns = onlyIf(
    (operation: HostOperation, { from, to }: VersionChange) => runsWorkloads(operation) && movesToContainerd2(from, to),
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, { to }: VersionChange, deadline: Deadline) => {
        const { cluster, inputs, target } = operation;
        const targetDropIns = await listDropIns(target, deadline);
        const helperDropIns = await listDropIns(cluster.helperController, deadline);
        for (const path of new Set([...targetDropIns, ...helperDropIns])) {
            // The `files` input supplies this drop-in instead.
            if (path in inputs.files) continue;
            if (targetDropIns.includes(path)) await checkExistingDropIn(operation, path, to, deadline);
            else await checkDropInToCopy(operation, path, to, deadline);
        }
    }),
);

async function checkExistingDropIn(
    operation: HostOperation,
    path: string,
    version: string,
    deadline: Deadline,
): Promise<void> {
    const [problem] = await findHostDropInProblems(operation.target, [path], { version, flags: [] }, deadline);
    if (problem !== undefined) throw refusalError(operation, problem.what, "Convert or remove the file on the host.");
}

async function checkDropInToCopy(
    operation: HostOperation,
    path: string,
    version: string,
    deadline: Deadline,
): Promise<void> {
    const { cluster } = operation;
    const [problem] = await findHostDropInProblems(cluster.helperController, [path], { version, flags: [] }, deadline);
    if (problem === undefined) return;
    // A join copies only the drop-ins that configure registries.
    const { hasRegistries } = await parseRegistrySettings(path, problem.content);
    if (!hasRegistries) return;
    throw refusalError(
        operation,
        `the join would copy a drop-in from ${cluster.helperController.address}: ${problem.what}`,
        "Add the converted file to `files` under the same path.",
    );
}

async function listDropIns(host: Host, deadline: Deadline): Promise<string[]> {
    return (await host.assets.listFiles(CONTAINERD_DROP_IN_DIR, deadline)).filter(isContainerdDropIn);
}

function refusalError({ target, wasAlreadyChanged }: HostOperation, what: string, fix: string): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what,
        advice: [nothingChangedNote(wasAlreadyChanged), fix],
        topic: "upgrade-refused",
    });
}
