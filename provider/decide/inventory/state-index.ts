/** What the stack's state and the CLI's flags show of one cluster, indexed once per run for the roster. */
import { haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import type { CommandFacts } from "../../model/program/manifest";
import { parsePulumiCommand } from "../../model/program/pulumi-command";
import { findSpared, findUnresolvedExclusion } from "../../model/program/selection";
import type { StoredResource } from "../../model/program/stack-state";
import { asNonEmptyString } from "../../model/raw-object";
import type { RecordedNode } from "../identity/recorded-nodes";

export interface StateIndex extends CommandFacts {
    /** For a run without a program, in which a protected resource spares its dependencies. */
    readonly whySpared: (urn: string) => string | undefined;
    /** The flag of an exclusion whose reach the state does not show. */
    readonly unresolvedExclusion: string | undefined;
    readonly hasJoinToken: boolean;
    readonly findController: (record: RecordedNode, member: Member | undefined) => StoredResource | undefined;
    readonly findWorker: (record: RecordedNode) => StoredResource | undefined;
}

const UNREAD: CommandFacts = { command: parsePulumiCommand(undefined, {}), resources: undefined };
const indexesByFacts = new WeakMap<CommandFacts, Map<string, StateIndex>>();
const selectionsByFacts = new WeakMap<CommandFacts, StateIndex["whySpared"]>();

/** Why the CLI's flags keep a run from deleting the resource. Ignores `protect`, which the run's program may remove. */
export function whyUnselected(facts: CommandFacts | undefined = UNREAD, urn: string): string | undefined {
    const select = (): StateIndex["whySpared"] =>
        findSpared({ ...facts.command, ignoresProtect: true }, facts.resources ?? []);
    return selectionsByFacts.getOrInsertComputed(facts, select)(urn);
}

export function indexState(facts: CommandFacts | undefined = UNREAD, clusterId: string): StateIndex {
    const indexes = indexesByFacts.getOrInsertComputed(facts, () => new Map());
    return indexes.getOrInsertComputed(clusterId, () => buildIndex(facts, clusterId));
}

function buildIndex({ command, resources: all = [] }: CommandFacts, clusterId: string): StateIndex {
    const stored = all.filter(({ outputs }) => outputs["clusterId"] === clusterId);
    // Without any node of this cluster, it may be the state of a stack with the same name on another backend.
    const resources = stored.length > 0 ? all : undefined;
    const indexBy = (field: string): Map<unknown, StoredResource> =>
        new Map(stored.flatMap((one) => (asNonEmptyString(one.outputs[field]) ? [[one.outputs[field], one]] : [])));
    const [byToken, byMember] = [indexBy("token"), indexBy("memberId")];
    const [byName, byMachine] = [indexBy("nodeName"), indexBy("machineId")];
    const controllers = stored.filter(({ outputs }) => outputs["role"] !== "worker");
    return {
        command,
        resources,
        whySpared: findSpared(command, resources ?? []),
        unresolvedExclusion: findUnresolvedExclusion(command, resources),
        hasJoinToken: indexBy("tokenId").size > 0,
        // A create that failed may have stored only its address.
        findController: ({ memberId }, member) =>
            byMember.get(memberId) ??
            controllers.find(({ outputs }) =>
                haveCommonAddress([String(outputs["peerAddress"])], member?.peerHosts ?? []),
            ),
        findWorker: ({ token, nodeName, machineId }) =>
            byToken.get(token) ?? byName.get(nodeName) ?? byMachine.get(machineId),
    };
}
