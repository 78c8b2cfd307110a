/** Decides what a departing controller gives to an "heir", which is any other controller. The heir is the plan's target. */
import type { ObjectId } from "../../model/machine/manifest-files";
import { listDeleted, type StackPlan } from "./plan-stack";
import {
    type Checksums,
    checksumsOf,
    copiesOf,
    except,
    isAdministrators,
    leaderCopyOf,
    listDifferences,
    liveObjectsIn,
    type ObjectEvidence,
    objectsIn,
    type StackFacts,
    versionsOf,
    without,
} from "./stack-facts";

export interface PlannedStack {
    readonly facts: StackFacts;
    readonly evidence: ObjectEvidence;
    readonly plan: StackPlan;
}

/**
 * The heir's files afterwards. Undefined if it lacks the stack and needs none of it. `causesElection`: the departing
 * controller is k0s's leader, so the heir's copy may be applied next.
 */
export function planInheritance(stack: PlannedStack, causesElection: boolean): Checksums | undefined {
    const { facts, plan } = stack;
    // The last copy of a stack goes to one heir.
    if (facts.own === undefined) return facts.others.length === 1 && plan.lacking.length === 0 ? plan.files : undefined;
    const files = { ...checksumsOf(facts.own), ...plan.files };
    return causesElection ? withLeadersVersions(stack, without(files, plan.retired)) : files;
}

/** The recorded manifests that the heir gets as an administrator has edited them. There they look like any other copy. */
export function listInheritedEdits({ facts }: PlannedStack, files: Checksums): string[] {
    const isNew = (name: string): boolean => facts.own?.files[name]?.sha256 !== files[name];
    const isEdited = (name: string): boolean =>
        versionsOf(facts, name).some((version) => version.sha256 === files[name] && isAdministrators(version));
    return Object.keys(files).filter((name) => name in facts.origins && isNew(name) && isEdited(name));
}

/** Each version that is taken may displace an object that the leader has in another file, so this repeats. */
function withLeadersVersions(stack: PlannedStack, files: Checksums): Checksums {
    const [name] = Object.keys(findLostInElection(stack, files));
    if (name === undefined) return files;
    const version = checksumsOf(leaderCopyOf(stack.facts), (_, other) => other === name);
    return withLeadersVersions(stack, { ...files, ...version });
}

/** By the leader's manifest, the live objects that a new leader with these files would delete against the program. */
export function findLostInElection(
    { facts, evidence, plan }: PlannedStack,
    files: Checksums,
): Record<string, ObjectId[]> {
    const checksums = [...Object.values(files), ...plan.superseded];
    const accountedFor = objectsIn(evidence, checksums);
    const omitted = checksumsOf(leaderCopyOf(facts), ({ sha256 }) => !checksums.includes(sha256));
    const lost = Object.entries(without(omitted, listDeleted(plan))).map(
        ([name, sha256]) => [name, except(liveObjectsIn(evidence, [sha256]), accountedFor)] as const,
    );
    return Object.fromEntries(lost.filter(([, objects]) => objects.length > 0));
}

/** True if the stack survives the departure of any one controller unchanged. */
export function isReplicated({ facts, plan }: PlannedStack): boolean {
    const copies = copiesOf(facts);
    return copies.length > 1 && listDifferences(copies).length === 0 && plan.retired.length === 0;
}
