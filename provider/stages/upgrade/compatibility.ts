/** Checks, before an upgrade restarts k0s, that the new version can run on the host and with the node's settings. */
import { classify } from "../../basics/concerns";
import { formatProblems } from "../../basics/message";
import type { Host, HostView } from "../../adapters/host";
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { CONTAINERD_DROP_IN_DIR } from "../../adapters/k0s/containerd-config";
import { parseServiceArgs } from "../../adapters/k0s/unit-file";
import type { Deadline } from "../../basics/deadline";
import { isFailure, recover, RefusedError, UNOBSERVED } from "../../basics/errors";
import type { ClusterConnection } from "../../cluster/helper";
import { upgradePreflight } from "../../decide/host/preflight";
import { cgroupV1Problems, needsCgroupV1Profile, workerProfileOf } from "../../decide/host/worker-config";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { describeHostRename, findChangedNodeName } from "../../decide/identity/renamed-host";
import { runsWorker } from "../../decide/identity/role";
import { splitFlag, isFlagEnabled } from "../../model/machine/flags";
import type { HostFacts, StoredNodeSettings } from "../../model/host";
import { crossesMinor, isOlder } from "../../model/versions/k0s-version";
import { CONVERT_DROP_IN_ADVICE, movesToContainerd2, findUpgradePathProblem } from "../../model/versions/upgrade";
import { measureHostClock } from "../checks/preflight";
import { findDesiredDropInProblems, findHostDropInProblems } from "../files/drop-ins";
import type { HostContext, HostOperation } from "../operation";
import { planReconfigure, SERVICE_EXISTS_ERROR, validateReconfigure } from "../service/plan-reconfigure";
import { readUnit } from "../service/read-unit";
import { nothingToDo, stage, withWarning } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { stagedBinaryPath } from "./binary";
import { warnOfCustomContainerdConfig } from "./warnings";
import { redactUserValues } from "../../adapters/k0s/redact-values";

const COMPATIBILITY_STAGE = "checking compatibility";
const VALIDATION_STAGE = "validating the settings";
const PEER_TIMEOUT = 10_000;

/** The first release whose own pre-flight checks reject cgroup v1. */
const REJECTS_CGROUP_V1 = "v1.35.4+k0s.0";

/** An upgrade, and the cluster in which it happens. */
export interface ClusterUpgrade extends VersionChange {
    readonly cluster: ClusterConnection;
}

/**
 * Runs the pre-flight checks of a join, and checks the target version's known requirements, such as cgroup v2. Those
 * requirements are also checked on the hosts in `controllers`.
 */
export const checkCompatibility = stage(
    COMPATIBILITY_STAGE,
    CHECK_SECONDS,
    async (operation: HostContext, upgrade: ClusterUpgrade, controllers: readonly HostView[], deadline: Deadline) => {
        const { target, hostFacts } = operation;
        const peers = controllers.filter(({ address }) => address !== target.address);
        const { host, clockReading } = await measureHostClock(operation, upgrade.cluster.kube, deadline);
        const preflight = upgradePreflight(host, operation.inputs, clockReading);
        const problemsByCheck = await Promise.all([
            Promise.resolve(preflight.problems),
            Promise.resolve(findUpgradePathProblem(upgrade.from, upgrade.to, operation.inputs) ?? []),
            Promise.resolve(findRenameProblems(hostFacts)),
            findManagedFileProblems(operation, upgrade),
            findHostProblems(operation, upgrade, { host: target, facts: hostFacts }, deadline),
            ...peers.map((peer) => findPeerProblems(operation, upgrade, peer, deadline)),
        ]);
        const problems = problemsByCheck.flat();
        if (problems.length === 0) {
            for (const warning of preflight.warnings)
                operation.log.warn(`the host would fail a join's pre-flight checks: ${warning}`);
            await warnOfCustomContainerdConfig(operation, upgrade);
            return;
        }
        const namesDropIn = problems.some((problem) => problem.includes(CONTAINERD_DROP_IN_DIR));
        throw new RefusedError({
            stage: COMPATIBILITY_STAGE,
            host: target.address,
            what: formatProblems(problems),
            advice: [
                namesDropIn ? CONVERT_DROP_IN_ADVICE : undefined,
                "k0s was not restarted. Fix the cause and run `pulumi up` again. A worker can also keep its current `k0s.version` for now.",
            ],
            concern: "upgrade-refused",
        });
    },
);

/**
 * Detects a changed host name before the upgrade starts. The worker's own update would also refuse the new name, but
 * only after the controllers have restarted.
 */
function findRenameProblems(host: HostFacts): string[] {
    const nodeName = ownershipMarkerOf(host)?.nodeName;
    if (nodeName === undefined) return [];
    const name = findChangedNodeName(host, nodeName);
    return name === undefined ? [] : [`${describeHostRename(name, nodeName)} (restore the host name)`];
}

async function findPeerProblems(
    operation: HostContext,
    upgrade: ClusterUpgrade,
    peer: HostView,
    deadline: Deadline,
): Promise<string[]> {
    const { dataDir, k0s } = operation.inputs;
    try {
        const facts = await peer.probe({ dataDir, k0sPath: k0s.installPath }, deadline.within(PEER_TIMEOUT));
        const problems = await findHostProblems(
            operation,
            upgrade,
            { host: peer.bindToMachine(machineIdentityOf(facts)), facts },
            deadline,
        );
        return problems.map((problem) => `controller ${peer.address}: ${problem}`);
    } catch (error) {
        // The check is repeated before this controller is upgraded.
        if (isFailure(error, UNOBSERVED)) return [];
        throw error;
    }
}

