/**
 * The preflight checks of a node's in-place update. They find problems, such as an invalid k0s flag, while the node is
 * still in service: `pulumi up` runs them before any hook, drain or stop.
 *
 * A dry run (the live preview or `inspect`) uses the same checks. Each check has these fields:
 * - `steps` returns the work to run, or a falsy value if the check does not apply to this update.
 * - `requiredAccess` is "host" or "cluster" for a read-only check. A "write" check puts a temporary file on the host,
 *   so a dry run skips it.
 * - `requiredInputs` makes a preview skip the check while any of these inputs is unknown.
 * - `dependsOnInfrastructure` means that another Pulumi resource may still fix a failure, for example by creating a
 *   missing file. Such a failure does not fail the preview.
 *
 * A `StepResult` passes a value to later steps: `result.captureFrom(fn, ...args)` is a step that stores the return
 * value of `fn` in `result.value`.
 */
import type { HostView } from "../adapters/host";
import { parseK0sYaml } from "../adapters/k0s/yaml";
import type { Findings } from "../decide/preview/findings";
import { isNodeWorking } from "../decide/repair/repair-plan";
import type { Upgrade } from "../decide/upgrade/plan-upgrade";
import { causesDisruption, hasChange, planChangeSequence, withoutRepairs } from "../decide/rollout/change-sequence";
import { EXTERNAL_ADDRESS } from "../model/settings/table";
import type { Changes } from "../decide/tasks/changes";
import type { NodeUpdate } from "../decide/tasks/update";
import { findEtcdUpgradeStep } from "../model/versions/etcd-upgrade";
import { checkFlags } from "../stages/checks/check-flags";
import {
    checkWorkersLeftBehind,
    checkNewExternalAddress,
    checkSettingEffects,
    requireNoRevertedPeer,
} from "../stages/checks/setting-effects";
import { checkWorkerProfile } from "../stages/checks/worker-config";
import { checkEncryptionKeys } from "../stages/encryption/check-keys";
import { usesEncryption } from "../stages/encryption/server-keys";
import { checkDropIns, type DropInChange, type NextK0s, listDropInsExcept } from "../stages/files/drop-ins";
import { requireNoFixedEdit } from "../stages/files/edited-config";
import { requireReferencedFiles, requireFilesUnreferenced, warnOfMissingFlagFiles } from "../stages/files/files-in-use";
import { checkFiles, findObsoleteFiles } from "../stages/files/managed-files";
import { type BinarySource, helperBinary } from "../stages/files/stage-binary";
import { type ClusterTrial, readOpenTrial } from "../stages/health/cluster-trial";
import { checkRebootTool } from "../stages/maintenance/reboot";
import type { HostOperation, Operation } from "../stages/operation";
import { compareSettings } from "../stages/service/dry-run-reconfigure";
import { checkTakeovers } from "../stages/service/helm-takeovers";
import { changedArgumentsOf, type ReconfigurePlan, validateReconfigure } from "../stages/service/plan-reconfigure";
import { planRedirect } from "../stages/service/redirect-kubelet";
import { findPackageUpgrade, requireStartable } from "../stages/service/require-startable";
import { commandDeadline } from "../stages/timing";
import { serviceBinaryPath, previousBinaryPath, stagedBinaryPath, stageUpgradeBinary } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { requireDroppedSettingsGone } from "../stages/upgrade/settings";
import { checkSysinfo } from "../stages/upgrade/sysinfo";
import { type Check, dryRunChecks } from "./checks";
import { pipeline, StepResult, step } from "./pipeline";
import { assumedReconfigurePlan } from "./reconfigure-node";
import { checkOtherControllers } from "./restart";
import { warnOfElection } from "../stages/manifests/hand-over-manifests";
import { checkManifests } from "../stages/manifests/sync-manifests";

