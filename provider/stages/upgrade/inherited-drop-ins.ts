import type { Host } from "../../adapters/host";
import { CONTAINERD_DROP_IN_DIR, parseRegistrySettings } from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import type { VersionChange } from "../../decide/plans/plan-upgrade";
import { findDropInProblem, isContainerdDropIn, movesToContainerd2 } from "../../model/upgrade";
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
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, _: VersionChange, deadline: Deadline) => {
        const { cluster, inputs, target } = operation;
        const listDropIns = async (host: Host): Promise<string[]> =>
            (await host.assets.listFiles(CONTAINERD_DROP_IN_DIR, deadline)).filter(isContainerdDropIn);
        const targetDropIns = await listDropIns(target);
        for (const path of new Set([...targetDropIns, ...(await listDropIns(cluster.helperController))])) {
            if (path in inputs.files) continue;
            const isOnTarget = targetDropIns.includes(path);
            const content =
                (await (isOnTarget ? target : cluster.helperController).readFile(path, deadline))?.toString("utf8") ??
                "";
            const problem = findDropInProblem(path, content);
            if (problem === undefined || (!isOnTarget && !(await parseRegistrySettings(path, content)).hasRegistries))
                continue;
            const fix = isOnTarget
                ? "Convert or remove the file on the host."
                : "Add the converted file to `files` under the same path.";
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: isOnTarget
                    ? problem
                    : `the join would copy a drop-in from ${cluster.helperController.address}: ${problem}`,
                advice: [nothingChangedNote(operation.wasAlreadyChanged), fix],
                topic: "upgrade-refused",
            });
        }
    }),
);
