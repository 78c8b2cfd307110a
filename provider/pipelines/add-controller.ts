import type { HostView } from "../adapters/host";
import { type UpgradeByJoin, upgradeByJoin } from "../decide/plans/upgrade-by-join";
import type { EtcdMemberObject, Member } from "../model/cluster";
import { verifyMembership } from "../stages/checks/check-cluster";
import { followRename } from "../stages/checks/new-host";
import type { CopyPlan } from "../stages/files/copy-files";
import { runAfterAdd, runAfterStart, runBeforeAdd } from "../stages/hooks";
import { deleteStaleNode } from "../stages/node/delete-node";
import { writeInitialEnvironment } from "../stages/service/environment";
import { installService, startService, withJoinToken } from "../stages/service/install-service";
import { waitForVoter } from "../stages/membership/join-etcd";
import { markJoined } from "../stages/node/mark-node";
import { requireJoinable } from "../stages/checks/baseline";
import { requireLockHeld, shortenLock, lengthenLock } from "../stages/prove-lock";
import { recordJoin } from "../stages/record-operation";
import { putFiles } from "../stages/files/program-files";
import { stageBinary } from "../stages/files/stage-binary";
import { verifyEtcdCluster, waitForApi, waitForEtcdMemberObject } from "../stages/membership/verify-controller";
import { waitForNode } from "../stages/node/wait-for-node";
import { writeConfiguration } from "../stages/files/write-configuration";
import { uncordonNode } from "../stages/node/drain-node";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { checkBeforeJoin } from "./before-join";
import { labelSelinux, relabelSelinux } from "../stages/files/label-selinux";
import { setFileOwners, syncConfiguration } from "../stages/files/sync-configuration";
import { installEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import { syncRegistry } from "../stages/mke/sync-registry";
import { registerWithMke } from "./mke";
import type { HostOperation } from "../stages/operation";
import { deleteStaleObject } from "../stages/membership/delete-objects";
import { permitMixedVersions, verifyVersion } from "../stages/upgrade/progress";
import { around, pipeline, Result, step } from "./pipeline";
import { awaitPredecessor } from "../stages/workloads/recovery";

/** Placeholder for the new member's ID, which a dry run does not know. etcd never assigns 0. */
const NO_MEMBER_YET = 0n;

/**
 * Joins one blank host as a voting controller (MKE 4 "Add nodes", "Control plane node addition"). `stale` is an
 * EtcdMember left over from an earlier removal of this host. It is deleted once all checks have passed.
 */
export const addController = pipeline(
    (operation: HostOperation, controllers: readonly HostView[], stale?: EtcdMemberObject) => {
        const files = new Result<CopyPlan>({ files: [], directories: [], orphans: [] });
        const memberId = new Result(NO_MEMBER_YET);
        const upgrade = upgradeByJoin(operation.inputs, operation.clusterFacts);
        return [
            step(checkBeforeJoin, { controllers, files }),
            runBeforeAdd,
            followRename,
            stale && step(deleteStaleObject, stale),
            step(backUpBefore, upgrade?.isFirst === true ? "upgrade" : "add"),
            recordJoin,
            deleteStaleNode,
            putFiles,
            step(syncConfiguration, files),
            syncRegistry,
            stageBinary,
            labelSelinux,
            writeConfiguration,
            writeInitialEnvironment,
            lengthenLock,
            around(withJoinToken, [
                installService,
                step(setFileOwners, files),
                upgrade && step(permitMixedVersions, upgrade.to),
                step(requireJoinable, "starting k0s"),
                startService,
                memberId.from(waitForVoter, idsOf(operation)),
            ]),
            step(finishJoin, memberId, upgrade),
        ];
    },
);

/**
 * Resumes a join that was interrupted after etcd had started. At that point, k0s completes the join by itself as long
 * as its service is running.
 */
export const continueController = pipeline((operation: HostOperation, own: Member) => {
    const others = idsOf(operation).filter((id) => id !== own.id);
    const memberId = new Result(own.id);
    const upgrade = installedUpgrade(operation);
    return [
        () => (operation.progress.memberId = own.id),
        upgrade && step(permitMixedVersions, upgrade.to),
        lengthenLock,
        startService,
        memberId.from(waitForVoter, others),
        step(finishJoin, memberId, upgrade),
    ];
});

/** Completes a join that released the lock while its Node was starting. */
export const completeController = pipeline((operation: HostOperation, { id }: Member) => [
    () => (operation.progress.memberId = id),
    step(finishNode, id, installedUpgrade(operation)),
]);

/**
 * The upgrade that this join performs. Undefined if the program no longer asks for the version that was installed on
 * the host.
 */
function installedUpgrade({ inputs, clusterFacts, hostFacts }: HostOperation): UpgradeByJoin | undefined {
    const planned = upgradeByJoin(inputs, clusterFacts);
    return planned?.to === hostFacts.binary?.version ? planned : undefined;
}

/**
 * Verifies that the new voter belongs to this cluster, after which the next controller may join. If this join yields
 * the lock to that controller, `completeController` runs the remaining steps later.
 */
const finishJoin = pipeline((_: HostOperation, memberId: bigint, upgrade: UpgradeByJoin | undefined) => [
    shortenLock,
    step(verifyEtcdCluster, memberId),
    waitForApi,
    step(waitForEtcdMemberObject, memberId),
    pipeline(({ yieldsLock }: HostOperation) => yieldsLock?.() !== true && step(finishNode, memberId, upgrade)),
]);

const finishNode = pipeline((_: HostOperation, memberId: bigint, upgrade: UpgradeByJoin | undefined) => [
    waitForNode,
    upgrade && step(verifyVersion, upgrade),
    requireLockHeld,
    uncordonNode,
    step(verifyMembership, { added: memberId }),
    step(registerWithMke, true),
    relabelSelinux,
    installEtcdMaintenance,
    step(backUpAfter, "add"),
    runAfterStart,
    runAfterAdd,
    awaitPredecessor,
    requireLockHeld,
    markJoined,
]);

function idsOf({ clusterFacts }: HostOperation): bigint[] {
    return clusterFacts.members.map(({ id }) => id);
}