export interface UpgradeContext {
    readonly upgrade: Upgrade;
    readonly changes: Changes;
    /** The other controllers, whose compatibility with the new version is checked along with this node's. */
    readonly controllers: readonly HostView[];
    /**
     * `hosts` are all hosts that may run etcd. `isFirst` is true if this is the first controller to be upgraded. Only
     * that controller warns about etcd members that could not be checked.
     */
    readonly etcd: { readonly hosts: readonly HostView[]; readonly isFirst: boolean };
    /** The host to copy the new binary from. Once this node has received the binary, it becomes the source. */
    readonly source: StepResult<BinarySource>;
}

/** These checks run while an upgrade is prepared, before any node is taken out of service. */
export const UPGRADE_CHECKS: Readonly<Record<"compatibility" | "binary", Check<HostOperation, UpgradeContext>>> = {
    compatibility: {
        name: "compatibility with the new version",
        requiredAccess: "cluster",
        steps: ({ kind, cluster }, { upgrade, changes, controllers, etcd }) => {
            const etcdVersionStep = kind === "controller" && findEtcdUpgradeStep(upgrade.from, upgrade.to);
            return [
                step(checkCompatibility, { ...upgrade, cluster }, controllers),
                etcdVersionStep &&
                    step(checkEtcdUpgrade, { ...etcd, step: etcdVersionStep, previousSettings: changes.settings }),
            ];
        },
    },
    binary: {
        name: "the new k0s binary",
        requiredAccess: "write",
        steps: (operation, { upgrade, changes: { settings, previous }, source }) => [
            source.captureFrom(stageUpgradeBinary, upgrade, source.value),
            step(validateSettings, upgrade, settings && { operation, previous: settings }),
            step(checkSysinfo, upgrade, previous.installFlags),
        ],
    },
};

export interface UpdateContext extends NodeUpdate {
    /** How the k0s service must be reconfigured. Set by the check named "the k0s settings". */
    readonly reconfigure: StepResult<ReconfigurePlan | undefined>;
    /** The cluster's health before a controller's settings change. Set before the first change. */
    readonly trial: StepResult<ClusterTrial | undefined>;
}

export function updateContextOf(plan: NodeUpdate): UpdateContext {
    return {
        ...plan,
        trial: new StepResult(undefined),
        // Assume that changed settings need a restart, until they have been compared with the settings on the host.
        reconfigure: plan.changes.settings === undefined ? new StepResult(undefined) : assumedReconfigurePlan(),
    };
}