/** Checks the cgroup version and the unmanaged containerd drop-ins. A host without a kubelet needs neither check. */
async function findHostProblems(
    { inputs }: HostContext,
    upgrade: ClusterUpgrade,
    { host, facts }: { readonly host: Host; readonly facts: HostFacts },
    deadline: Deadline,
): Promise<string[]> {
    const { controller, worker } = facts.units;
    const unitWithKubelet = controller !== undefined && runsWorker(controller) ? controller : worker;
    if (unitWithKubelet === undefined) return [];
    const cgroupProblems = await findCgroupProblems(facts, unitWithKubelet.args, upgrade);
    if (cgroupProblems.length > 0 || !movesToContainerd2(upgrade.from, upgrade.to)) return cgroupProblems;
    // The upgrade rewrites or removes the files that the program manages.
    const managedFiles = { ...ownershipMarkerOf(facts)?.files, ...inputs.files };
    const paths = (await host.assets.listFiles(CONTAINERD_DROP_IN_DIR, deadline)).filter(
        (path) => !(path in managedFiles),
    );
    const problems = await findHostDropInProblems(host, paths, { version: upgrade.to, flags: [] }, deadline);
    return problems.map(({ what }) => what);
}

async function findCgroupProblems(
    host: HostFacts,
    flags: readonly string[],
    upgrade: ClusterUpgrade,
): Promise<string[]> {
    const { from, to, cluster } = upgrade;
    const skipsPreflight = isFlagEnabled(flags, "--ignore-pre-flight-checks");
    const dropsCgroupV1 =
        crossesMinor(from, to, 35) || (isOlder(from, REJECTS_CGROUP_V1) && !isOlder(to, REJECTS_CGROUP_V1));
    if (dropsCgroupV1 && host.cgroupVersion !== 2 && !skipsPreflight)
        return [`k0s ${to} requires cgroup v2, which the host does not use`];
    if (!crossesMinor(from, to, 35) || !needsCgroupV1Profile(host, flags, to)) return [];
    // The current version's worker profile can substitute for the new one, because k0s publishes the same configured
    // values for each version.
    const profile = workerProfileOf(flags);
    return cgroupV1Problems(
        await cluster.kube.mke.workerConfig(profile, cluster.helperControllerFacts.k0sVersion),
        profile,
        to,
    );
}

/** Finds the drop-ins in the `files` input that would not work with containerd 2. */
async function findManagedFileProblems({ inputs }: HostContext, { from, to }: VersionChange): Promise<string[]> {
    if (inputs.role === "controller" || !movesToContainerd2(from, to)) return [];
    return (await findDesiredDropInProblems(inputs.files, { version: to, flags: [] })).map(({ what }) => what);
}

/** The settings that a node had before this run, and its operation, which has the new ones. */
export interface SettingsEdit {
    readonly operation: HostOperation;
    readonly previous: StoredNodeSettings;
}

/**
 * Tests the node's settings by running the new version's `k0s install`. That command validates the flags and k0s.yaml,
 * then fails without changing anything because the service already exists. The `edit` may remove what it rejects.
 */
export const validateSettings = stage(
    VALIDATION_STAGE,
    CHECK_SECONDS,
    async (
        operation: HostContext,
        { binary, to }: VersionChange,
        edit: SettingsEdit | undefined,
        deadline: Deadline,
    ) => {
        const {
            target,
            kind,
            inputs,
            hostFacts: { init },
        } = operation;
        const stagedBinary = stagedBinaryPath(binary);
        if (init === "other" || !(await target.exists(stagedBinary, deadline)))
            return nothingToDo("no staged binary to run");
        const unit = await readUnit(operation, init, deadline);
        const args = parseServiceArgs(unit ?? "", init);
        if (args === undefined) return nothingToDo("the service was not created by `k0s install`");
        // k0s 1.34 and 1.35 run with this flag, although their `k0s install` rejects it.
        const flags = args.slice(1).filter((flag) => splitFlag(flag).name !== "--ignore-pre-flight-checks");
        const output = await captureInstallError(target.installService(stagedBinary, kind, flags, deadline));
        if (output === undefined) return "accepted";
        const plan = edit && (await planReconfigure(edit.operation, edit.previous, deadline));
        if (edit && plan && (plan.unit ?? plan.config)) {
            await recover(validateReconfigure(edit.operation, plan, deadline, stagedBinary), ["refused"], (error) => {
                throw error.withDetails(classify("upgrade-refused"));
            });
            return "accepted with this run's changes";
        }
        // If the running version rejects the settings too, the upgrade is not the cause. For example, the token file
        // may have been deleted, which a running node does not need.
        if ((await captureInstallError(target.installService(binary, kind, flags, deadline))) !== undefined) {
            return withWarning("skipped: `k0s install` of the running version rejects them too");
        }
        throw new RefusedError({
            stage: VALIDATION_STAGE,
            host: target.address,
            what: `k0s ${to} rejects the node's current flags or configuration`,
            evidence: redactUserValues(output, inputs),
            advice: "k0s was not restarted. Correct `installFlags` or `k0sConfig`, or the host if the program does not set that value, and run `pulumi up` again.",
            concern: "upgrade-refused",
        });
    },
);

/** Returns the error output if `k0s install` rejects the settings. "Service already exists" counts as success. */
async function captureInstallError(install: Promise<void>): Promise<string | undefined> {
    const accepted = install.then(() => undefined);
    return recover(accepted, ["command-failed"], ({ evidence }) =>
        SERVICE_EXISTS_ERROR.test(evidence) ? undefined : evidence,
    );
}
