import { checkOrWarn } from "../../basics/best-effort";
import { isPackageUpgrade, knownVersionsOf, versionsOfResumedJoin } from "../../decide/host/known-versions";
import { findStartProblems, preventsStart } from "../../decide/host/next-start";
import type { StartProblem } from "../../model/machine/next-start";
import { START_FAULTS } from "../../model/drift";
import { summarizeDrift } from "../../model/drift-sentences";
import type { HostContext, HostOperation, InstallContext } from "../operation";
import { hostRefusal } from "../refusal";
import { reprobe } from "../reprobe";

type Node = Pick<HostContext, "target" | "inputs" | "hostFacts"> &
    Pick<InstallContext, "wasAlreadyChanged"> &
    Partial<Pick<HostOperation, "clusterFacts">>;

interface StartOptions {
    /** See `StartRepair`. */
    readonly knownVersions?: readonly string[] | undefined;
    /** The kinds of problem that will be gone by the time that k0s starts. */
    readonly resolved?: readonly StartProblem["kind"][];
}

/**
 * The check before every start, restart or reboot of an existing node: k0s must be able to start, and with the node's
 * version (safety.md 36). Uses the facts that the operation has.
 */
export function requireStartable(node: Node, { knownVersions, resolved = [] }: StartOptions = {}): void {
    const permitted = findPackageUpgrade(node, knownVersions) === undefined ? resolved : [...resolved, "other-version"];
    const problems = findStartProblems(node.hostFacts, knownVersions).filter(
        (problem) => preventsStart(problem) && !permitted.includes(problem.kind),
    );
    if (problems.length === 0) return;
    const advice = problems.some(({ kind }) => kind === "other-version")
        ? "Put the node's version of the binary back, or finish that upgrade with the tool that began it"
        : "Repair that on the host";
    throw hostRefusal(node, {
        stage: "checking the next start of k0s",
        what: `k0s would not come back as it was: ${summarizeDrift(problems.map(({ drift }) => drift))}`,
        advice: `${advice}, then run \`pulumi up\` again.`,
        topic: "broken-installation",
    });
}

/** Repeats the check on fresh facts, because a hook, a command or another tool may have changed the host since the plan. */
export async function requireStillStartable(node: Node): Promise<void> {
    requireStartable({ ...node, hostFacts: await reprobe(node) }, { knownVersions: versionsBeforeStop(node) });
}

/** For the restart of a rollback or of an unfinished join. These repair the other faults, and must not fail on a probe. */
export async function requireSameVersion(node: Node & Pick<HostContext, "log">): Promise<void> {
    const hostFacts = await checkOrWarn(node.log, "which k0s version will start", reprobe(node));
    if (hostFacts === undefined) return;
    requireStartable({ ...node, hostFacts }, { knownVersions: versionsBeforeStop(node), resolved: START_FAULTS });
}

/** A resumed join starts the binary that the host has now, which another tool may have replaced since. */
export function requireJoinVersion(operation: HostOperation): void {
    const knownVersions = versionsOfResumedJoin(operation.hostFacts, operation.clusterFacts, operation.inputs);
    if (knownVersions !== undefined) requireStartable(operation, { knownVersions, resolved: START_FAULTS });
}

/** The `knownVersions` of a k0s that runs now, and that the operation may upgrade or stop. */
export function versionsBeforeStop({ hostFacts: { status }, inputs }: Node): string[] {
    return knownVersionsOf(status.state === "responding" ? status.version : undefined, inputs.k0s.version);
}

/** The version that maintenance commands have installed, if k0s may start with it. */
export function findPackageUpgrade(node: Node, knownVersions: readonly string[] = []): string | undefined {
    const { hostFacts, clusterFacts, inputs } = node;
    const [from] = [...versionsBeforeStop(node), ...knownVersions];
    if (from === undefined || clusterFacts === undefined) return undefined;
    return isPackageUpgrade(hostFacts, clusterFacts, inputs, from) ? hostFacts.nextStart?.version : undefined;
}