const UPDATE_CHECKS: readonly Check<HostOperation, UpdateContext>[] = [
    {
        name: "`files`",
        requiredAccess: "host",
        requiredInputs: ["files"],
        dependsOnInfrastructure: true,
        steps: (_, { changes }) => changes.files && checkFiles,
    },
    {
        name: "manifests",
        requiredAccess: "cluster",
        requiredInputs: ["files"],
        dependsOnInfrastructure: true,
        steps: (_, { changes }) => changes.files && step(checkManifests, { isJoin: false }),
    },
    {
        name: "the k0s settings",
        requiredAccess: "cluster",
        requiredInputs: ["k0sConfig", "environment", "taints"],
        awaitsRepair: ({ repair }) =>
            repair.nextStart?.repairs.some(({ kind }) => kind === "unit-missing" || kind === "unit-masked") === true,
        steps: (operation, { changes: { settings, previous }, reconfigure, upgrade }) =>
            settings && [
                reconfigure.captureFrom(compareSettings, settings),
                () => reconfigure.value && checkSettingEffects(operation, reconfigure.value, previous),
                upgrade && (() => requireDroppedSettingsGone(operation, upgrade, settings, reconfigure.value)),
                () => checkTakeovers(operation, reconfigure.value?.charts ?? []),
                // The retry of an interrupted rollback is refused later, so that it finishes that rollback first.
                operation.kind === "controller" &&
                    (async () =>
                        (await readOpenTrial(operation))?.isRetry === true || requireNoRevertedPeer(operation)),
            ],
    },
    {
        name: "the new external address",
        requiredAccess: "cluster",
        dependsOnInfrastructure: true,
        steps: (_, { reconfigure: { value: plan } }) =>
            plan?.config &&
            plan.changes.some(({ name }) => name === EXTERNAL_ADDRESS) &&
            step(checkNewExternalAddress, parseK0sYaml(plan.config.content)),
    },
    {
        name: "the worker profile",
        requiredAccess: "cluster",
        dependsOnInfrastructure: true,
        steps: ({ kind }, { repair, upgrade }) =>
            kind === "worker" && repair.loadsSettings && !upgrade && checkWorkerProfile,
    },
    {
        name: "files that k0s.yaml refers to",
        requiredAccess: "host",
        requiredInputs: ["files", "k0sConfig", "environment", "taints"],
        dependsOnInfrastructure: true,
        steps: (operation, { changes, maintenance, sequence, reconfigure: { value: reconfigurePlan } }) => {
            const pathsToDelete = changes.files ? findObsoleteFiles(operation, changes.previous.files) : [];
            // k0s needs the files if k0s.yaml changes or k0s restarts. `sequence` lists the update's changes in order.
            const willReadFiles = reconfigurePlan?.config !== undefined || causesDisruption(sequence, "restart");
            const filesToWrite = changes.files ? operation.inputs.files : {};
            return [
                () => requireFilesUnreferenced(operation, reconfigurePlan, pathsToDelete, commandDeadline()),
                willReadFiles &&
                    !mayCommandsChangeFiles(operation, { maintenance, sequence }) &&
                    (() => requireReferencedFiles(operation, reconfigurePlan?.config, commandDeadline(), filesToWrite)),
            ];
        },
    },
    {
        // Only warns.
        name: "files that `installFlags` refers to",
        requiredAccess: "host",
        requiredInputs: ["files"],
        isRelevant: ({ inputs }) => inputs.installFlags.length > 0,
        steps: (operation, context) => {
            const { changes, sequence } = withComparedSettings(operation, context);
            return (
                causesDisruption(sequence, "restart") &&
                !mayCommandsChangeFiles(operation, context) &&
                (() => warnOfMissingFlagFiles(operation, changes.files ? operation.inputs.files : {}))
            );
        },
    },
    {
        name: "encryption keys",
        requiredAccess: "cluster",
        requiredInputs: ["files", "k0sConfig"],
        isRelevant: usesEncryption,
        steps: (operation, context) => {
            const { changes, sequence, repair, reconfigure } = withComparedSettings(operation, context);
            const config = reconfigure.value?.config && parseK0sYaml(reconfigure.value.config.content);
            const startsK0s = causesDisruption(sequence, "restart") || repair.action === "start";
            return (
                (changes.files || config !== undefined || startsK0s) &&
                step(checkEncryptionKeys, { config, isJoin: false, writesFiles: changes.files, startsK0s })
            );
        },
    },
    {
        name: "the next start of k0s",
        requiredAccess: "host",
        dependsOnInfrastructure: true,
        steps: (operation, context) => {
            const { sequence, repair, reconfigure, upgrade } = withComparedSettings(operation, context);
            const mayStart =
                causesDisruption(sequence, "restart") ||
                repair.action === "start" ||
                repair.staleApiServer !== undefined;
            if (!mayStart || repair.nextStart === undefined || mayCommandsChangeFiles(operation, context)) return false;
            const { repairs, knownVersions } = repair.nextStart;
            // A dry run has repaired nothing. A new k0s.yaml is validated separately.
            const resolved = operation.isDryRun === true ? repairs.map(({ kind }) => kind) : [];
            if (reconfigure.value?.config !== undefined) resolved.push("config-invalid");
            if (upgrade && upgrade.to === operation.hostFacts.nextStart?.version) resolved.push("other-version");
            return () => requireStartable(operation, { knownVersions, resolved });
        },
    },
    {
        name: "manual edits of k0s.yaml",
        requiredAccess: "host",
        steps: (operation, context) => {
            const { sequence, repair, reconfigure } = withComparedSettings(operation, context);
            if (!isNodeWorking(repair) || !causesDisruption(sequence, "restart")) return false;
            const written = reconfigure.value?.config && operation.inputs.k0sConfig;
            return () => requireNoFixedEdit(operation, written, commandDeadline());
        },
    },
    {
        name: "containerd drop-ins",
        requiredAccess: "host",
        requiredInputs: ["files"],
        steps: (operation, context) => step(checkDropIns, dropInsOfUpdate(operation, context)),
    },
    {
        name: "the values of the k0s settings",
        requiredAccess: "write",
        steps: (operation, context) => {
            const { value: reconfigurePlan } = context.reconfigure;
            // There is nothing to validate unless k0s.yaml (`config`) or the service definition (`unit`) changes.
            if (reconfigurePlan === undefined || (reconfigurePlan.config ?? reconfigurePlan.unit) === undefined)
                return false;
            return async () =>
                validateReconfigure(
                    operation,
                    reconfigurePlan,
                    commandDeadline(),
                    await findNextBinaryPath(operation, context),
                );
        },
    },
    {
        name: "flags",
        requiredAccess: "host",
        // Skip this if the version changes, because the current binary is not the one that will parse the flags.
        steps: (operation, { reconfigure, upgrade, rollback }) =>
            (upgrade ?? rollback) === undefined &&
            reconfigure.value?.unit &&
            step(checkFlags, { host: operation.target, pathOf: () => serviceBinaryPath(operation) }),
    },
    {
        name: "the kubelet's next API server",
        requiredAccess: "cluster",
        dependsOnInfrastructure: true,
        // `staleApiServer` is set if the worker's kubelet uses an API server that is down or about to be removed.
        // `planRedirect` throws if the kubelet cannot safely be pointed at another server.
        steps: (operation, { repair: { staleApiServer }, changes }) =>
            staleApiServer &&
            (() => planRedirect(operation, staleApiServer, previousControllerHosts(changes), commandDeadline())),
    },
    {
        name: "the tool that reports a required reboot",
        requiredAccess: "host",
        requiredInputs: ["maintenance"],
        dependsOnInfrastructure: true,
        steps: (_, { sequence }) => causesDisruption(sequence, "reboot") && checkRebootTool,
    },
    {
        name: "the other controllers",
        requiredAccess: "cluster",
        // An upgrade or maintenance skips this check: its plan waits for the other controllers instead of failing.
        steps: (operation, context) => {
            const { sequence } = withComparedSettings(operation, context);
            if (hasChange(sequence, "version", "commands", "reboot")) return false;
            // A restart that repairs a broken node skips this check too.
            return causesDisruption(withoutRepairs(sequence), "restart") && checkOtherControllers;
        },
    },
    {
        name: "the next leader's manifests",
        requiredAccess: "cluster",
        steps: (operation, context) =>
            operation.kind === "controller" &&
            causesDisruption(withComparedSettings(operation, context).sequence, "restart") &&
            warnOfElection,
    },
    {
        // Never fails. It only logs the plan's warnings, such as those about a reboot.
        name: "the effects of a reboot",
        requiredAccess: "cluster",
        steps:
            ({ log }, { warnings }) =>
            () =>
                warnings.forEach((warning) => log.warn(warning)),
    },
];

