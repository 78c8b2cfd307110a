/**
 * The preflight checks of a join. The same list runs in the join itself, in dry runs, before a bootstrap, and before a
 * node is removed to make way for a new one.
 */
import type { HostView } from "../adapters/host";
import type { Findings } from "../decide/preview/findings";
import { upgradeByJoin } from "../decide/upgrade/upgrade-by-join";
import { findEtcdUpgradeStep } from "../model/versions/etcd-upgrade";
import { requireStableCluster } from "../stages/checks/check-cluster";
import { findJoinBinary, checkFlags } from "../stages/checks/check-flags";
import { checkReachability } from "../stages/checks/check-reachability";
import { checkVersionsToInstall } from "../stages/checks/check-versions";
import { checkCloudInitOfJoiner } from "../stages/checks/failed-cloud-init";
import { checkKonnectivity } from "../stages/checks/load-balancing";
import { replanIfHostRenamed } from "../stages/checks/new-host";
import { type PreflightTarget, preflight, joinVersionOf } from "../stages/checks/preflight";
import { checkJoinerSettings } from "../stages/checks/setting-effects";
import {
    checkDefaultSource,
    checkSourceArchitecture,
    usesUntestedSource,
    testBinaryTransfer,
    verifySource,
} from "../stages/checks/verify-source";
import { checkWorkerProfile } from "../stages/checks/worker-config";
import { logMissingImageBundle } from "../stages/files/configuration-notes";
import type { CopyPlan } from "../stages/files/copy-files";
import { checkDropIns, dropInsOfInstall } from "../stages/files/drop-ins";
import { checkContainerPolicy } from "../stages/files/label-selinux";
import { checkFiles } from "../stages/files/managed-files";
import { planConfiguration } from "../stages/files/sync-configuration";
import { dryRunMkeRegistration } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";
import { commandDeadline } from "../stages/timing";
import { checkCompatibility } from "../stages/upgrade/compatibility";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { checkEncryptionKeys } from "../stages/encryption/check-keys";
import { usesEncryption } from "../stages/encryption/server-keys";
import { checkInheritedDropIns, listOverwrittenDropIns } from "../stages/files/inherited-drop-ins";
import { checkRunningImages } from "../stages/upgrade/running-images";
import { runBeforeAddAndRecheck } from "./before-add";
import { type Check, dryRunChecks } from "./checks";
import { pipeline, type StepResult, step, type Steps } from "./pipeline";
import { checkManifests } from "../stages/manifests/sync-manifests";

export interface JoinContext {
    /** The existing controllers, which test their network connection to a joining controller (safety.md 16). */
    readonly controllers: readonly HostView[];
    /** etcd members that are removed before the join, so their health does not count. */
    readonly leavingMemberIds?: readonly bigint[];
    /**
     * An output of the checks: `captureFrom` stores here which files a new controller must copy from an existing
     * controller. A later step of the join copies them.
     */
    readonly files?: StepResult<CopyPlan>;
}

type HostCheck = Check<PreflightTarget, unknown, "host">;

type JoinCheck = (HostCheck | Check<HostOperation, JoinContext, "cluster" | "write">) & {
    /**
     * The check rehearses a later step of the join. The join itself skips the check, because it performs the real step.
     */
    readonly isRehearsal?: true;
};

export const checkJoinerKeys = step(checkEncryptionKeys, { isJoin: true, writesFiles: true, startsK0s: true });

/**
 * The checks, in the order in which they run. Three fields control how a dry run, such as a preview, treats a check:
 * - `requiredAccess`: "host" needs only SSH, and "cluster" also needs a running cluster. "write" also writes a
 *   temporary file on the host, so a dry run skips the check.
 * - `requiredInputs`: a preview skips the check while any of these inputs is unknown.
 * - `dependsOnInfrastructure`: another resource of the program, such as a firewall rule, may still fix a failure. The
 *   dry run therefore continues after that failure.
 */
