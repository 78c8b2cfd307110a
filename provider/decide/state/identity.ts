import { defined } from "../../basics/defined";
import type { HostFacts, HostMarker } from "../../model/host";
import type { NodeInputs, NodeKind } from "../../model/inputs";
import type { KnownNode } from "../../model/outputs";
import { partsOf, urnOf } from "../../model/owner";

export type ClusterIdentity = "this" | "another" | "none" | "unreadable";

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
export function whichCluster(host: HostFacts, { caFingerprint }: Pick<ClusterPins, "caFingerprint">): ClusterIdentity {
    const { pki, kubelet, unreadable } = host.ca;
    const found = isController(host) ? pki : (kubelet ?? pki);
    if (found !== undefined) return found === caFingerprint ? "this" : "another";
    return unreadable ? "unreadable" : "none";
}

/** Decided by the installed service, the running k0s and etcd's data, never by the declared role. */
export function isController({ units, status, data }: HostFacts): boolean {
    if (units.controller !== undefined || data.etcdMember || data.etcdDatabase) return true;
    return status.state === "answers" && status.role === "controller";
}

/**
 * Decides whether this resource owns the host. That is proven by the marker (the ownership file that pulumi-mke writes
 * to the host), or by the cluster's CA together with the machine ID in state (safety.md 4).
 */
export function isOurs(
    host: HostFacts,
    state: KnownNode | undefined,
    cluster: ClusterPins,
): { readonly ours: boolean; readonly why: string } {
    if (isOtherMachine(host, state)) {
        return {
            ours: false,
            why: `its machine ID is ${host.machineId}, not ${state?.machineId} as recorded in state`,
        };
    }
    if (isOurMarker(host, state, cluster)) return { ours: true, why: "it has this resource's ownership marker" };
    const sameMachine = host.machineId !== "" && host.machineId === state?.machineId;
    if (sameMachine && whichCluster(host, cluster) === "this") {
        return { ours: true, why: "it holds this cluster's CA and is the machine in state" };
    }
    return {
        ours: false,
        why: "it has neither this resource's ownership marker nor both this cluster's CA and the machine ID in state",
    };
}

/** True if the state has a machine ID and the host's differs. */
export function isOtherMachine(host: HostFacts, state: KnownNode | undefined): boolean {
    const known = state?.machineId;
    return known !== undefined && known !== "" && host.machineId !== known;
}

function isOurMarker(host: HostFacts, state: KnownNode | undefined, { clusterId }: ClusterPins): boolean {
    const marker = markerOf(host);
    if (marker === undefined || marker.clusterId !== clusterId) return false;
    return state?.token === undefined || marker.token === state.token;
}

/** Returns the host's ownership marker. Ignores a marker with another machine ID, as found on a cloned disk. */
export function markerOf({ marker, machineId }: HostFacts): HostMarker | undefined {
    return marker?.machineId === machineId ? marker : undefined;
}

/** Who owns a node, and what an add may do with it (safety.md 6). */
export interface Ownership {
    readonly whose: "mine" | "unmarked" | "other";
    /**
     * Whether the markers have this resource's token, the random ID from its create. `unknown`: there is nothing to
     * compare.
     */
    readonly token: "same" | "other" | "unknown";
    readonly decision: "proceed" | "adopt" | "take-over" | "refuse";
    /** One clause for the log or the error. */
    readonly why: string;
    /** Set if a refusal has a remedy other than the runbook's. */
    readonly advice?: string;
}

/** The ownership recorded in a host's marker or in a Node's annotations. */
export interface Mark {
    readonly owner: string | undefined;
    readonly token: string | undefined;
    /** Only a host's marker has it. */
    readonly role?: NodeKind;
}

/** The resource that wants to manage the node. */
export interface Claim {
    readonly owner: string;
    /** Absent in a `create`, which generates a new token. */
    readonly token?: string;
    readonly adopt: NodeInputs["adopt"];
}

/**
 * Compares the host's marker and the Node's annotations with the claim. A matching token proves ownership even if the
 * owner was renamed.
 */
export function ownership(marker: Mark | undefined, annotation: Mark | undefined, claim: Claim): Ownership {
    const marks = [marker, annotation].filter(
        (mark): mark is Mark => mark?.owner !== undefined || mark?.token !== undefined,
    );
    if (marks.length === 0) return unmarked(claim);
    const foreign = marks.find((mark) => !matchesClaim(mark, claim));
    if (foreign !== undefined) return foreignOwnership(foreign, claim);
    const token = compareTokens(marks, claim);
    return { whose: "mine", token, decision: "proceed", why: `it is owned by this resource, ${claim.owner}` };
}

function matchesClaim({ owner, token }: Mark, claim: Claim): boolean {
    return owner === claim.owner || (claim.token !== undefined && token === claim.token);
}

function compareTokens(marks: readonly Mark[], claim: Claim): Ownership["token"] {
    const tokens = marks.flatMap(({ token }) => (token === undefined ? [] : [token]));
    if (claim.token === undefined || tokens.length === 0) return "unknown";
    return tokens.every((token) => token === claim.token) ? "same" : "other";
}

function unmarked({ adopt }: Claim): Ownership {
    const common = { whose: "unmarked", token: "unknown" } as const;
    return adopt === "never"
        ? { ...common, decision: "refuse", why: 'it has no ownership marker, and adopt is "never"' }
        : { ...common, decision: "adopt", why: "it has no ownership marker" };
}

function foreignOwnership({ owner, role }: Mark, claim: Claim): Ownership {
    const { adopt } = claim;
    const common = { whose: "other", token: "other" } as const;
    const why = `it belongs to ${owner ?? "an unknown owner"}`;
    return adopt === "takeOver"
        ? { ...common, decision: "take-over", why }
        : {
              ...common,
              decision: "refuse",
              why: `${why}, and adopt is "${adopt}"`,
              ...defined({ advice: owner === undefined ? undefined : ownerAdvice(owner, role, claim.owner) }),
          };
}

/** Without an alias, Pulumi treats a resource that was renamed or moved into a component as a new one. */
function ownerAdvice(owner: string, kind: NodeKind | undefined, claiming: string): string {
    const { stack, parents, name } = partsOf(owner);
    const mine = partsOf(claiming);
    if (stack !== mine.stack) {
        return (
            `To move the node to this stack, remove its resource from the program of ${stack} and from that stack's state ` +
            '(`pulumi state delete`), then set `adopt: "takeOver"` here for one `pulumi up`.'
        );
    }
    const quoted = JSON.stringify(name);
    const intro = `The node belongs to the resource ${quoted} of this stack. If you renamed or moved that resource, give the new one the option`;
    const inComponent = "For a host of a component, options go in its entry: `{ host, opts: { aliases } }`.";
    if (parents !== "") {
        const option =
            kind === undefined
                ? `\`aliases: [{ name: ${quoted}, parent }]\`, where \`parent\` is its previous component (${parents})`
                : `\`aliases: [${JSON.stringify(urnOf(owner, kind))}]\``;
        return `${intro} ${option}. ${inComponent}`;
    }
    const mayHaveLegacyMarker = name === mine.name && mine.parents !== "";
    return (
        `${intro} \`aliases: [{ name: ${quoted} }]\`, or after a move into a component ` +
        `\`aliases: [{ name: ${quoted}, parent: pulumi.rootStackResource }]\`. ${inComponent}` +
        // The markers of release 0.1.0 do not include parent components.
        (mayHaveLegacyMarker
            ? ' If release 0.1.0 created the resource where it is now, set adopt: "takeOver" for one `up`.'
            : "")
    );
}
