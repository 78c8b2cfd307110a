import type { SelinuxRule } from "../../model/host";
import { type NodePaths, selinuxPaths, selinuxRules } from "../../decide/host/selinux";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { counted } from "../../basics/text";
import type { Installation, Machine } from "../operation";
import { recordCreatedItems, createdOn } from "../record-operation";
import { nothingToDo, onlyIf, stage, withWarning } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const STAGE = "labelling for SELinux";
/** Adding an SELinux rule takes several seconds. */
const LABEL_SECONDS = 2 * COMMAND_SECONDS;

/**
 * If SELinux is enabled, adds the missing file context rules that k0s requires and relabels existing files (MKE 4 "Add
 * nodes", "SELinux labels"). Skipped without the SELinux tools, which preflight requires if the labels matter. Fails if
 * the host has a conflicting rule.
 */
export const labelSelinux = stage(STAGE, LABEL_SECONDS, async (operation: Installation, deadline: Deadline) => {
    const { target, hostFacts } = operation;
    const missing = hostFacts.missingSelinuxTools;
    if (missing !== undefined) return withWarning(`skipped: ${missing.join(" and ")} not installed`);
    if (!canLabel(operation)) return nothingToDo("the host has no SELinux");
    const paths = pathsOf(operation);
    const wanted = selinuxRules(paths);
    const present = new Map((await target.material.selinuxRules(deadline)).map(({ pattern, type }) => [pattern, type]));
    const conflicts = wanted.filter(({ pattern, type }) => (present.get(pattern) ?? type) !== type);
    if (conflicts.length > 0) throw refused(operation, conflicts, present);
    const add = wanted.filter(({ pattern }) => !present.has(pattern));
    await recordCreatedItems(operation, { selinux: add.map(({ pattern }) => pattern) }, deadline);
    logRestorecon(operation, await target.material.labelSelinux({ add, relabel: selinuxPaths(paths) }, deadline));
    return `${hostFacts.selinux}, ${counted(add.length, "rule")} added`;
});

/** Relabels the binaries that k0s unpacked at its first start, which have inherited their directory's label. */
export const relabelSelinux = onlyIf(
    canLabel,
    stage("labelling k0s binaries", LABEL_SECONDS, async (operation: Machine, deadline: Deadline) => {
        const { target } = operation;
        logRestorecon(
            operation,
            await target.material.labelSelinux({ relabel: selinuxPaths(pathsOf(operation)) }, deadline),
        );
    }),
);

/** Deletes the rules that pulumi-mke added, if they still exist. */
export async function unlabelSelinux(machine: Machine, deadline: Deadline): Promise<void> {
    const ours = createdOn(machine)?.selinux ?? [];
    if (ours.length === 0) return;
    const { material } = machine.target;
    const present = (await material.selinuxRules(deadline)).map(({ pattern }) => pattern);
    const gone = ours.filter((pattern) => present.includes(pattern));
    if (gone.length === 0) return;
    logRestorecon(machine, await material.labelSelinux({ delete: gone, relabel: ["/etc/cni", "/opt/cni"] }, deadline));
}

function canLabel({ hostFacts }: Machine): boolean {
    return hostFacts.selinux !== "disabled" && hostFacts.missingSelinuxTools === undefined;
}

function pathsOf({ inputs }: Machine): NodePaths {
    return { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
}

function refused(
    { target }: Installation,
    conflicts: readonly SelinuxRule[],
    present: ReadonlyMap<string, string>,
): RefusedError {
    const differences = conflicts.map(
        ({ pattern, type }) => `${pattern} is ${present.get(pattern)}, k0s requires ${type}`,
    );
    return new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `the host has conflicting SELinux file context rules: ${differences.join("; ")}`,
        advice: "Remove them with `semanage fcontext -d`, or change them to the required types.",
    });
}

function logRestorecon({ log }: Pick<Machine, "log">, output: string): void {
    output
        .split("\n")
        .filter((line) => line !== "")
        .slice(-5)
        .forEach((line) => log.line(`  restorecon: ${line}`));
}
