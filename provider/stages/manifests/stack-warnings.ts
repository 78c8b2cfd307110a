/** Reports the stacks whose copies differ between controllers. */
import type { Deadline } from "../../basics/deadline";
import { documentPath } from "../../basics/docs-path";
import { shortList } from "../../basics/text";
import { listDifferences, type StackCopy } from "../../decide/manifests/plan-stack";
import { stackOf } from "../../model/machine/manifest-files";
import type { MemberHost } from "../operation";
import { copyOf, isAdministratorsManifest, readManifests } from "./read-manifests";

/** A controller without a stack's directory deletes nothing, so it is not compared. */
export async function compareStacks(hosts: readonly MemberHost[], deadline: Deadline): Promise<string[]> {
    const names = hosts.flatMap(({ hostFacts }) => hostFacts.manifests ?? []).filter(isAdministratorsManifest);
    if (names.length === 0) return [];
    const manifests = await Promise.all(hosts.map((host) => readManifests(host, names, deadline)));
    return [...new Set(names.map(stackOf))].flatMap((stack) => {
        const copies = manifests.flatMap((each) => copyOf(each, stack) ?? []);
        return differenceWarning(copies, listDifferences(copies));
    });
}

export function differenceWarning(copies: readonly StackCopy[], names: readonly string[]): string[] {
    if (names.length === 0) return [];
    const describe = (name: string): string => {
        const lacking = copies.filter(({ files }) => !(name in files)).map(({ address }) => address);
        return `${name} ${lacking.length === 0 ? "has different content" : `is missing on ${lacking.join(" and ")}`}`;
    };
    return [
        `the controllers' manifests differ, so k0s may delete objects after its next leader election: ${shortList(names.map(describe))}. ` +
            `Give every controller the same files; see ${documentPath("configuration-sync.md")}#manifests`,
    ];
}
