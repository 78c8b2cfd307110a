/**
 * The steps that join a controller to an existing cluster.
 *
 * A `pipeline` runs its steps in order and skips entries that are false or undefined. `step` binds arguments to a step.
 * `around` runs steps inside a wrapper. A `StepResult` carries a value from one step to later steps.
 */
import type { HostView } from "../adapters/host";
import { type UpgradeByJoin, upgradeByJoin } from "../decide/upgrade/upgrade-by-join";
import { uncordonNode } from "../effects/cordon";
import type { EtcdMemberObject, Member } from "../model/cluster";
import { verifyMembership } from "../stages/checks/check-cluster";
import type { CopyPlan } from "../stages/files/copy-files";
import { runAfterStart } from "../stages/hooks";
import { deleteStaleNode } from "../stages/node/delete-node";
import { writeInitialEnvironment } from "../stages/service/environment";
import { chartEditsOfJoiner, protectReleases } from "../stages/service/helm-takeovers";
import { installService, startService, withJoinToken } from "../stages/service/install-service";
import { waitForVoter } from "../stages/membership/join-etcd";
import { markJoined } from "../stages/node/mark-node";
import { requireJoinable } from "../stages/checks/recheck-membership";
import { requireReadyJoiners } from "../stages/checks/unfinished-joiners";
import { requireLockHeld, shortenLockLease, extendLockLease } from "../stages/hold-lock";
import { recordJoin } from "../stages/record-operation";
import { warnOfMissingFlagFiles } from "../stages/files/files-in-use";
import { writeManagedFiles } from "../stages/files/managed-files";
import { syncProfileFiles } from "../stages/files/profile-files";
import { installJoinBinary } from "../stages/files/stage-binary";
import { verifyEtcdCluster, waitForApi, waitForEtcdMemberObject } from "../stages/membership/verify-controller";
import { writeConfiguration } from "../stages/files/write-configuration";
import { backUpAfter, backUpBefore } from "../stages/membership/backup";
import { prepareJoiningHost, runJoinChecks } from "./join-checks";
import { labelSelinux } from "../stages/files/label-selinux";
import { setFileOwners, syncConfiguration } from "../stages/files/sync-configuration";
import { syncRegistry } from "../stages/mke/sync-registry";
import { finishHostSetup } from "./finish-host-setup";
import { registerWithMke } from "./mke";
import type { HostOperation } from "../stages/operation";
import { deleteStaleEtcdMember } from "../stages/membership/delete-objects";
import { permitMixedVersions, verifyVersion } from "../stages/upgrade/progress";
import { around, pipeline, StepResult, step } from "./pipeline";
import { recordBeforeJoin } from "../stages/workloads/pre-join";
import { awaitWorkloadsAfterJoin } from "../stages/workloads/recovery";
import { registerLostNode } from "./register-again";
import { requirePodTraffic } from "../stages/health/cut-off-worker";
import { waitForJoiningController } from "./restart";
import { syncManifests } from "../stages/manifests/sync-manifests";

/** Placeholder for the new member's ID, which a dry run does not know. etcd never assigns 0. */
const NO_MEMBER_YET = 0n;

/**
 * Joins one blank host as a voting controller (MKE 4 "Add nodes", "Control plane node addition"). `controllers` are the
 * existing controllers. `staleEtcdMember` is an EtcdMember left over from an earlier removal of this host.
 */
