/**
 * Determines which cluster a host belongs to, and which Pulumi resource owns its node. An address proves neither: it
 * may have been reassigned to another machine, or two stacks may list it.
 *
 * Ownership is recorded as two values. The "owner" names the resource by its stack, parent types and name. The "token"
 * is a random ID that each `create` generates, so it distinguishes a node from its replacement. Both values are stored
 * in the Node's annotations and in the host's marker.
 */
import { adviceToPaste } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { addressesOf, haveCommonAddress, isSameMachine } from "../../model/addresses";
import type { HostFacts, HostMarker } from "../../model/host";
import type { NodeInputs, NodeKind } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { parseOwner, buildNodeUrn } from "../../model/program/owner";
import { compareMachineIds } from "../../model/membership/machine-id";

/**
 * Which cluster's CA a host has.
 * - `same-cluster`: the cluster on which the operation runs.
 * - `other-cluster`: a different cluster.
 * - `none`: the host has no CA.
 * - `unreadable`: the host's CA cannot be read.
 */
export type ClusterIdentity = "same-cluster" | "other-cluster" | "none" | "unreadable";

/** The values that identify the cluster on which the operation runs. */
export interface ClusterPins {
    /** `sha256:<hex>` of the CA's public key. */
    readonly caFingerprint: string;
    /** UID of the `kube-system` namespace. */
    readonly clusterId: string;
}

/**
 * Identifies a host's cluster by its CA: in `pki/` on a controller, in `kubelet.conf` on a worker. k0s 1.32 and earlier
 * also left `pki/ca.crt` on workers, which is used only if `kubelet.conf` has no CA.
 */
export function identifyHostCluster(
    host: HostFacts,
    { caFingerprint }: Pick<ClusterPins, "caFingerprint">,
): ClusterIdentity {
    const { pki, kubelet, unreadable } = host.ca;
    const hostFingerprint = isController(host) ? pki : (kubelet ?? pki);
    if (hostFingerprint !== undefined) return hostFingerprint === caFingerprint ? "same-cluster" : "other-cluster";
    return unreadable ? "unreadable" : "none";
}

/** True if the host has a controller's service, process or etcd data. The role in the inputs is not considered. */
export function isController({ units, status, data }: HostFacts): boolean {
    if (units.controller !== undefined || data.etcdMember || data.etcdDatabase) return true;
    return status.state === "responding" && status.role === "controller";
}

/**
 * Checks that the host is still the machine that this resource's Pulumi state describes (safety.md 4). A different
 * machine ID disproves that. Otherwise, the host needs a matching marker, or both the cluster's CA and the stored
 * machine ID.
 */
export function checkHostOwnership(
    host: HostFacts,
    state: KnownNode | undefined,
    cluster: ClusterPins,
): { readonly isOwned: boolean; readonly why: string } {
    if (isOtherMachine(host, state)) {
        return {
            isOwned: false,
            why: `its machine ID is ${host.machineId}, not ${state?.machineId} as recorded in state`,
        };
    }
    if (hasMatchingMarker(host, state, cluster))
        return { isOwned: true, why: "it has this resource's ownership marker" };
    const hasStoredId = compareMachineIds(host.machineId, state?.machineId) === "same";
    if (hasStoredId && identifyHostCluster(host, cluster) === "same-cluster") {
        return { isOwned: true, why: "it holds this cluster's CA and is the machine in state" };
    }
    return {
        isOwned: false,
        why: "it has neither this resource's ownership marker nor both this cluster's CA and the machine ID in state",
    };
}

/** True if the host and the state have different machine IDs, unless `recognizeMachine` has recognised the host. */
export function isOtherMachine(host: HostFacts, state: KnownNode | undefined): boolean {
    return (
        compareMachineIds(host.machineId, state?.machineId) === "other" &&
        compareMachineIds(host.formerMachineId, state?.machineId) !== "same"
    );
}

