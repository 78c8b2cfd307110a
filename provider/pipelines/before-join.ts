/**
 * The preflight checks of a join. The same list runs in the join itself, in dry runs, before a bootstrap, and before a
 * node is removed to make way for a new one.
 */
import type { HostView } from "../adapters/host";
import type { Findings } from "../decide/plans/findings";
import { upgradeByJoin } from "../decide/plans/upgrade-by-join";
import { etcdStep } from "../model/etcd-upgrade";
import { requireStableCluster } from "../stages/checks/check-cluster";
import { binaryOfJoin, checkFlags } from "../stages/checks/check-flags";
import { checkReachability } from "../stages/checks/check-reachability";
import { checkVersionsToInstall } from "../stages/checks/check-versions";
import { checkKonnectivity } from "../stages/checks/load-balancing";
import { type Candidate, preflight } from "../stages/checks/preflight";
import { needsTransfer, tryBinarySource, verifySource } from "../stages/checks/verify-source";
import { checkWorkerProfile } from "../stages/checks/worker-config";
import { logMissingImageBundle } from "../stages/files/configuration-notes";
import type { CopyPlan } from "../stages/files/copy-files";
import { checkFiles } from "../stages/files/program-files";
import { planConfiguration } from "../stages/files/sync-configuration";
import { dryRunMkeRegistration } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";
import { checkCompatibility } from "../stages/upgrade/compatibility";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { checkInheritedDropIns } from "../stages/upgrade/inherited-drop-ins";
import { checkRunningImages } from "../stages/upgrade/running-images";
import { type Check, dryRunChecks } from "./checks";
import { pipeline, type Result, step, type Steps } from "./pipeline";

export interface JoinContext {
    /** The existing controllers, which test their network connection to a joining controller (safety.md 16). */
    readonly controllers: readonly HostView[];
    /** etcd members that are removed before the join, so their health does not count. */
    readonly leaving?: readonly bigint[];
    /** Receives the list of files that a new controller must copy from an existing controller. */
    readonly files?: Result<CopyPlan>;
}

type HostCheck = Check<Candidate, unknown, "host">;

type JoinCheck = (HostCheck | Check<HostOperation, JoinContext, "cluster" | "write">) & {
    /**
     * The check rehearses a later step of the join. The join itself skips the check, because it performs the real step.
     */
    readonly isTrial?: true;
};

const JOIN_CHECKS: readonly JoinCheck[] = [
    { name: "preflight", needs: "host", steps: () => preflight },
    { name: "images", needs: "cluster", reads: ["files"], steps: () => logMissingImageBundle },
    { name: "versions", needs: "cluster", steps: () => checkVersionsToInstall },
    { name: "etcd's upgrade", needs: "cluster", steps: etcdUpgrade },
    { name: "the worker profile", needs: "cluster", steps: () => checkWorkerProfile },
    { name: "`files`", needs: "host", reads: ["files"], isExternal: true, steps: () => checkFiles },
    { name: "the k0s source", needs: "cluster", reads: ["registry"], isExternal: true, steps: () => verifySource },
    { name: "MkeConfig", needs: "cluster", reads: ["mke"], steps: () => dryRunMkeRegistration },
    {
        name: "the cluster's health",
        needs: "cluster",
        steps: ({ nodeName }, { leaving = [] }) =>
            step(requireStableCluster, { nodeNames: [nodeName], memberIds: leaving }),
    },
    {
        name: "ports",
        needs: "cluster",
        isExternal: true,
        steps: (_, { controllers }) => [step(checkReachability, controllers), checkKonnectivity],
    },
    { name: "compatibility with the new version", needs: "cluster", reads: ["files"], steps: compatibility },
    {
        name: "files that k0s.yaml refers to",
        needs: "cluster",
        reads: ["files", "k0sConfig"],
        isExternal: true,
        steps: ({ kind }, { files }) => kind === "controller" && (files?.from(planConfiguration) ?? planConfiguration),
    },
    {
        name: "flags",
        needs: "cluster",
        isTrial: true,
        steps: (operation) => {
            const binary = binaryOfJoin(operation);
            return binary && step(checkFlags, binary);
        },
    },
    {
        name: "the k0s binary",
        needs: "write",
        isTrial: true,
        steps: (operation) => needsTransfer(operation) && tryBinarySource,
    },
];

/**
 * A controller that joins with the next minor version of etcd must pass the same checks as one that is upgraded in
 * place.
 */
function etcdUpgrade({ inputs, clusterFacts }: HostOperation, { controllers }: JoinContext): Steps<HostOperation> {
    const upgrade = upgradeByJoin(inputs, clusterFacts);
    const etcd = upgrade && etcdStep(upgrade.from, upgrade.to);
    return etcd && step(checkEtcdUpgrade, { step: etcd, hosts: controllers, isFirst: upgrade.isFirst });
}

function compatibility({ inputs, clusterFacts, cluster }: HostOperation): Steps<HostOperation> {
    const upgrade = upgradeByJoin(inputs, clusterFacts);
    return (
        upgrade && [
            step(checkCompatibility, { ...upgrade, cluster }, []),
            step(checkInheritedDropIns, upgrade),
            step(checkRunningImages, upgrade),
        ]
    );
}

function stepsOf(checks: readonly JoinCheck[], context: JoinContext): Steps<HostOperation> {
    return checks.map(({ steps }) => step(pipeline<HostOperation, [JoinContext]>(steps), context));
}

/** The first steps of a join. They change nothing. */
export const checkBeforeJoin = pipeline((_: HostOperation, context: JoinContext) =>
    stepsOf(
        JOIN_CHECKS.filter(({ isTrial }) => isTrial !== true),
        context,
    ),
);

/** Runs every check, including the rehearsals. Used before a node is removed to make room for this join. */
export const checkAheadOfJoin = pipeline((_: HostOperation, context: JoinContext) => stepsOf(JOIN_CHECKS, context));

/** The checks that write nothing. */
export function dryRunJoin(
    operation: HostOperation,
    context: JoinContext,
    unknown?: readonly string[],
): Promise<Findings> {
    return dryRunChecks<HostOperation, JoinContext>(JOIN_CHECKS, operation, context, unknown);
}

/** The checks that need no cluster. */
export function dryRunHost(candidate: Candidate, unknown?: readonly string[]): Promise<Findings> {
    const checks = JOIN_CHECKS.filter((check): check is HostCheck => check.needs === "host");
    return dryRunChecks(checks, candidate, undefined, unknown);
}
