/** The nodes in a stack's state. */
import { APART_INPUT, DEPARTING_INPUT, DEPARTING_TOKENS_INPUT, TOKEN_INPUT } from "../../model/program/hidden-inputs";
import type { NodeKind } from "../../model/inputs";
import { MANIFEST_INPUT } from "../../model/program/manifest";
import { asArray, asNonEmptyString, asString, type RawObject } from "../../model/raw-object";
import type { StackState, StoredResource } from "../../model/program/stack-state";

const NODE_TYPE = /mke:(Controller|Worker)Node::/;

/** A node resource, or its pending create. A value that is secret or not stored is undefined. */
export interface StoredNode {
    readonly kind: NodeKind;
    readonly owner: string;
    readonly host?: string | undefined;
    readonly clusterId?: string | undefined;
    readonly nodeName?: string | undefined;
    readonly memberId?: string | undefined;
    readonly machineId?: string | undefined;
    readonly token?: string | undefined;
    /** The manifest of the last run that declared it. */
    readonly manifest?: string | undefined;
    /** The owners of the nodes that this run had dropped. */
    readonly departing?: readonly string[];
    /** Their tokens. Empty if that run could not read the state, or was of release 0.15.0 or older. */
    readonly departingTokens?: readonly string[];
    /** The owners of the nodes whose `departing` wrongly lists nodes of `manifest`. */
    readonly apartFrom?: readonly string[];
    /** Undefined if the node is known only from a manifest. */
    readonly resource?: StoredResource;
}

export interface StoredNodes {
    readonly nodes: readonly StoredNode[];
    readonly pendingCreates: readonly StoredNode[];
}

export function listStoredNodes({ resources, pendingCreates }: StackState): StoredNodes {
    return {
        nodes: resources.flatMap((resource) => toStoredNode(resource, resource.outputs) ?? []),
        pendingCreates: pendingCreates.flatMap((resource) => {
            const { owner, host, [TOKEN_INPUT]: token } = resource.inputs;
            return toStoredNode(resource, { owner, host, token }) ?? [];
        }),
    };
}

function toStoredNode(resource: StoredResource, values: RawObject): StoredNode | undefined {
    const [, type] = NODE_TYPE.exec(resource.urn) ?? [];
    const owner = asNonEmptyString(values["owner"]);
    if (type === undefined || owner === undefined) return undefined;
    return {
        kind: type === "Worker" ? "worker" : "controller",
        owner,
        host: asString(values["host"]),
        clusterId: asNonEmptyString(values["clusterId"]),
        nodeName: asString(values["nodeName"]),
        memberId: asString(values["memberId"]),
        machineId: asNonEmptyString(values["machineId"]),
        token: asString(values["token"]),
        manifest: asString(resource.inputs[MANIFEST_INPUT]),
        departing: asArray(resource.inputs[DEPARTING_INPUT]).map(String),
        departingTokens: asArray(resource.inputs[DEPARTING_TOKENS_INPUT]).map(String),
        apartFrom: asArray(resource.inputs[APART_INPUT]).map(String),
        resource,
    };
}