/** True if two probes have reached one host. Clones share a machine ID, so the addresses must match too. */
export function mayBeSameHost(first: ProbedHost, second: ProbedHost): boolean {
    return compareMachineIds(first.machineId, second.machineId) !== "other" && isSameMachine(first, second);
}

type ProbedHost = Pick<HostFacts, "machineId" | "address" | "addresses">;

function hasMatchingMarker(host: HostFacts, state: KnownNode | undefined, { clusterId }: ClusterPins): boolean {
    const marker = ownershipMarkerOf(host);
    if (marker === undefined || marker.clusterId !== clusterId) return false;
    return state?.token === undefined || marker.token === state.token;
}

/** Returns the host's ownership marker. Ignores a marker with another machine ID, as found on a cloned disk. */
export function ownershipMarkerOf({ marker, machineId }: HostFacts): HostMarker | undefined {
    return compareMachineIds(marker?.machineId, machineId) === "other" ? undefined : marker;
}

/** What is on record about another node. A host that has no node yet has none of these values. */
export type ExpectedNode = {
    readonly [Key in "machineId" | "clusterId" | "peerAddress" | "token" | "owner"]?: string | undefined;
};

/**
 * The host must match every given value, except that either `token` or `owner` suffices. A node's replacement has the
 * same owner, so a caller that writes the marker must pass only the token.
 */
export function isExpectedNode(
    host: HostFacts,
    { machineId, clusterId, peerAddress, token, owner }: ExpectedNode,
): boolean {
    const marker = ownershipMarkerOf(host);
    if (isOtherMachine(host, omitUndefined({ machineId }))) return false;
    if (clusterId !== undefined && marker?.clusterId !== clusterId) return false;
    if (peerAddress !== undefined && !haveCommonAddress(addressesOf(host), [peerAddress])) return false;
    if (token === undefined && owner === undefined) return true;
    return marker !== undefined && (marker.token === token || marker.owner === owner);
}

/** True if the host has both the machine ID and the marker of a stored node. A full copy of that machine has them too. */
export function isMachineOfNode(host: HostFacts, { machineId, clusterId, token }: KnownNode): boolean {
    return (
        compareMachineIds(host.machineId, machineId) === "same" &&
        token !== undefined &&
        isExpectedNode(host, { machineId, clusterId, token })
    );
}

/** Who owns a node, and what a resource that adds this node may do with it (safety.md 6). */
export interface Ownership {
    /** `unmarked`: no owner is on record. `other`: another resource owns the node. */
    readonly ownedBy: "this-resource" | "unmarked" | "other";
    /** How the recorded tokens compare with this resource's token. `unknown`: there is nothing to compare. */
    readonly token: "same" | "other" | "unknown";
    /** `adopt` claims a node that has no owner. `take-over` claims a node from another resource. */
    readonly decision: "proceed" | "adopt" | "take-over" | "refuse";
    /** One clause for the log or the error. */
    readonly why: string;
    /** Set if a refusal has a remedy other than the runbook's. */
    readonly advice?: string;
}

/** The ownership recorded in a host's marker or in a Node's annotations. */
export interface RecordedOwnership {
    readonly owner: string | undefined;
    readonly token: string | undefined;
    /** Only a host's marker has it. */
    readonly role?: NodeKind;
}

/** The resource that wants to manage the node. */
export interface OwnershipClaim {
    readonly owner: string;
    /** Absent in a `create`, which generates a new token. */
    readonly token?: string;
    readonly adopt: NodeInputs["adopt"];
}

/**
 * Decides whether a resource (`claim`) may manage an existing node, given the ownership in the host's marker and in the
 * Node's annotations. A matching token proves ownership even if the resource was renamed.
 */
