/**
 * Decides which files of a stack each controller gets. Any controller may become k0s's leader, so none may be left with
 * a stack directory that lacks a live object, unless the program has dropped that object (safety.md 17).
 */
import type { ObjectId } from "../../model/machine/manifest-files";

/** SHA-256 checksums, by manifest name. */
export type Checksums = Readonly<Record<string, string>>;

export interface StackFile {
    readonly sha256: string;
    /**
     * - "declared": it is as the controller's `files` input has or had it.
     * - "dropped": likewise, but the program no longer has that entry.
     * - "copy": it is unchanged since pulumi-mke copied it from another controller.
     */
    readonly origin: "declared" | "dropped" | "copy" | "administrator";
    /** The program declares this content for the controller now. */
    readonly isCurrent?: boolean;
}

/** One controller's stack directory, without the files that k0s generates. */
export interface StackCopy {
    readonly address: string;
    readonly isLeader: boolean;
    readonly files: Readonly<Record<string, StackFile>>;
}

export interface StackFacts {
    /** The target's copy. Undefined if it lacks the directory. */
    readonly own: StackCopy | undefined;
    /** The copies of the other controllers that have the directory. */
    readonly others: readonly StackCopy[];
    readonly isJoin: boolean;
    /** k0s has objects of its own in this stack, so the live objects do not show whether a copy is complete. */
    readonly isSharedWithK0s: boolean;
    /** The target's `files` input. */
    readonly declared: Checksums;
    /** What the `files` input of the target's resource had before this run. */
    readonly previouslyDeclared: Checksums;
    /** Whether another controller's `files` input has, or may have, this manifest. */
    readonly isDeclaredElsewhere: (name: string) => boolean;
}

export interface ObjectEvidence {
    readonly live: readonly ObjectId[];
    /** The objects in each file, by checksum. Undefined for an invalid file, with which k0s deletes nothing. */
    readonly bySha256: ReadonlyMap<string, readonly ObjectId[] | undefined>;
}

export interface StackPlan {
    /** The target's files afterwards. */
    readonly files: Checksums;
    /** The manifests whose last `files` entry the program has dropped. */
    readonly deleted: readonly string[];
    /** The live objects that the best combination of files lacks. The target then gets no file of another controller. */
    readonly lacking: readonly ObjectId[];
}

/** Without `evidence`, which is expensive to gather, returns undefined unless the leader's copy proves the plan safe. */
export function planStack(facts: StackFacts, evidence?: ObjectEvidence): StackPlan | undefined {
    const { own, others, isJoin, declared } = facts;
    const copies = [...(own === undefined ? [] : [own]), ...others];
    const deleted = listDeleted(facts, copies);
    // The copies of an interrupted join may be outdated.
    const kept = checksumsOf(own, ({ origin }) => !isJoin || origin !== "copy");
    // The leader may be a predecessor, which has an older version of what its successor declares.
    const current = Object.fromEntries(
        others.flatMap((copy) => Object.entries(checksumsOf(copy, ({ isCurrent }) => isJoin && isCurrent === true))),
    );
    const mergeWith = (source?: StackCopy): Checksums =>
        without({ ...checksumsOf(source), ...current, ...kept, ...declared }, deleted);
    const leader = copies.find(({ isLeader }) => isLeader);
    const sources = [...new Set([...(leader === undefined ? [] : [leader]), ...(isJoin ? others : copies)])];
    const candidates = sources.length === 0 ? [mergeWith()] : sources.map(mergeWith);
    const [preferred = {}] = candidates;
    // The program's edit of a file replaces the objects of the version that it declared before.
    const isSuperseded = ([name, { origin, sha256 }]: [string, StackFile]): boolean => {
        const wasDeclared = origin === "declared" || origin === "dropped" || facts.previouslyDeclared[name] === sha256;
        return deleted.includes(name) || (wasDeclared && (name in declared || name in current));
    };
    const isKept = (entry: [string, StackFile]): boolean =>
        preferred[entry[0]] === entry[1].sha256 || isSuperseded(entry);
    const coversLeader = leader !== undefined && Object.entries(leader.files).every(isKept);
    if (coversLeader || facts.isSharedWithK0s) return { files: preferred, deleted, lacking: [] };
    if (evidence === undefined) return undefined;
    const superseded = copies.flatMap(({ files }) => Object.entries(files).filter(isSuperseded));
    const supersededSums = superseded.map(([, { sha256 }]) => sha256);
    const [best] = candidates
        .map((files) => ({
            files,
            deleted,
            lacking: findLacking(evidence, [...Object.values(files), ...supersededSums]),
        }))
        .sort((a, b) => a.lacking.length - b.lacking.length);
    return best?.lacking.length === 0 ? best : { files: mergeWith(), deleted, lacking: best?.lacking ?? [] };
}

