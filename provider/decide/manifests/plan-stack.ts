/**
 * Decides which files of a stack each controller gets. Any controller may become k0s's leader, so none may be left with
 * a stack directory that lacks a live object, unless the program has given that object up (safety.md 17).
 */
import type { ObjectId } from "../../model/machine/manifest-files";
import { type Fate, fateOf, listDropped, listEntries, originOf } from "./entries";
import {
    among,
    type Checksums,
    checksumsOf,
    copiesOf,
    type EntryOrigin,
    except,
    findLacking,
    isMereCopy,
    leaderCopyOf,
    listDifferences,
    type ObjectEvidence,
    objectsIn,
    objectsKeptBy,
    type StackCopy,
    type StackFacts,
    type StackFile,
    versionsOf,
    without,
} from "./stack-facts";

export interface StackPlan {
    /** The target's files afterwards. */
    readonly files: Checksums;
    /** By name, the manifests whose entry the program has dropped. */
    readonly fates: Readonly<Record<string, Fate>>;
    /** What to record before any file changes. */
    readonly origins: Readonly<Record<string, EntryOrigin>>;
    /** The checksums of the files that the program's edit replaces or deletes. */
    readonly superseded: readonly string[];
    /** The manifests of a stack that an administrator has deleted on the leader. No controller gets them. */
    readonly retired: readonly string[];
    /** The live objects that the best combination of files lacks. The target then gets no file of another controller. */
    readonly lacking: readonly ObjectId[];
    /** The live objects that leave the stack, but that the program still declares. */
    readonly moved: readonly ObjectId[];
}

/** The evidence for a stack that `isSettled`. */
export const NO_EVIDENCE: ObjectEvidence = {
    live: [],
    existing: [],
    bySha256: new Map(),
    declared: { here: [], elsewhere: [] },
    mentioned: [],
};

/** True if all copies equal the leader's, and the program changes none of their files. No object is at stake then. */
export function isSettled(facts: StackFacts): boolean {
    const leader = leaderCopyOf(facts);
    return (
        leader !== undefined &&
        listDifferences(copiesOf(facts)).length === 0 &&
        listDropped(facts).length === 0 &&
        Object.entries(facts.declared).every(([name, sha256]) => leader.files[name]?.sha256 === sha256)
    );
}

export function planStack(facts: StackFacts, evidence: ObjectEvidence): StackPlan {
    const fates = Object.fromEntries(listDropped(facts).map((name) => [name, fateOf(facts, evidence, name)]));
    const deleted = listDeleted({ fates });
    const retired = listRetired(facts, evidence);
    const superseded = listSuperseded(facts, deleted);
    const completeWith = (source: StackCopy | undefined): Checksums =>
        without({ ...without(checksumsOf(source), retired), ...listFixedFiles(facts) }, deleted);
    const [best] = listSources(facts)
        .map(completeWith)
        .map((files) => ({ files, lacking: findEndangered(facts, evidence, [...Object.values(files), ...superseded]) }))
        .sort((a, b) => a.lacking.length - b.lacking.length);
    const lacking = best?.lacking ?? [];
    const files = best === undefined || lacking.length > 0 ? completeWith(undefined) : best.files;
    const origins = listEntries(facts).flatMap((name) => {
        const origin = originOf(facts, evidence, name);
        return origin === undefined ? [] : [[name, origin] as const];
    });
    const moved = findMoved(facts, evidence, files, superseded);
    return { files, fates, origins: Object.fromEntries(origins), superseded, retired, lacking, moved };
}

export function listDeleted({ fates }: Pick<StackPlan, "fates">): string[] {
    return Object.keys(fates).filter((name) => fates[name] === "deleted");
}

/** The copies that may complete the target's, the leader's first. `undefined` completes it with nothing. */
function listSources(facts: StackFacts): (StackCopy | undefined)[] {
    const leader = leaderCopyOf(facts);
    const copies = facts.isJoin ? facts.others : copiesOf(facts);
    const sources = leader === undefined ? copies : [leader, ...copies.filter((copy) => copy !== leader)];
    return sources.length === 0 ? [undefined] : [...sources];
}

