/** Tells from the state which cluster a function queries, even if none of the controllers that it lists has joined. */
import { haveCommonAddress } from "../../model/addresses";
import { parseLifecycle } from "../../model/program/intent";
import type { StoredNode } from "./stored-nodes";

interface Controller {
    readonly owner: string;
    readonly component: string | undefined;
    readonly host?: string | undefined;
    /** In this run. */
    readonly hasJoined?: boolean;
}

export interface StoredCluster<C> {
    readonly id: string | undefined;
    /** The stored controllers of that cluster. */
    readonly controllers: readonly StoredNode[];
    /** The declared controllers that the function refers to. */
    readonly referred: readonly C[];
    /** The referred controllers that this run joins or adopts, as far as it has not done so yet. */
    readonly joiners: readonly C[];
    /**
     * The cluster that new standalone controllers will probably join, because the program has dropped all of its own.
     * The program may still declare those later, so this is good only for a preview.
     */
    readonly formerId: string | undefined;
}

interface Lists<C> {
    /** The declared controllers that the function's arguments refer to. */
    readonly referred: readonly C[];
    readonly declared: readonly C[];
    readonly stored: readonly StoredNode[];
}

/** `pinnedId` is `cluster.id`. An address alone never selects a stored cluster, because another cluster may reuse it. */
export function findStoredCluster<C extends Controller>(
    pinnedId: string | undefined,
    { referred, declared, stored }: Lists<C>,
): StoredCluster<C> {
    const members = stored.filter(isMember);
    const idsOf = (controllers: readonly C[]): Set<string | undefined> =>
        new Set(members.filter((node) => controllers.some((one) => isStoredAs(one, node))).map((n) => n.clusterId));
    // A new control plane is another cluster, even if its arguments come from a stored one's outputs.
    const hasNewComponent = referred.some((one) => one.component !== undefined && idsOf([one]).size === 0);
    const id = pinnedId ?? (hasNewComponent ? undefined : onlyOne([...idsOf(referred)]));
    const controllers = members.filter((node) => node.clusterId === id && !isJoining(node));
    const storedHosts = controllers.flatMap(({ host }) => host ?? []);
    const keptIds = idsOf(declared);
    const droppedIds = new Set(members.map(({ clusterId }) => clusterId).filter((one) => !keptIds.has(one)));
    return {
        id,
        controllers,
        referred,
        joiners: referred.filter(({ host = "", hasJoined }) => !hasJoined && !haveCommonAddress([host], storedHosts)),
        formerId: referred.length > 0 && !hasNewComponent ? onlyOne([...droppedIds]) : undefined,
    };
}

/** An unfinished join without a helper is a bootstrap. And a program may leave a retained cluster, and move on. */
function isMember(node: StoredNode): boolean {
    const { helperHost, lifecycle } = node.resource?.outputs ?? {};
    const isSettled = (!isJoining(node) || helperHost !== undefined) && !parseLifecycle(lifecycle).retainOnDelete;
    return node.kind === "controller" && node.clusterId !== undefined && isSettled;
}

function isJoining({ resource }: StoredNode): boolean {
    return resource?.outputs["status"] === "joining";
}

function isStoredAs({ owner, component }: Controller, node: StoredNode): boolean {
    const storedComponent = parseLifecycle(node.resource?.outputs["lifecycle"]).component;
    return owner === node.owner || (component !== undefined && component === storedComponent);
}

function onlyOne<T>(values: readonly T[]): T | undefined {
    return values.length === 1 ? values[0] : undefined;
}