/** A manifest stays as long as one controller declares it, or has it from an administrator. */
function listDeleted(facts: StackFacts, copies: readonly StackCopy[]): string[] {
    const dropped = copies.flatMap((copy) => Object.keys(checksumsOf(copy, ({ origin }) => origin === "dropped")));
    const isHeld = (name: string): boolean =>
        copies.some(({ files }) => files[name]?.origin === "declared" || files[name]?.origin === "administrator");
    return [...new Set([...Object.keys(facts.previouslyDeclared), ...dropped])].filter(
        (name) => !(name in facts.declared) && !facts.isDeclaredElsewhere(name) && !isHeld(name),
    );
}

function findLacking({ live, bySha256 }: ObjectEvidence, checksums: readonly string[]): ObjectId[] {
    if (checksums.some((sha256) => bySha256.get(sha256) === undefined)) return [];
    const described = checksums.flatMap((sha256) => bySha256.get(sha256) ?? []);
    // k0s ignores the namespace in the manifest of a cluster-scoped object.
    const matches = (a: ObjectId, b: ObjectId): boolean =>
        a.name === b.name && a.kind === b.kind && a.group === b.group && ["", b.namespace].includes(a.namespace);
    return live.filter((object) => !described.some((other) => matches(object, other)));
}

export function checksumsOf(
    copy: StackCopy | undefined,
    matches = (_file: StackFile, _name: string): boolean => true,
): Checksums {
    const entries = Object.entries(copy?.files ?? {}).filter(([name, file]) => matches(file, name));
    return Object.fromEntries(entries.map(([name, { sha256 }]) => [name, sha256]));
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
export function planOtherCopy(facts: StackFacts, { deleted }: StackPlan, copy: StackCopy): Checksums {
    const { declared, previouslyDeclared } = facts;
    const isOwn = ({ origin, sha256, isCurrent }: StackFile, name: string): boolean =>
        origin !== "copy" && (origin !== "declared" || isCurrent === true || previouslyDeclared[name] !== sha256);
    return without({ ...checksumsOf(copy), ...declared, ...checksumsOf(copy, isOwn) }, deleted);
}

/** True if the stack survives the departure of any one controller unchanged. */
export function isReplicated({ own, others }: StackFacts): boolean {
    const copies = own === undefined ? others : [own, ...others];
    return copies.length > 1 && listDifferences(copies).length === 0;
}

/** The target's files once a departing controller has handed the stack over. Undefined if it needs none, or none are safe. */
export function planInheritance({ own, others }: StackFacts, { files, lacking }: StackPlan): Checksums | undefined {
    const isHeir = own !== undefined || others.length === 1;
    return isHeir && lacking.length === 0 ? { ...checksumsOf(own), ...files } : undefined;
}

function without(files: Checksums, names: readonly string[]): Checksums {
    return Object.fromEntries(Object.entries(files).filter(([name]) => !names.includes(name)));
}

/** The names of the manifests that not all of the copies have with the same content. */
export function listDifferences(copies: readonly StackCopy[]): string[] {
    const names = new Set(copies.flatMap(({ files }) => Object.keys(files)));
    return [...names].filter((name) => new Set(copies.map(({ files }) => files[name]?.sha256)).size > 1).sort();
}