export function determineOwnership(
    marker: RecordedOwnership | undefined,
    annotation: RecordedOwnership | undefined,
    claim: OwnershipClaim,
): Ownership {
    const records = [marker, annotation].filter(
        (record): record is RecordedOwnership => record?.owner !== undefined || record?.token !== undefined,
    );
    if (records.length === 0) return unmarkedOwnership(claim);
    const foreignRecord = records.find((record) => !matchesClaim(record, claim));
    if (foreignRecord !== undefined) return foreignOwnership(foreignRecord, claim);
    const token = compareTokens(records, claim);
    return {
        ownedBy: "this-resource",
        token,
        decision: "proceed",
        why: `it is owned by this resource, ${claim.owner}`,
    };
}

function matchesClaim({ owner, token }: RecordedOwnership, claim: OwnershipClaim): boolean {
    return owner === claim.owner || (claim.token !== undefined && token === claim.token);
}

function compareTokens(records: readonly RecordedOwnership[], claim: OwnershipClaim): Ownership["token"] {
    const tokens = records.flatMap(({ token }) => (token === undefined ? [] : [token]));
    if (claim.token === undefined || tokens.length === 0) return "unknown";
    return tokens.every((token) => token === claim.token) ? "same" : "other";
}

function unmarkedOwnership({ adopt }: OwnershipClaim): Ownership {
    const common = { ownedBy: "unmarked", token: "unknown" } as const;
    return adopt === "never"
        ? { ...common, decision: "refuse", why: 'it has no ownership marker, and adopt is "never"' }
        : { ...common, decision: "adopt", why: "it has no ownership marker" };
}

function foreignOwnership({ owner, role }: RecordedOwnership, claim: OwnershipClaim): Ownership {
    const { adopt } = claim;
    const common = { ownedBy: "other", token: "other" } as const;
    const why = `it belongs to ${owner ?? "an unknown owner"}`;
    if (adopt === "takeOver") return { ...common, decision: "take-over", why };
    const advice = owner === undefined ? undefined : ownerAdvice(owner, role, claim.owner);
    return { ...common, decision: "refuse", why: `${why}, and adopt is "${adopt}"`, ...omitUndefined({ advice }) };
}

/**
 * Tells the user how to transfer a node from the resource `owner` to the resource `claimant`. Within one stack, the
 * likely cause is a missing alias: Pulumi then treats a renamed or moved resource as a new resource.
 */
function ownerAdvice(owner: string, kind: NodeKind | undefined, claimant: string): string {
    const { stack, parents, name } = parseOwner(owner);
    const claimantParts = parseOwner(claimant);
    if (stack !== claimantParts.stack) {
        return adviceText([
            `To move the node to this stack, remove its resource from the program of ${stack} and from that ` +
                "stack's state (`pulumi state delete`).",
            'Then set `adopt: "takeOver"` here for one `pulumi up`.',
        ]);
    }
    const quotedName = JSON.stringify(name);
    const owned = `The node belongs to the resource ${quotedName} of this stack.`;
    const intro = "If you renamed or moved that resource, give the new one the option";
    const componentHint = adviceToPaste(
        "For a host of a component, options go in its entry:",
        "{ host, opts: { aliases } }",
    );
    if (parents !== "") {
        const option =
            kind === undefined
                ? adviceToPaste(
                      `${intro} below, where \`parent\` is its previous component (${parents}):`,
                      `aliases: [{ name: ${quotedName}, parent }]`,
                  )
                : adviceToPaste(`${intro}:`, `aliases: [${JSON.stringify(buildNodeUrn(owner, kind))}]`);
        return adviceText([owned, option, componentHint]);
    }
    const mayHaveLegacyMarker = name === claimantParts.name && claimantParts.parents !== "";
    return adviceText([
        owned,
        adviceToPaste(`${intro}:`, `aliases: [{ name: ${quotedName} }]`),
        adviceToPaste(
            "Or, after a move into a component:",
            `aliases: [{ name: ${quotedName}, parent: pulumi.rootStackResource }]`,
        ),
        componentHint,
        // The markers of release 0.1.0 do not include parent components.
        mayHaveLegacyMarker
            ? 'If release 0.1.0 created the resource where it is now, set `adopt: "takeOver"` for one `up`.'
            : undefined,
    ]);
}
