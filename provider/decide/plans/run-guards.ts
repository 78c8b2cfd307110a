/** Rules that judge a delete by the rest of its run. A run that declares nothing, such as `destroy`, passes all of them. */
import { defined } from "../../basics/defined";
import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import { isServing } from "../state/dead";
import { isOtherMachine } from "../state/identity";
import { shortList } from "../../basics/text";
import { shareAddress } from "../../model/addresses";
import { kindOf, type Role } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import type { DeclaredNode } from "../../model/manifest";
import { partsOf, urnOf } from "../../model/owner";
import { END_DELIBERATELY } from "../../model/refusals";
import { type Refusal, refuse } from "./refusal";

/** A stored node that the engine deletes, and the current program. */
export interface DeleteInRun {
    readonly node: DepartingNode & { readonly role: Role; readonly clusterId?: string | undefined };
    readonly declared: readonly DeclaredNode[];
    /** The declared resource that replaces the node. */
    readonly successor: DeclaredNode | undefined;
    /** The delete precedes the create of the node's own successor. */
    readonly isDeletedFirst: boolean;
    /** The declared component that the node belonged to. */
    readonly component: string | undefined;
}

export interface RemovalFacts {
    /** Undefined if the host does not respond. */
    readonly host: HostFacts | undefined;
    readonly cluster: ClusterFacts;
    readonly isLast: boolean;
}

export function checkRunGuards(run: DeleteInRun, { host, cluster, isLast }: RemovalFacts): Refusal | undefined {
    const serves = isServing(run.node, cluster);
    const isAffected = host === undefined ? serves : !isOtherMachine(host, defined({ machineId: run.node.machineId }));
    return (
        refuseUnregistered(run) ??
        (isAffected ? refuseListedHost(run) : undefined) ??
        (serves ? refuseWithoutSuccessor(run) : undefined) ??
        (isLast ? refuseEndOfCluster(run) : undefined)
    );
}

/** If an input of a resource is a rejected promise, an inline Automation API program goes on, and the engine deletes the resource. */
function refuseUnregistered({ successor, isDeletedFirst }: DeleteInRun): Refusal | undefined {
    if (isDeletedFirst || successor?.progress !== "declared") return undefined;
    return guard(
        "the program still declares this resource, but failed before it could register it",
        "Fix the program's error, then run `pulumi up` again.",
    );
}

/** For the last controller (safety.md 29). */
export function refuseEndOfCluster(run: DeleteInRun): Refusal | undefined {
    const why = stillDeclared(run);
    if (why === undefined) return undefined;
    const keep = run.isDeletedFirst
        ? "Revert the change, or add another controller in a separate `pulumi up` first."
        : "Put its host back into the program.";
    return guard(
        `it is the last controller, so removing it would destroy the cluster, but ${why}`,
        `${keep} ${END_DELIBERATELY}`,
    );
}

function stillDeclared({ node, declared, successor, isDeletedFirst, component }: DeleteInRun): string | undefined {
    if (isDeletedFirst || successor !== undefined) return "the program only replaces it";
    if (component !== undefined) return "the program still declares its control plane";
    const controller = declared.find((one) => mayBeControllerOf(node.clusterId, one));
    return controller && `the program still declares the controller ${nameOf(controller)}`;
}

/** A controller that has not joined may have been meant for any cluster. */
function mayBeControllerOf(
    cluster: string | undefined,
    { kind, progress, clusterId = cluster }: DeclaredNode,
): boolean {
    return kind === "controller" && progress !== "declared" && clusterId === cluster;
}

/** For a machine that the delete would reset or take out of service (safety.md 30). */
function refuseListedHost({ node, declared, successor, isDeletedFirst }: DeleteInRun): Refusal | undefined {
    const other = isDeletedFirst ? undefined : declared.find((one) => one !== successor && namesMachine(one, node));
    if (other === undefined) return undefined;
    const alias = JSON.stringify(urnOf(node.owner, kindOf(node.role)));
    const rename =
        `If the resource was renamed, give it the option \`aliases: [${alias}]\`, or give its component an alias. ` +
        'To move the running node to that resource, set `adopt: "takeOver"` there. ';
    return guard(
        `the program still lists this host, as the ${other.kind} ${nameOf(other)}`,
        (other.kind === kindOf(node.role) ? rename : "") +
            "To erase the host and reuse it, remove it from the program for one `pulumi up`, then add it again.",
    );
}

/** Running clones may share a machine ID, and hosts behind different bastions an address, so a joined node must match in both. */
function namesMachine({ host, machineId, progress }: DeclaredNode, node: DepartingNode): boolean {
    const hasAddress = host !== undefined && shareAddress([host], [node.host, node.peerAddress ?? node.host]);
    if (machineId === undefined || node.machineId === undefined) return hasAddress;
    return machineId === node.machineId && (hasAddress || progress !== "joined");
}

/** For a node that is serving (safety.md 31). A broken one may go, because it can be what blocks its successor. */
function refuseWithoutSuccessor(run: DeleteInRun): Refusal | undefined {
    const missing = successorsOf(run).filter(({ progress }) => progress === "pending");
    if (missing.length === 0) return undefined;
    const names = shortList(missing.map(nameOf));
    return guard(
        `it stays in the cluster, because ${names} did not join`,
        `Fix that failure and run \`pulumi up\` again. To remove this node without a successor, delete ${names} from the program.`,
    );
}

/** A list of hosts does not say which new host replaces which old one, and neither do separate controller resources. */
function successorsOf({ node, declared, successor, isDeletedFirst, component }: DeleteInRun): DeclaredNode[] {
    if (isDeletedFirst) return [];
    if (successor !== undefined) return [successor];
    if (node.role !== "worker") return declared.filter((one) => mayBeControllerOf(node.clusterId, one));
    return component === undefined ? [] : declared.filter((one) => one.component === component);
}

function nameOf({ owner }: DeclaredNode): string {
    return JSON.stringify(partsOf(owner).name);
}

function guard(what: string, advice: string): Refusal {
    return { ...refuse(what, [], "still-declared"), advice, stands: true };
}
