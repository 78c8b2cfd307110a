/** Dropping a manifest's `files` entry undoes that entry: only what the entry has created is deleted (safety.md 17). */
import { holdsData, type ObjectId } from "../../model/machine/manifest-files";
import {
    among,
    checksumsOf,
    copiesOf,
    type EntryOrigin,
    except,
    hasUnreadableFile,
    isAdministrators,
    type ObjectEvidence,
    objectsIn,
    objectsKeptBy,
    type StackFacts,
    type StackFile,
    versionsOf,
} from "./stack-facts";

/**
 * What becomes of a manifest whose entry the program has dropped.
 * - "declared": it stays, because another controller has an entry for it.
 * - "undecided": it stays, because a controller that this run cannot see may have one.
 * - "released": it stays, because it is older than its entry.
 * - "unrecorded": it stays, because it may be older than its entry, and its objects hold data.
 * - "unreadable": it stays, because it cannot be parsed, and may hold objects that are older than its entry.
 * - "deleted": it is deleted from every controller.
 */
export type Fate = "declared" | "undecided" | "released" | "unrecorded" | "unreadable" | "deleted";

const sha256Of = ({ sha256 }: StackFile): string => sha256;

/** The manifests that have, or have had, an entry on any controller. */
export function listEntries(facts: StackFacts): string[] {
    const onHosts = copiesOf(facts).map((copy) => checksumsOf(copy, ({ entry }) => entry !== undefined));
    return [...new Set([facts.declared, facts.previouslyDeclared, ...onHosts].flatMap((files) => Object.keys(files)))];
}

/** The manifests that the target does not declare, and that its resource or another one has dropped. */
export function listDropped(facts: StackFacts): string[] {
    const isDropped = (name: string): boolean =>
        name in facts.previouslyDeclared || versionsOf(facts, name).some(({ entry }) => entry === "dropped");
    return listEntries(facts).filter((name) => !(name in facts.declared) && isDropped(name));
}

/** Undefined for a file that pulumi-mke has written without a record, as releases up to 0.14.0 did. */
export function originOf(facts: StackFacts, evidence: ObjectEvidence, name: string): EntryOrigin | undefined {
    const versions = versionsOf(facts, name);
    const wasFoundInPlace = versions.some(
        ({ source, entry, sha256 }) => source === "found" && (entry !== undefined || sha256 === facts.declared[name]),
    );
    if (wasFoundInPlace || takesOverObjects(facts, evidence, name)) return "adopted";
    const recorded = facts.origins[name];
    if (recorded !== undefined) return recorded;
    if (versions.length === 0) return name in facts.declared ? "created" : undefined;
    const isOurs = versions.some(({ source }) => source === "written") && !versions.some(isAdministrators);
    return isOurs ? undefined : "adopted";
}

/** Whether a new or edited entry may add an object to its manifest that exists already. */
function takesOverObjects(facts: StackFacts, evidence: ObjectEvidence, name: string): boolean {
    const sha256 = facts.declared[name];
    const isUnchanged = name in facts.origins && facts.previouslyDeclared[name] === sha256;
    if (sha256 === undefined || isUnchanged) return false;
    const ownVersions = versionsOf(facts, name).filter(({ source }) => source !== "found");
    if (hasUnreadableFile(evidence, [sha256])) return !ownVersions.map(sha256Of).includes(sha256);
    const added = except(objectsIn(evidence, [sha256]), objectsIn(evidence, ownVersions.map(sha256Of)));
    return among(added, [...evidence.live, ...evidence.existing]).length > 0;
}

export function fateOf(facts: StackFacts, evidence: ObjectEvidence, name: string): Fate {
    const versions = versionsOf(facts, name);
    if (facts.declaredElsewhere.includes(name) || versions.some(({ entry }) => entry === "declared")) return "declared";
    if (!facts.knowsAllEntries) return "undecided";
    if (versions.some(isAdministrators)) return "released";
    const objects = objectsOfManifest(facts, evidence, name);
    // After a rename, the old file would only compete with the new one.
    const isRenamed = objects.length > 0 && except(objects, evidence.declared.here).length === 0;
    if (isRenamed) return "deleted";
    // A file that k0s cannot parse either blocks its whole stack, so it is deleted if it keeps no object.
    if (hasUnreadableFile(evidence, versions.map(sha256Of)))
        return objects.length === 0 && versions.every(({ source }) => source !== "found") ? "deleted" : "unreadable";
    const origin = originOf(facts, evidence, name);
    if (origin === "created") return "deleted";
    if (origin === "adopted") return "released";
    return objects.some(holdsData) ? "unrecorded" : "deleted";
}

/** The objects in any controller's version of a manifest. */
export function objectsOfManifest(facts: StackFacts, evidence: ObjectEvidence, name: string): ObjectId[] {
    return objectsKeptBy(facts, evidence, versionsOf(facts, name).map(sha256Of));
}
