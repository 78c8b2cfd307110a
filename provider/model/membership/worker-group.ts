/**
 * Annotations of `kube-system` show every stack that workers join with an `MkeJoinToken`. This one ends in a token's
 * ID. Its value is the owner, to which a create appends its `TOKEN_INPUT`.
 */
export const JOIN_TOKEN_ANNOTATION_PREFIX = "pulumi-mke/join-token-";
/** Outlasts the token, because `destroy` deletes the token before the controllers. */
export const REVOKED_TOKEN_ANNOTATION = "pulumi-mke/revoked-join-token";
/** The last heartbeat of a Node whose whole group went silent during a run. A later heartbeat voids it. */
export const SILENCED_ANNOTATION = "pulumi-mke/silenced";

/** What is known about the workers that no stack manages. */
export interface WorkerGroup {
    /** Undefined if the cluster never had an `MkeJoinToken`, or if no check can depend on it. */
    readonly joinToken?: "active" | "revoked" | undefined;
    /** Of this stack's join tokens. Read only if the program returns to a former external address. */
    readonly joinAddresses?: readonly string[];
    /** The state shows that no resource of this stack can take the current external address away. */
    readonly isAddressManagedElsewhere?: boolean;
    /** By the API server's clock, in milliseconds since 1970. */
    readonly runStartedAt: number;
}

export function parseJoinTokenStatus(annotations: Readonly<Record<string, string>>): WorkerGroup["joinToken"] {
    if (Object.keys(annotations).some((key) => key.startsWith(JOIN_TOKEN_ANNOTATION_PREFIX))) return "active";
    return REVOKED_TOKEN_ANNOTATION in annotations ? "revoked" : undefined;
}

/** Of a join's own token: long enough for k0s's retries (4 min), and short enough that a leftover token expires soon. */
export const TOKEN_LIFETIME_SECONDS = 30 * 60;

/** A bootstrap token with which a worker can join. The times are in milliseconds since 1970. */
export interface WorkerToken {
    readonly createdAt: number;
    /** Infinity if it never expires. */
    readonly expiresAt: number;
}

/** Only its lifetime tells a join's own token from others. */
export function invitesWorkers({ createdAt, expiresAt }: WorkerToken, now: number): boolean {
    return expiresAt > now && Math.abs((expiresAt - createdAt) / 1000 - TOKEN_LIFETIME_SECONDS) > 60;
}