/** The files that the target gets, whichever copy completes them. */
function listFixedFiles(facts: StackFacts): Checksums {
    // The copies of an interrupted join may be outdated.
    const kept = checksumsOf(facts.own, (file) => !(facts.isJoin && isMereCopy(file)));
    return { ...listSuccessorsFiles(facts), ...kept, ...facts.declared };
}

/** In a join, the leader may be a predecessor, which has an older version of what its successor declares. */
function listSuccessorsFiles({ isJoin, others }: StackFacts): Checksums {
    const current = others.map((copy) => checksumsOf(copy, ({ isCurrent }) => isJoin && isCurrent === true));
    return Object.fromEntries(current.flatMap((files) => Object.entries(files)));
}

/** The program's edit of a file replaces the objects of the version that it declared before. */
function listSuperseded(facts: StackFacts, deleted: readonly string[]): string[] {
    const edited = Object.keys({ ...listSuccessorsFiles(facts), ...facts.declared }).flatMap((name) =>
        versionsOf(facts, name).filter(
            ({ entry, sha256 }) => entry !== undefined || facts.previouslyDeclared[name] === sha256,
        ),
    );
    return [...edited, ...deleted.flatMap((name) => versionsOf(facts, name))].map(({ sha256 }) => sha256);
}

/** If the leader lacks the stack and none of its objects exists, another leader would create them again. */
function listRetired(facts: StackFacts, { live, existing }: ObjectEvidence): string[] {
    // An object with the label of another stack has moved there.
    const hasObjects = live.length > 0 || existing.some(({ stack }) => stack === "");
    if (leaderCopyOf(facts) !== undefined || facts.isSharedWithK0s || hasObjects) return [];
    const names = new Set(copiesOf(facts).flatMap(({ files }) => Object.keys(files)));
    return [...names].filter((name) => !listEntries(facts).includes(name));
}

/** The live objects that these files lack. Files that include all of the leader's endanger nothing anew. */
function findEndangered(facts: StackFacts, evidence: ObjectEvidence, checksums: readonly string[]): ObjectId[] {
    const leader = leaderCopyOf(facts);
    const coversLeader = leader && Object.values(leader.files).every(({ sha256 }) => checksums.includes(sha256));
    return coversLeader === true || facts.isSharedWithK0s ? [] : findLacking(facts, evidence, checksums);
}

/**
 * An object that moves to another stack may still have its old label (observed.md 15), and is then deleted with its old
 * file. So is one that moves to a controller that has yet to get its files.
 */
function findMoved(
    facts: StackFacts,
    evidence: ObjectEvidence,
    files: Checksums,
    superseded: readonly string[],
): ObjectId[] {
    // A dropped file that stays for now counts too, because its later deletion would have the same effect.
    const dropped = listDropped(facts).filter((name) => !facts.declaredElsewhere.includes(name));
    const droppedSums = dropped.flatMap((name) => versionsOf(facts, name).map(({ sha256 }) => sha256));
    const leaving = except(
        among(evidence.live, objectsKeptBy(facts, evidence, [...superseded, ...droppedSums])),
        objectsIn(evidence, Object.values(without(files, dropped))),
    );
    return among(leaving, [...evidence.declared.here, ...evidence.declared.elsewhere, ...evidence.mentioned]);
}

/** A running controller whose copy was already incomplete may still change its other stacks and files. */
export function mustRefuse({ own, isJoin, declared }: StackFacts, { lacking }: StackPlan): boolean {
    const writesOwnFile = Object.entries(declared).some(([name, sha256]) => own?.files[name]?.sha256 !== sha256);
    return lacking.length > 0 && (writesOwnFile || (isJoin && own !== undefined));
}

/**
 * Another controller's files afterwards. It gets what the target declares, but keeps its own version of a file. The
 * version that the target's edit replaces is not its own, unless the program still declares it there.
 */
export function planOtherCopy(facts: StackFacts, plan: StackPlan, copy: StackCopy): Checksums {
    const isReplaced = ({ entry, sha256, isCurrent }: StackFile, name: string): boolean =>
        entry === "declared" && isCurrent !== true && facts.previouslyDeclared[name] === sha256;
    const ownFiles = checksumsOf(copy, (file, name) => !isMereCopy(file) && !isReplaced(file, name));
    return without({ ...checksumsOf(copy), ...facts.declared, ...ownFiles }, listDeleted(plan));
}
