import type { Host } from "../../adapters/host";
import { DROP_INS, registrySettings } from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import type { VersionChange } from "../../decide/plans/plan-upgrade";
import { dropInProblem, isContainerdDropIn, movesToContainerd2 } from "../../model/upgrade";
import { type HostOperation, runsWorkloads } from "../operation";
import { onlyIf, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "checking inherited drop-ins";

/**
 * Refuses to join a controller with k0s 1.36 if it would get a containerd drop-in in containerd 1 format: k0s would
 * exit after joining etcd. Checks the drop-ins on the host, and the registry drop-ins that a join copies from an
 * existing controller (`cluster.helper`).
 */
export const checkInheritedDropIns = onlyIf(
    (operation: HostOperation, { from, to }: VersionChange) => runsWorkloads(operation) && movesToContainerd2(from, to),
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, _: VersionChange, deadline: Deadline) => {
        const { cluster, inputs, target } = operation;
        const dropInsOn = async (host: Host): Promise<string[]> =>
            (await host.material.list(DROP_INS, deadline)).filter(isContainerdDropIn);
        const own = await dropInsOn(target);
        for (const path of new Set([...own, ...(await dropInsOn(cluster.helper))])) {
            if (path in inputs.files) continue;
            const isOwn = own.includes(path);
            const content = (await (isOwn ? target : cluster.helper).readFile(path, deadline))?.toString("utf8") ?? "";
            const problem = dropInProblem(path, content);
            if (problem === undefined || (!isOwn && !(await registrySettings(path, content)).hasRegistries)) continue;
            const fix = isOwn
                ? "Convert or remove the file on the host."
                : "Add the converted file to `files` under the same path.";
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: isOwn ? problem : `the join would copy a drop-in from ${cluster.helper.address}: ${problem}`,
                advice: [unchanged(operation.wasAlreadyChanged), fix],
                topic: "upgrade-refused",
            });
        }
    }),
);