const JOIN_CHECKS: readonly JoinCheck[] = [
    { name: "preflight", requiredAccess: "host", steps: () => preflight },
    { name: "SELinux's policy", requiredAccess: "host", steps: () => checkContainerPolicy },
    { name: "cloud-init", requiredAccess: "cluster", steps: () => checkCloudInitOfJoiner },
    { name: "images", requiredAccess: "cluster", requiredInputs: ["files"], steps: () => logMissingImageBundle },
    { name: "versions", requiredAccess: "cluster", steps: () => checkVersionsToInstall },
    { name: "etcd's upgrade", requiredAccess: "cluster", steps: etcdUpgradeChecks },
    { name: "the worker profile", requiredAccess: "cluster", steps: () => checkWorkerProfile },
    {
        name: "`files`",
        requiredAccess: "host",
        requiredInputs: ["files"],
        dependsOnInfrastructure: true,
        steps: () => checkFiles,
    },
    {
        name: "containerd drop-ins",
        requiredAccess: "host",
        requiredInputs: ["files"],
        steps: (host: PreflightTarget) => step(checkDropIns, dropInsOfInstall(host, joinVersionOf(host))),
    },
    { name: "the architecture of k0s", requiredAccess: "host", steps: () => checkSourceArchitecture },
    {
        name: "the k0s source",
        requiredAccess: "cluster",
        requiredInputs: ["registry"],
        dependsOnInfrastructure: true,
        steps: () => [checkDefaultSource, verifySource],
    },
    { name: "MkeConfig", requiredAccess: "cluster", requiredInputs: ["mke"], steps: () => dryRunMkeRegistration },
    {
        name: "the cluster's health",
        requiredAccess: "cluster",
        steps: ({ nodeName }, { leavingMemberIds = [] }) =>
            step(requireStableCluster, { nodeNames: [nodeName], memberIds: leavingMemberIds }),
    },
    {
        name: "ports",
        requiredAccess: "cluster",
        dependsOnInfrastructure: true,
        steps: (_, { controllers }) => [step(checkReachability, controllers), checkKonnectivity],
    },
    {
        name: "inherited containerd drop-ins",
        requiredAccess: "cluster",
        requiredInputs: ["files"],
        steps: (operation) =>
            step(checkInheritedDropIns, {
                version: joinVersionOf(operation),
                isUpgrade: upgradeByJoin(operation.inputs, operation.clusterFacts) !== undefined,
            }),
    },
    {
        name: "compatibility with the new version",
        requiredAccess: "cluster",
        requiredInputs: ["files"],
        steps: compatibilityChecks,
    },
    {
        name: "the k0s settings",
        requiredAccess: "cluster",
        requiredInputs: ["k0sConfig"],
        steps: ({ kind }) => kind === "controller" && checkJoinerSettings,
    },
    {
        name: "files that k0s.yaml refers to",
        requiredAccess: "cluster",
        requiredInputs: ["files", "k0sConfig"],
        dependsOnInfrastructure: true,
        steps: ({ kind }, { files }) =>
            kind === "controller" && (files?.captureFrom(planConfiguration) ?? planConfiguration),
    },
    {
        name: "encryption keys",
        requiredAccess: "cluster",
        requiredInputs: ["files", "k0sConfig"],
        isRelevant: usesEncryption,
        steps: () => checkJoinerKeys,
    },
    {
        name: "manifests",
        requiredAccess: "cluster",
        requiredInputs: ["files"],
        dependsOnInfrastructure: true,
        steps: () => step(checkManifests, { isJoin: true }),
    },
    {
        name: "flags",
        requiredAccess: "cluster",
        isRehearsal: true,
        steps: (operation) => {
            const binary = findJoinBinary(operation);
            return binary && step(checkFlags, binary);
        },
    },
    {
        name: "the k0s binary",
        requiredAccess: "write",
        isRehearsal: true,
        steps: (operation) => usesUntestedSource(operation) && testBinaryTransfer,
    },
];

/**
 * If the joining controller brings the next minor version of etcd, runs the etcd checks of an in-place upgrade.
 * `isFirst` is true if no controller runs the new k0s version yet.
 */
function etcdUpgradeChecks(
    { inputs, clusterFacts }: HostOperation,
    { controllers }: JoinContext,
): Steps<HostOperation> {
    const upgrade = upgradeByJoin(inputs, clusterFacts);
    const etcdVersionStep = upgrade && findEtcdUpgradeStep(upgrade.from, upgrade.to);
    return (
        etcdVersionStep &&
        step(checkEtcdUpgrade, { step: etcdVersionStep, hosts: controllers, isFirst: upgrade.isFirstController })
    );
}

/**
 * Joining a controller that is newer than an existing controller is an upgrade of the cluster, so the compatibility
 * checks of an upgrade apply. For any other join, `upgradeByJoin` returns undefined and nothing is checked.
 */
function compatibilityChecks({ inputs, clusterFacts, cluster }: HostOperation): Steps<HostOperation> {
    const upgrade = upgradeByJoin(inputs, clusterFacts);
    return (
        upgrade && [
            // `[]`: check only the joining host, and none of the existing controllers.
            step(checkCompatibility, { ...upgrade, cluster }, []),
            step(checkRunningImages, upgrade),
        ]
    );
}

function stepsOf(checks: readonly JoinCheck[], context: JoinContext): Steps<HostOperation> {
    return checks.map(({ steps }) => step(pipeline<HostOperation, [JoinContext]>(steps), context));
}

/** The first steps of a join. They change nothing. */
export const runJoinChecks = pipeline((_: HostOperation, context: JoinContext) =>
    stepsOf(
        JOIN_CHECKS.filter(({ isRehearsal }) => isRehearsal !== true),
        context,
    ),
);

/** Runs `hooks.beforeAdd`, which may change the host's name and its containerd drop-ins. */
export const prepareJoiningHost = pipeline((operation: HostOperation) =>
    step(runBeforeAddAndRecheck, {
        k0s: { version: joinVersionOf(operation) },
        recheckHost: () => replanIfHostRenamed(operation),
        listReplacedPaths: async () => [
            ...Object.keys(operation.inputs.files),
            ...(await listOverwrittenDropIns(operation, commandDeadline())),
        ],
    }),
);

/** Runs every check, including the rehearsals. Used before a node is removed to make room for this join. */
export const rehearseJoin = pipeline((_: HostOperation, context: JoinContext) => stepsOf(JOIN_CHECKS, context));

/** Runs the read-only checks, and returns their failures instead of throwing them. */
export function dryRunJoin(
    operation: HostOperation,
    context: JoinContext,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    return dryRunChecks<HostOperation, JoinContext>(JOIN_CHECKS, operation, context, unknownInputs);
}

/** Like `dryRunJoin`, but runs only the checks that need no cluster. */
export function dryRunHostChecks(candidate: PreflightTarget, unknownInputs?: readonly string[]): Promise<Findings> {
    const checks = JOIN_CHECKS.filter((check): check is HostCheck => check.requiredAccess === "host");
    return dryRunChecks(checks, candidate, undefined, unknownInputs);
}