/**
 * Maintenance commands may create or correct files, which are then checked after the commands have run. That is too late
 * if a version change restarts k0s first.
 */
function mayCommandsChangeFiles(
    { inputs }: HostOperation,
    { maintenance, sequence }: Pick<NodeUpdate, "maintenance" | "sequence">,
): boolean {
    if (sequence[0]?.kind === "version") return false;
    return maintenance?.nextStep === "commands" && (inputs.maintenance?.commands ?? []).length > 0;
}

/** The drop-ins that the update writes and, if it restarts a working node, the others that stay on the host. */
function dropInsOfUpdate(operation: HostOperation, context: UpdateContext): DropInChange {
    const { changes, sequence, repair } = withComparedSettings(operation, context);
    const files = changes.files ? operation.inputs.files : {};
    const pathsToDelete = changes.files ? findObsoleteFiles(operation, changes.previous.files) : [];
    const startsK0s =
        isNodeWorking(repair) && causesDisruption(sequence, "restart") && !mayCommandsChangeFiles(operation, context);
    const existingPaths = startsK0s
        ? listDropInsExcept(operation.hostFacts, [...Object.keys(files), ...pathsToDelete])
        : [];
    return { ...k0sAfterUpdate(operation, context), files, existingPaths, startsK0s, isUpdate: true };
}

