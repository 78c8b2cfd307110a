/** Applies the current program to a join that an earlier run began with other settings. */
import { CONTAINERD_CONFIG } from "../adapters/k0s/containerd-config";
import { joinRecordOf } from "../decide/tasks/changes";
import { joinAttemptsOf, joinSettingsOf } from "../decide/tasks/join-attempts";
import type { NodeSettings, OperationRecord, StoredNodeSettings } from "../model/host";
import { findNodeByName } from "../model/membership/node-lookup";
import { isContainerdDropIn } from "../model/versions/upgrade";
import { checkJoinerSettings } from "../stages/checks/setting-effects";
import { checkCurrentDropIns } from "../stages/files/drop-ins";
import { requireFilesUnreferenced, requireReferencedFiles } from "../stages/files/files-in-use";
import { findObsoleteFiles, removeManagedFiles, removeObsoleteFiles } from "../stages/files/managed-files";
import { updateMkeHostFlags } from "../stages/mke/update-mke-config";
import { replaceJoinTaints } from "../stages/node/mark-node";
import type { HostOperation } from "../stages/operation";
import { writeHostMarker } from "../stages/record-operation";
import { dryRunReconfigure } from "../stages/service/dry-run-reconfigure";
import { protectReleases } from "../stages/service/helm-takeovers";
import { restartService } from "../stages/service/install-service";
import { type ReconfigurePlan, changedArgumentsOf } from "../stages/service/plan-reconfigure";
import { findNodeMember } from "../stages/service/reconfigure-service";
import { requireSameVersion } from "../stages/service/require-startable";
import { commandDeadline } from "../stages/timing";
import { pipeline, step } from "./pipeline";
import { assumedReconfigurePlan, restartOrRollBack, writeSettings } from "./reconfigure-node";

/**
 * An unfinished join may have failed because of the settings that it used (`previousSettings`). This replaces them with
 * the settings that the Pulumi program specifies now, removes obsolete files, and restarts k0s if necessary.
 */
export const updateJoinSettings = pipeline((operation: HostOperation, previousSettings: StoredNodeSettings) => {
    const plan = assumedReconfigurePlan();
    // A join of an older release has recorded no settings. The environment's values must not reach the marker.
    const { variables: _, ...storedSettings } = previousSettings;
    const attempts = joinAttemptsOf(operation.hostFacts) ?? [storedSettings];
    return [
        // An unfinished bootstrap has no other controller to agree with.
        operation.kind === "controller" && operation.clusterFacts.members.length > 1 && checkJoinerSettings,
        plan.captureFrom(dryRunReconfigure, previousSettings),
        step(removeJoinFiles, plan),
        step(applyJoinSettings, plan, attempts),
        step(replaceJoinTaints, attempts),
        step(recordJoinSettings, { settings: [joinSettingsOf(operation.inputs)], restart: false }),
        step(removeObsoleteFiles, {}),
    ];
});

/**
 * Deletes the files of an unfinished join that the program has dropped. Refuses if k0s needs them after `plan`. If
 * `plan` may be rolled back, deletes only containerd's configuration, because the old settings may name the other files.
 */
export const removeJoinFiles = pipeline((operation: HostOperation, plan: ReconfigurePlan | undefined) => {
    const paths = findObsoleteFiles(operation, {});
    const mayRollBack = plan !== undefined && plan.rollbackFiles.length > 0 && isVoter(operation);
    const containerdPaths = paths.filter((path) => isContainerdDropIn(path) || path === CONTAINERD_CONFIG);
    return [
        () => requireFilesUnreferenced(operation, plan, paths, commandDeadline()),
        step(removeManagedFiles, mayRollBack ? containerdPaths : paths),
    ];
});

/** True once this operation has replaced the join's record, which it does before it changes any setting. */
export function hasUpdatedJoinRecord({ hostFacts, progress: { marker } }: HostOperation): boolean {
    return "operation" in marker && marker.operation !== joinRecordOf(hostFacts);
}

const applyJoinSettings = pipeline(
    (operation: HostOperation, plan: ReconfigurePlan | undefined, attempts: readonly NodeSettings[]) => {
        if (plan === undefined) return [];
        const { clusterFacts, inputs, nodeName } = operation;
        // A kubelet that has yet to register its Node would do so with the old taints and labels.
        const restart = plan.restart || findNodeByName(clusterFacts.nodes, nodeName) === undefined;
        return [
            // `dryRunReconfigure` has checked the files of a changed k0s.yaml.
            restart && !plan.config && (() => requireReferencedFiles(operation, undefined, commandDeadline())),
            restart && (() => checkCurrentDropIns(operation, { flags: changedArgumentsOf(operation, plan) })),
            step(recordJoinSettings, { settings: [...attempts, joinSettingsOf(inputs)], restart }),
            step(protectReleases, plan.charts ?? []),
            step(writeSettings, plan),
            // Only an etcd voter gets the safety checks and the rollback.
            restart &&
                (isVoter(operation)
                    ? step(restartOrRollBack, plan, { stopped: false })
                    : [requireSameVersion, restartService]),
            // The interrupted join may already have written the host's MkeConfig entry with the old settings.
            plan.mkeHostChange && step(updateMkeHostFlags, plan.mkeHostChange),
        ];
    },
);

/** Updates the join's record in the marker, so that another retry knows which settings the host may have. */
async function recordJoinSettings(
    operation: HostOperation,
    change: Pick<OperationRecord, "settings" | "restart">,
): Promise<void> {
    const record = joinRecordOf(operation.hostFacts);
    if (record === undefined) return;
    const labels = { ...record.labels, ...operation.inputs.labels };
    await writeHostMarker(operation, { ...record, ...change, labels }, commandDeadline());
}

/** A voter already counts towards etcd's quorum, so it needs the same care on restart as a fully joined controller. */
function isVoter(operation: HostOperation): boolean {
    const member = findNodeMember(operation);
    // An etcd member has no name until it has started for the first time.
    return operation.kind === "controller" && member !== undefined && member.name !== "" && !member.learner;
}
