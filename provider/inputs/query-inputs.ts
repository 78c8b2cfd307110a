import { formatProblems } from "../basics/message";
import { InputError } from "../basics/errors";
import { DNS_NAME } from "../model/addresses";
import { type RawObject, objectOrEmpty, isObject } from "../model/raw-object";
import type { ClusterInputs } from "../model/inputs";
import { checkAgainstShape } from "./check";
import { expandControllers } from "./controllers";
import { NODE_FIELDS } from "./schema";
import { bool, type Fields, list, number, object, quote, type Shape, text } from "./shape";

/** The validated arguments that `getCluster` and `getKubeconfig` share. */
export interface QueryInputs {
    /** Every controller has its `connection` filled in. */
    readonly cluster: ClusterInputs;
    /** Timeout of the whole call in seconds. */
    readonly timeout: number;
}

export interface KubeconfigInputs extends QueryInputs {
    /** URL of the API server. */
    readonly server?: string;
    readonly tlsServerName?: string;
    /** Pass over the listed controllers whose API server stays down. */
    readonly failover: boolean;
    /** Default: the k0s admin. */
    readonly user?: string;
    readonly groups: readonly string[];
    /** Lifetime of the user's certificate in hours. */
    readonly expiresAfter: number;
}

export interface ClusterQueryInputs extends QueryInputs {
    /** Return undefined instead of failing if the cluster cannot be queried. */
    readonly optional: boolean;
}

const ADMIN_GROUP = "system:masters";
/** Stays above the minimum lifetime that Kubernetes issues certificates for, which is ten minutes. */
const LIFETIME_LIMITS = { min: 1, expected: "1 hour or more" };
const HOURS_PER_YEAR = 8760;

const { connection, cluster } = NODE_FIELDS.worker;

export const commonFields: Fields = {
    ...(connection && { connection }),
    ...(cluster && { cluster }),
    timeout: { shape: number({ min: 1, expected: "1 second or more" }), fallback: 60 },
};

const SHAPES = {
    getCluster: object({ ...commonFields, optional: { shape: bool, fallback: false } }),
    getKubeconfig: object({
        ...commonFields,
        server: { shape: text(validateServerUrl) },
        tlsServerName: { shape: text(validateServerName) },
        failover: { shape: bool, fallback: false },
        user: { shape: text(validateSubjectName) },
        groups: { shape: list(text(validateGroup)), fallback: [] },
        expiresAfter: { shape: number(LIFETIME_LIMITS), fallback: HOURS_PER_YEAR },
    }),
} as const satisfies Readonly<Record<string, Shape>>;

export function parseClusterQueryInputs(args: RawObject): ClusterQueryInputs {
    return requireValidArgs("getCluster", args) as unknown as ClusterQueryInputs;
}

export function parseKubeconfigInputs(args: RawObject): KubeconfigInputs {
    return requireValidArgs("getKubeconfig", args) as unknown as KubeconfigInputs;
}

/** Returns the arguments with defaults applied, or throws an InputError that names every invalid property. */
function requireValidArgs(name: keyof typeof SHAPES, args: RawObject): RawObject {
    const { inputs, failures } = checkAgainstShape(SHAPES[name], withDefaultConnection(args));
    const { user, groups } = inputs;
    const reasons = failures.map(({ property, reason }) => `${property} ${reason}`);
    if (user === undefined && Array.isArray(groups) && groups.length > 0) reasons.push("groups needs a user");
    if (reasons.length === 0) return expandControllers(inputs);
    throw new InputError({
        stage: name,
        what: formatProblems(reasons),
        advice: "Correct the arguments. Nothing was contacted.",
    });
}

/**
 * Uses the `connection` argument as the default of `cluster.connection`. Its `host` and `hostKey` are dropped, because
 * they describe a single machine.
 */
function withDefaultConnection(args: RawObject): RawObject {
    const { hostKey: _, host: __, ...connection } = objectOrEmpty(args["connection"]);
    const { cluster } = args;
    if (!isObject(cluster)) return args;
    return { ...args, connection, cluster: { ...cluster, connection: cluster["connection"] ?? connection } };
}

function validateServerUrl(value: string): string | undefined {
    const isUrl = URL.parse(value)?.protocol === "https:";
    return isUrl ? undefined : `must be a URL such as https://api.example.com:6443, got ${quote(value)}`;
}

function validateServerName(value: string): string | undefined {
    return DNS_NAME.test(value) ? undefined : `must be a DNS name such as kubernetes, got ${quote(value)}`;
}

function validateSubjectName(value: string): string | undefined {
    return /^[^\p{Cc}]{1,64}$/u.test(value)
        ? undefined
        : "must have 1 to 64 characters, none of them a control character";
}

function validateGroup(value: string): string | undefined {
    return value === ADMIN_GROUP
        ? `must not contain ${ADMIN_GROUP}, for which Kubernetes issues no certificates: omit user to get the admin kubeconfig`
        : validateSubjectName(value);
}