export const addController = pipeline(
    (operation: HostOperation, controllers: readonly HostView[], staleEtcdMember?: EtcdMemberObject) => {
        // `runJoinChecks` fills in the files to copy from an existing controller.
        const files = new StepResult<CopyPlan>({ files: [], directories: [], ownerlessPaths: [] });
        const memberId = new StepResult(NO_MEMBER_YET);
        // Set if the new controller has a newer k0s than an existing controller. The join is then part of an upgrade.
        const upgrade = upgradeByJoin(operation.inputs, operation.clusterFacts);
        return [
            step(runJoinChecks, { controllers, files }),
            requireReadyJoiners,
            prepareJoiningHost,
            staleEtcdMember && step(deleteStaleEtcdMember, staleEtcdMember),
            step(backUpBefore, upgrade?.isFirstController === true ? "upgrade" : "add"),
            recordJoin,
            deleteStaleNode,
            recordBeforeJoin,
            step(syncManifests, { isJoin: true }),
            writeManagedFiles,
            step(syncConfiguration, files),
            syncProfileFiles,
            syncRegistry,
            warnOfMissingFlagFiles,
            installJoinBinary,
            labelSelinux,
            step(protectReleases, chartEditsOfJoiner(operation)),
            writeConfiguration,
            writeInitialEnvironment,
            extendLockLease,
            around(withJoinToken, [
                installService,
                step(setFileOwners, files),
                upgrade && step(permitMixedVersions, upgrade.to),
                step(requireJoinable, "starting k0s"),
                startService,
                memberId.captureFrom(waitForVoter, memberIdsOf(operation)),
            ]),
            step(verifyVoterAndFinish, memberId, upgrade),
        ];
    },
);

/**
 * Resumes a join that was interrupted after etcd had started. At that point, k0s completes the join by itself as long
 * as its service is running.
 */
export const resumeControllerJoin = pipeline((operation: HostOperation, ownMember: Member) => {
    const otherMemberIds = memberIdsOf(operation).filter((id) => id !== ownMember.id);
    const memberId = new StepResult(ownMember.id);
    const upgrade = findResumedUpgrade(operation);
    return [
        () => (operation.progress.memberId = ownMember.id),
        upgrade && step(permitMixedVersions, upgrade.to),
        extendLockLease,
        startService,
        memberId.captureFrom(waitForVoter, otherMemberIds),
        registerLostNode,
        step(verifyVoterAndFinish, memberId, upgrade),
    ];
});

/**
 * Runs the remaining steps of a join that has "yielded" the cluster lock. For example, the join of c2 releases the lock
 * as soon as c2 is an etcd voter. c3 can then start to join while the Node of c2 becomes Ready.
 */
export const completeYieldedJoin = pipeline((operation: HostOperation, { id }: Member) => [
    () => (operation.progress.memberId = id),
    step(bringIntoService, id, findResumedUpgrade(operation)),
]);

/**
 * Returns the upgrade that a resumed join is part of, if any. Returns undefined if the program now asks for a k0s
 * version other than the version that the join has installed.
 */
function findResumedUpgrade({ inputs, clusterFacts, hostFacts }: HostOperation): UpgradeByJoin | undefined {
    const plannedUpgrade = upgradeByJoin(inputs, clusterFacts);
    return plannedUpgrade?.to === hostFacts.binary?.version ? plannedUpgrade : undefined;
}

/**
 * Verifies that the new voter belongs to this cluster, after which the next controller may join. If this join yields
 * the lock to that controller, `completeYieldedJoin` runs the remaining steps later.
 */
const verifyVoterAndFinish = pipeline((_: HostOperation, memberId: bigint, upgrade: UpgradeByJoin | undefined) => [
    shortenLockLease,
    step(verifyEtcdCluster, memberId),
    waitForApi,
    step(waitForEtcdMemberObject, memberId),
    pipeline(
        ({ shouldReleaseLockEarly }: HostOperation) =>
            shouldReleaseLockEarly?.() !== true && step(bringIntoService, memberId, upgrade),
    ),
]);

const bringIntoService = pipeline((_: HostOperation, memberId: bigint, upgrade: UpgradeByJoin | undefined) => [
    waitForJoiningController,
    upgrade && step(verifyVersion, upgrade),
    requirePodTraffic,
    requireLockHeld,
    uncordonNode,
    step(verifyMembership, { added: memberId }),
    step(registerWithMke, { membershipChanged: true }),
    finishHostSetup(step(backUpAfter, "add"), runAfterStart),
    // If this node replaces a drained node, wait until the evicted workloads have recovered.
    awaitWorkloadsAfterJoin,
    requireLockHeld,
    markJoined,
]);

function memberIdsOf({ clusterFacts }: HostOperation): bigint[] {
    return clusterFacts.members.map(({ id }) => id);
}
