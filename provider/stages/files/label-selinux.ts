import type { SelinuxRule } from "../../model/host";
import { binaryPaths, type NodePaths, selinuxPaths, selinuxRules } from "../../decide/host/selinux";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { formatCount } from "../../basics/text";
import { hasHook } from "../hooks";
import { hostRefusal } from "../refusal";
import type { InstallContext, HostContext } from "../operation";
import { recordCreatedItems, getCreatedItems } from "../record-operation";
import { pathsOf } from "../reprobe";
import { type Action, nothingToDo, onlyIf, stage, type TimeLimit, withWarning } from "../stage";

const STAGE = "labelling for SELinux";
/** Labelling takes as long as the host has files, and its images may have millions. */
const LABEL_LIMIT: TimeLimit = ({ timeouts }) => timeouts.files;

/**
 * If SELinux is enabled, adds the missing file context rules that k0s requires and relabels existing files (MKE 4 "Add
 * nodes", "SELinux labels"). Skipped without the SELinux tools, which preflight requires if the labels matter. Fails if
 * the host has a conflicting rule.
 */
export const labelSelinux = stage(STAGE, LABEL_LIMIT, async (operation: InstallContext, deadline: Deadline) => {
    const { target, hostFacts } = operation;
    const missingTools = hostFacts.missingSelinuxTools;
    if (missingTools !== undefined) return withWarning(`skipped: ${missingTools.join(" and ")} not installed`);
    if (!canLabel(operation)) return nothingToDo("the host has no SELinux");
    const paths = pathsOf(operation);
    const rulesToAdd = await findMissingRules(operation, deadline);
    await recordCreatedItems(operation, { selinux: rulesToAdd.map(({ pattern }) => pattern) }, deadline);
    logRestorecon(
        operation,
        await target.assets.labelSelinux({ add: rulesToAdd, relabel: selinuxPaths(paths) }, deadline),
    );
    return `${hostFacts.selinux}, ${formatCount(rulesToAdd.length, "rule")} added`;
});

/** Throws if the host has a conflicting rule. */
async function findMissingRules(operation: InstallContext, deadline: Deadline): Promise<SelinuxRule[]> {
    const requiredRules = selinuxRules(pathsOf(operation));
    const existingTypes = new Map(
        (await operation.target.assets.selinuxRules(deadline)).map(({ pattern, type }) => [pattern, type]),
    );
    const conflicts = requiredRules.filter(({ pattern, type }) => (existingTypes.get(pattern) ?? type) !== type);
    if (conflicts.length > 0) throw conflictingRulesError(operation, conflicts, existingTypes);
    return requiredRules.filter(({ pattern }) => !existingTypes.has(pattern));
}

/** Refuses what `labelSelinux` would refuse, and changes nothing. */
export const checkSelinuxLabels = onlyIf(
    (operation: InstallContext) => canLabel(operation),
    stage("checking SELinux rules", LABEL_LIMIT, async (operation: InstallContext, deadline: Deadline) => {
        checkContainerPolicy(operation);
        await findMissingRules(operation, deadline);
    }),
);

/** Refuses a join whose labelling would fail. Only warns if `hooks.beforeAdd` may install the package first. */
export function checkContainerPolicy(operation: InstallContext): void {
    if (!canLabel(operation) || operation.hostFacts.lacksContainerPolicy !== true) return;
    const what = "SELinux is enabled, but the host lacks the package container-selinux, whose labels k0s requires";
    const advice = "Install it in the image, the user data or `hooks.beforeAdd`.";
    if (!hasHook(operation, "beforeAdd"))
        throw hostRefusal(operation, { stage: "pre-flight", concern: "requirements", what, advice });
    operation.log.warn(`${what}. The join fails unless \`hooks.beforeAdd\` installs it.`);
}

/** Relabels what k0s created at its first start, which has inherited its directory's label. */
export const relabelSelinux = defineRelabel(selinuxPaths);

/** Relabels the binaries after a change of k0s's version. */
export const relabelBinaries = defineRelabel(binaryPaths);

function defineRelabel(listPaths: (paths: NodePaths) => string[]): Action<HostContext> {
    return onlyIf(
        canLabel,
        stage("labelling k0s binaries", LABEL_LIMIT, async (operation: HostContext, deadline: Deadline) => {
            const relabel = listPaths(pathsOf(operation));
            logRestorecon(operation, await operation.target.assets.labelSelinux({ relabel }, deadline));
        }),
    );
}

/** Deletes the rules that pulumi-mke added, if they still exist. */
export async function unlabelSelinux(context: HostContext, deadline: Deadline): Promise<void> {
    const managedPatterns = getCreatedItems(context)?.selinux ?? [];
    if (managedPatterns.length === 0) return;
    const { assets } = context.target;
    const existingPatterns = (await assets.selinuxRules(deadline)).map(({ pattern }) => pattern);
    const patternsToDelete = managedPatterns.filter((pattern) => existingPatterns.includes(pattern));
    if (patternsToDelete.length === 0) return;
    logRestorecon(
        context,
        await assets.labelSelinux({ delete: patternsToDelete, relabel: ["/etc/cni", "/opt/cni"] }, deadline),
    );
}

function canLabel({ hostFacts }: HostContext): boolean {
    return hostFacts.selinux !== "disabled" && hostFacts.missingSelinuxTools === undefined;
}

function conflictingRulesError(
    { target }: InstallContext,
    conflicts: readonly SelinuxRule[],
    existingTypes: ReadonlyMap<string, string>,
): RefusedError {
    const differences = conflicts.map(
        ({ pattern, type }) => `${pattern} is ${existingTypes.get(pattern)}, k0s requires ${type}`,
    );
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what: "the host has conflicting SELinux file context rules",
        evidence: differences,
        advice: "Remove them with `semanage fcontext -d`, or change them to the required types.",
    });
}

function logRestorecon({ log }: Pick<HostContext, "log">, output: string): void {
    output
        .split("\n")
        .filter((line) => line !== "")
        .slice(-5)
        .forEach((line) => log.line(`  restorecon: ${line}`));
}