export function k0sAfterUpdate(operation: HostOperation, { upgrade, rollback, reconfigure }: UpdateContext): NextK0s {
    const version = (upgrade ?? rollback)?.to ?? findPackageUpgrade(operation);
    return { version, flags: changedArgumentsOf(operation, reconfigure.value) };
}

/**
 * Corrects the plan once the new settings have been compared with those on the host. Until then, the plan only
 * estimates whether they need a restart.
 */
export function withComparedSettings({ inputs }: HostOperation, context: UpdateContext): UpdateContext {
    const changes = { ...context.changes, settingsRestart: context.reconfigure.value?.restart === true };
    return { ...context, changes, sequence: planChangeSequence({ ...context, changes }, inputs) };
}

/** The hosts that `cluster.controllers` listed before this update. */
export function previousControllerHosts({ previous }: Changes): string[] {
    return previous.cluster.controllers.map(({ host }) => host);
}

/**
 * The path of the binary that an upgrade or rollback will install. Undefined if an interrupted run has already moved it
 * into place.
 */
async function findNextBinaryPath(
    { target }: HostOperation,
    { upgrade, rollback }: NodeUpdate,
): Promise<string | undefined> {
    const path = upgrade ? stagedBinaryPath(upgrade.binary) : rollback && previousBinaryPath(rollback.binary);
    return path !== undefined && (await target.exists(path, commandDeadline())) ? path : undefined;
}

export const runUpdateChecks = pipeline((_: HostOperation, context: UpdateContext) =>
    UPDATE_CHECKS.map(({ steps }) => step(pipeline(steps), context)),
);

/**
 * A preview does not know the address of a new load balancer, and assumes that it differs. Once `pulumi up` knows it,
 * the old balancer is already due for deletion.
 */
export const UNKNOWN_ADDRESS_CHECK: Check<Operation, unknown> = {
    name: "the workers that use the external address",
    requiredAccess: "cluster",
    steps: (operation) => () => checkWorkersLeftBehind(operation, undefined),
};

/** Runs the read-only checks, and returns their failures instead of throwing them. */
export function dryRunUpdate(
    operation: HostOperation,
    plan: NodeUpdate,
    unknownInputs?: readonly string[],
): Promise<Findings> {
    const context = updateContextOf(plan);
    const { upgrade } = plan;
    const updateChecks = unknownInputs?.includes(EXTERNAL_ADDRESS)
        ? [UNKNOWN_ADDRESS_CHECK, ...UPDATE_CHECKS]
        : UPDATE_CHECKS;
    // Skip the upgrade checks if there is no upgrade, or if an interrupted run has already started the new version.
    if (upgrade?.restart !== true) return dryRunChecks(updateChecks, operation, context, unknownInputs);
    // A dry run checks only this node. The "helper" is the controller through which the cluster is accessed.
    const singleNodeContext = {
        controllers: [],
        etcd: { hosts: [operation.target], isFirst: false },
        source: new StepResult(helperBinary(operation)),
    };
    const checks = [...Object.values(UPGRADE_CHECKS), ...updateChecks];
    return dryRunChecks<HostOperation, UpdateContext & UpgradeContext>(
        checks,
        operation,
        { ...context, ...singleNodeContext, upgrade },
        unknownInputs,
    );
}
