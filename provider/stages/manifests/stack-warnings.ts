/** Reports the stacks whose copies differ between controllers. */
import type { Deadline } from "../../basics/deadline";
import { describeDifferences } from "../../decide/manifests/messages";
import { listDifferences } from "../../decide/manifests/stack-facts";
import { stackOf } from "../../model/machine/manifest-files";
import type { MemberHost } from "../operation";
import { copyOf, listProbedManifests, readManifests } from "./read-manifests";

/** A controller without a stack's directory deletes nothing, so it is not compared. */
export async function compareStacks(
    hosts: readonly MemberHost[],
    config: unknown,
    deadline: Deadline,
): Promise<string[]> {
    const names = hosts.flatMap(({ hostFacts }) => listProbedManifests(hostFacts, config));
    if (names.length === 0) return [];
    const manifests = await Promise.all(hosts.map((host) => readManifests(host, names, deadline)));
    return [...new Set(names.map(stackOf))].flatMap((stack) => {
        const copies = manifests.flatMap((each) => copyOf(each, stack) ?? []);
        return describeDifferences(copies, listDifferences(copies));
    });
}
