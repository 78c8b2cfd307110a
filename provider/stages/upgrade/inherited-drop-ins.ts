import { DROP_INS, registrySettings } from "../../adapters/k0s/containerd-config";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { VersionChange } from "../../decide/plans/plan-upgrade";
import { unchanged } from "../../decide/plans/refusal";
import { dropInProblem, isContainerdDropIn, movesToContainerd2 } from "../../model/upgrade";
import { type HostOperation, runsWorkloads } from "../operation";
import { onlyWhere, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "checking inherited drop-ins";

/** A new controller copies its helper's registry drop-ins. With one for containerd 1, k0s 1.36 would exit after it has joined etcd. */
export const checkInheritedDropIns = onlyWhere(
    (operation: HostOperation, { from, to }: VersionChange) => runsWorkloads(operation) && movesToContainerd2(from, to),
    stage(STAGE, CHECK_SECONDS, async (operation: HostOperation, _: VersionChange, deadline: Deadline) => {
        const { cluster, inputs, target } = operation;
        const { helper } = cluster;
        for (const path of (await helper.material.list(DROP_INS, deadline)).filter(isContainerdDropIn)) {
            if (path in inputs.files || (await target.exists(path, deadline))) continue;
            const content = (await helper.readFile(path, deadline))?.toString("utf8") ?? "";
            const problem = dropInProblem(path, content);
            if (problem === undefined || !(await registrySettings(path, content)).hasRegistries) continue;
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: `the join would copy a drop-in from ${helper.address}: ${problem}`,
                advice: `${unchanged(operation.begunBefore)} Add the converted file to \`files\` under the same path.`,
                topic: "upgrade-refused",
            });
        }
    }),
);
