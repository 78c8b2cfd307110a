/** What is known about one of k0s's stacks: each controller's copy, the program's entries and the live objects. */
import { isSameObject, type ObjectId, type StackObject } from "../../model/machine/manifest-files";

/** SHA-256 checksums, by manifest name. */
export type Checksums = Readonly<Record<string, string>>;

/** Whether a `files` entry has created its manifest and all of its objects, or has found any of them in place. */
export type EntryOrigin = "created" | "adopted";

export interface StackFile {
    readonly sha256: string;
    /** pulumi-mke has written the file for the `files` input, has copied it from another controller, or has found it. */
    readonly source: "written" | "copied" | "found";
    /** Set if the file is as its controller's `files` input has or had it. "dropped": the program lacks that entry now. */
    readonly entry?: "declared" | "dropped" | undefined;
    /** The program declares this content for the controller now. */
    readonly isCurrent?: boolean;
}

/** One controller's stack directory, without the files that k0s generates. */
export interface StackCopy {
    readonly address: string;
    readonly isLeader: boolean;
    readonly files: Readonly<Record<string, StackFile>>;
}

/** The "target" is the controller for which the stack is planned. */
export interface StackFacts {
    readonly name: string;
    /** The target's copy. Undefined if it lacks the directory. */
    readonly own: StackCopy | undefined;
    /** The copies of the other controllers that have the directory. */
    readonly others: readonly StackCopy[];
    readonly isJoin: boolean;
    /** k0s adds files or objects of its own on the target, so the live objects do not show whether a copy is complete. */
    readonly isSharedWithK0s: boolean;
    /** The target's `files` input. */
    readonly declared: Checksums;
    /** What the `files` input of the target's resource had before this run. */
    readonly previouslyDeclared: Checksums;
    /** The manifests in the `files` input of the cluster's other controllers, including those that have yet to join. */
    readonly declaredElsewhere: readonly string[];
    /** False if a controller that this run cannot see may declare any manifest. */
    readonly knowsAllEntries: boolean;
    /** The recorded origins of the entries that a controller still has, by manifest name. */
    readonly origins: Readonly<Record<string, EntryOrigin>>;
}

export interface ObjectEvidence {
    /** The objects with the stack's label, which k0s deletes if the leader's copy lacks them. */
    readonly live: readonly ObjectId[];
    /** The other objects of the stack's files that exist, or that could not be looked up. */
    readonly existing: readonly StackObject[];
    /** The objects in each file, by checksum. Undefined for an unreadable file, which may hold any object or none. */
    readonly bySha256: ReadonlyMap<string, readonly ObjectId[] | undefined>;
    /** The objects in the target's `files` input, and in that of the other controllers, whatever their stack. */
    readonly declared: Readonly<Record<"here" | "elsewhere", readonly ObjectId[]>>;
    /** The live objects whose name occurs in an unreadable manifest that the program declares for another stack. */
    readonly mentioned: readonly ObjectId[];
}

export function copiesOf({ own, others }: Pick<StackFacts, "own" | "others">): StackCopy[] {
    return own === undefined ? [...others] : [own, ...others];
}

export function leaderCopyOf(facts: StackFacts): StackCopy | undefined {
    return copiesOf(facts).find(({ isLeader }) => isLeader);
}

/** Each controller's file of this name. */
export function versionsOf(facts: StackFacts, name: string): StackFile[] {
    return copiesOf(facts).flatMap(({ files }) => files[name] ?? []);
}

export function checksumsOf(
    copy: Pick<StackCopy, "files"> | undefined,
    matches = (_file: StackFile, _name: string): boolean => true,
): Checksums {
    const entries = Object.entries(copy?.files ?? {}).filter(([name, file]) => matches(file, name));
    return Object.fromEntries(entries.map(([name, { sha256 }]) => [name, sha256]));
}

export function without<T>(byName: Readonly<Record<string, T>>, names: readonly string[]): Record<string, T> {
    return Object.fromEntries(Object.entries(byName).filter(([name]) => !names.includes(name)));
}

/** The file is as an administrator has written or edited it, and no entry has that content. */
export function isAdministrators({ source, entry }: StackFile): boolean {
    return source === "found" && entry === undefined;
}

/** The file is unchanged since pulumi-mke copied it, and no entry has that content. */
export function isMereCopy({ source, entry }: StackFile): boolean {
    return source === "copied" && entry === undefined;
}

/** The names of the manifests that not all of the copies have with the same content. */
export function listDifferences(copies: readonly StackCopy[]): string[] {
    const names = new Set(copies.flatMap(({ files }) => Object.keys(files)));
    return [...names].filter((name) => new Set(copies.map(({ files }) => files[name]?.sha256)).size > 1).sort();
}

export function objectsIn({ bySha256 }: ObjectEvidence, checksums: readonly string[]): ObjectId[] {
    return [...new Set(checksums)].flatMap((sha256) => bySha256.get(sha256) ?? []);
}

/**
 * The objects that k0s deletes together with these files. An unreadable file keeps the live objects that no other file
 * describes: k0s has either read it, or has not pruned the stack since the file's last valid version.
 */
export function objectsKeptBy(facts: StackFacts, evidence: ObjectEvidence, checksums: readonly string[]): ObjectId[] {
    const objects = objectsIn(evidence, checksums);
    if (!hasUnreadableFile(evidence, checksums)) return objects;
    const present = copiesOf(facts).flatMap((copy) => Object.values(checksumsOf(copy)));
    return [...objects, ...except(evidence.live, objectsIn(evidence, present))];
}

export function hasUnreadableFile({ bySha256 }: ObjectEvidence, checksums: readonly string[]): boolean {
    return checksums.some((sha256) => bySha256.get(sha256) === undefined);
}

/** The objects that are also among `others`. */
export function among<T extends ObjectId>(objects: readonly T[], others: readonly ObjectId[]): T[] {
    return objects.filter((object) => others.some((other) => isSameObject(object, other)));
}

export function except<T extends ObjectId>(objects: readonly T[], others: readonly ObjectId[]): T[] {
    return objects.filter((object) => !others.some((other) => isSameObject(object, other)));
}

/** The live objects that these files may hold. */
export function liveObjectsIn(evidence: ObjectEvidence, checksums: readonly string[]): readonly ObjectId[] {
    return hasUnreadableFile(evidence, checksums)
        ? evidence.live
        : among(evidence.live, objectsIn(evidence, checksums));
}

/**
 * The live objects that k0s may delete if its leader had these files. An unreadable file that is applied already may hold
 * any of them, so only the objects of the other applied files are at stake then.
 */
export function findLacking(facts: StackFacts, evidence: ObjectEvidence, checksums: readonly string[]): ObjectId[] {
    const leader = leaderCopyOf(facts);
    const applied = (leader ? [leader] : copiesOf(facts)).flatMap((copy) => Object.values(checksumsOf(copy)));
    const kept = applied.filter((sha256) => checksums.includes(sha256));
    const omitted = applied.filter((sha256) => !checksums.includes(sha256));
    const atStake = hasUnreadableFile(evidence, kept) ? liveObjectsIn(evidence, omitted) : evidence.live;
    return except(atStake, objectsIn(evidence, checksums));
}
