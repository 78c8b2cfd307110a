/** What a run tells the user about a stack. */
import { adviceToPaste, formatMessage } from "../../basics/message";
import { documentPath } from "../../basics/docs-path";
import type { ErrorDetails } from "../../basics/errors";
import { shellQuoteIfNeeded } from "../../basics/shell";
import { formatCount, formatList, shortLines, shortList } from "../../basics/text";
import { formatObject, holdsData, type ObjectId } from "../../model/machine/manifest-files";
import { type Fate, objectsOfManifest } from "./entries";
import { findLostInElection, type PlannedStack } from "./plan-handover";
import { listDeleted, mustRefuse } from "./plan-stack";
import { among, checksumsOf, except, listDifferences, objectsIn, type StackCopy, versionsOf } from "./stack-facts";

const STACK_LABEL = "k0s.k0sproject.io/stack";

const REASONS_TO_STAY: Readonly<Record<Exclude<Fate, "declared" | "undecided" | "deleted">, string>> = {
    released: "the file or one of its objects existed before its entry",
    unrecorded: "an earlier release has written it, and its objects hold data",
    unreadable: "it cannot be parsed, so it may hold objects that existed before its entry",
};

export function findRefusal(stacks: readonly PlannedStack[]): Omit<ErrorDetails, "stage"> | undefined {
    const topic = "configuration-files";
    const moved = stacks.flatMap(({ plan }) => plan.moved);
    if (moved.length > 0)
        return {
            what: `k0s would delete ${formatCount(moved.length, "object")} in a move to another stack`,
            evidence: describeObjects(moved),
            advice: describeSafeMove(moved),
            topic,
        };
    const refused = stacks.find(({ facts, plan }) => mustRefuse(facts, plan));
    if (refused === undefined) return undefined;
    const { facts, plan } = refused;
    return {
        what: `k0s would delete ${formatCount(plan.lacking.length, "object")}, which this controller's manifests in the stack ${facts.name} would lack`,
        evidence: describeObjects(plan.lacking),
        advice: [
            "Add those objects to a manifest of that stack in `files`.",
            adviceToPaste("To keep an object without a manifest, run:", `kubectl label <kind> <name> ${STACK_LABEL}-`),
        ],
        topic,
    };
}

function describeSafeMove(objects: readonly ObjectId[]): string {
    const commands = objects.map(({ group, kind, namespace, name }) => {
        const type = [kind.toLowerCase(), ...(group === "" ? [] : [group])].join(".");
        const words = ["kubectl", "label", ...(namespace === "" ? [] : ["-n", namespace]), type, name];
        return `${words.map(shellQuoteIfNeeded).join(" ")} ${STACK_LABEL}-`;
    });
    const reason = "k0s deletes an object when its old stack no longer has it, unless its label is removed.";
    return adviceToPaste(
        `${reason}\nLeave each object where it was, or run these commands and then \`pulumi up\`:`,
        commands,
    );
}

/** For each dropped entry: what k0s deletes with it, or why its file stays. */
export function describeDroppedEntries({ facts, evidence, plan }: PlannedStack): string[] {
    return Object.entries(plan.fates).flatMap(([name, fate]) => {
        if (fate === "declared" || versionsOf(facts, name).length === 0) return [];
        if (fate === "undecided")
            return (
                `${name} stays for now, because a controller that is unreachable or has yet to join may declare it\n` +
                "The update or join of that controller, or of its successor, may still delete the file and its objects."
            );
        if (fate !== "deleted") return describeRelease(name, REASONS_TO_STAY[fate]);
        const staying = objectsIn(evidence, Object.values(plan.files));
        const lost = except(among(evidence.live, objectsOfManifest(facts, evidence, name)), staying);
        return lost.length === 0
            ? []
            : describeDeletion(`k0s DELETES the objects of ${name}, whose \`files\` entry is dropped`, lost);
    });
}

export function describeRelease(name: string, reason: string): string {
    return formatMessage({
        what: `${name} is released from \`files\`, and stays with its objects`,
        evidence: reason,
        advice: "To delete those objects, delete the file on every controller.",
    });
}

/** Names the objects that hold data. */
export function describeDeletion(summary: string, objects: readonly ObjectId[]): string {
    const names = objects.filter(holdsData).map(formatObject);
    return names.length === 0
        ? summary
        : formatMessage({ what: summary, evidence: `They include, with all that they contain: ${formatList(names)}` });
}

export function describeIncompleteCopies(stack: PlannedStack): string[] {
    const { facts, plan } = stack;
    const outcome = facts.own === undefined ? "so it is not copied" : "which k0s may delete";
    if (plan.lacking.length > 0)
        return [`no controller's copy of the stack ${facts.name} has ${describeObjects(plan.lacking)}, ${outcome}`];
    if (plan.retired.length > 0) return describeRetired(stack, "so it is not copied");
    // The program's own edits reach the controllers one by one.
    const differences = listDifferences(facts.others).filter(
        (name) => !(name in facts.declared) && !listDeleted(plan).includes(name),
    );
    return facts.isJoin ? describeDifferences(facts.others, differences) : [];
}

export function describeRetired({ plan }: PlannedStack, outcome: string): string[] {
    if (plan.retired.length === 0) return [];
    return [
        `k0s's leader lacks ${shortList(plan.retired)}, and no object of that stack exists, ${outcome}\n` +
            "To apply it, declare it in `files`.\nOtherwise delete it on every controller.",
    ];
}

/** What another leader would delete or create, once the target has restarted. */
export function describeElectionRisks(stack: PlannedStack): string[] {
    const losses = stack.facts.others.flatMap((copy) =>
        Object.entries(findLostInElection(stack, checksumsOf(copy))).map(
            ([name, objects]) =>
                `k0s may elect ${copy.address} during this restart, and would then delete ${describeObjects(objects)}\n` +
                `Before the restart, copy ${name} from this controller to ${copy.address}.`,
        ),
    );
    return [...losses, ...describeRetired(stack, "but this restart may elect a leader that has it")];
}

export function describeDifferences(copies: readonly StackCopy[], names: readonly string[]): string[] {
    if (names.length === 0) return [];
    const describe = (name: string): string => {
        const lacking = copies.filter(({ files }) => !(name in files)).map(({ address }) => address);
        return `${name} ${lacking.length === 0 ? "has different content" : `is missing on ${lacking.join(" and ")}`}`;
    };
    return [
        formatMessage({
            what: "the controllers' manifests differ, so k0s may delete objects after its next leader election",
            evidence: shortLines(names.map(describe)),
            advice: `Give every controller the same files; see ${documentPath("settings.md")}#manifests`,
        }),
    ];
}

function describeObjects(objects: readonly ObjectId[]): string {
    return shortList(objects.map(formatObject));
}
