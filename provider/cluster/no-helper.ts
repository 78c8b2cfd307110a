/**
 * The errors for an operation that finds no helper: an existing controller through which to reach the cluster. The
 * target is the host that the operation changes.
 */
import { adviceOnDates } from "../basics/certificate-dates";
import { documentPath } from "../basics/documents";
import { ConnectionError, MkeError, reasonOf, RefusedError, TimeoutError } from "../basics/errors";
import type { HostFacts } from "../model/host";
import { RESTORE_ADVICE, START_LONE_CONTROLLER } from "../model/start-advice";
import { FINDING_HELPER } from "./agreement";
import { hostOf } from "./cluster-view";
import { NeverJoined, NoCluster, NoLeader, NotInstalled, OtherCa, K0sUnresponsive } from "./controller";
import { LostHostError } from "./lost-hosts";
import { type Condition, conditionOf, type ControllerState, describeOutage } from "./outage";
import { AwayError } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";

const NONE_USABLE = "none of the controllers can be used";
const PIN_NEW_CA =
    "If you have replaced the cluster's CA, set `cluster.caFingerprint` to the new fingerprint and run `pulumi up`, before you remove " +
    `any node: ${documentPath("guides/certificates.md")}#replacing-the-ca`;

/**
 * The target is the only remaining controller and is reachable by SSH, but its cluster cannot be queried. The error's
 * advice also says what to do if k0s cannot be started there.
 */
export class LoneControllerError extends RefusedError {
    constructor(host: string, cause: unknown) {
        super({
            stage: FINDING_HELPER,
            host,
            what: `it is the only controller, and it cannot be queried: ${reasonOf(cause)}`,
            advice: adviceOnDates(reasonOf(cause)) ?? START_LONE_CONTROLLER,
            topic: "lone-controller",
            cause,
        });
    }
}

/** The target is the only listed controller, and serves a different cluster than the node belongs to. */
export class OtherClusterError extends RefusedError {
    constructor(host: string, cause: Error) {
        const what = `no other controller is listed, and this one cannot be used: ${reasonOf(cause)}`;
        const advice = cause instanceof OtherCa ? PIN_NEW_CA : undefined;
        super({ stage: FINDING_HELPER, host, what, advice, topic: "foreign-cluster", cause });
    }
}

/** No listed host is a controller, and neither the program nor the state names a cluster. */
export class NoClusterError extends RefusedError {}

/** No listed host is a controller, but the program or the state names a cluster. */
export class ClusterNotFoundError extends RefusedError {}

/** A candidate that cannot be the helper, with the reason. */
export interface Skipped extends ControllerState {
    readonly reason: string;
    /** The candidate may become usable without a change to the program. */
    readonly retryable: boolean;
    /** The host belongs to no cluster, or is the target itself. */
    readonly hasNoCluster: boolean;
    /** No controller is installed on it. */
    readonly isBlank?: boolean;
    /** Its join stopped before it had any cluster data. */
    readonly neverJoined?: boolean;
    /** SSH is unreachable. */
    readonly isAway?: boolean;
    /** SSH works and the host has cluster data, but k0s does not respond or runs no etcd. */
    readonly isSilent?: boolean;
    /** The SSH login succeeded, but the inspection timed out. */
    readonly isSlow?: boolean;
    /** The candidate has the expected cluster ID, but another CA. */
    readonly hasOtherCa?: boolean;
    /** Its cluster's storage is unsupported, so trying another controller would not help. */
    readonly unsupported?: UnsupportedStorageError;
}

/** `facts`: undefined if the host could not be probed. */
export function skippedFor(host: string, error: unknown, facts?: HostFacts): Skipped {
    const isSilent = error instanceof K0sUnresponsive || (error instanceof ConnectionError && error.refused);
    const isDown = isSilent || [NoLeader, NeverJoined, NotInstalled].some((kind) => error instanceof kind);
    return {
        host,
        condition: facts === undefined ? conditionAfter(error) : isDown ? conditionOf(facts) : undefined,
        addresses: facts?.addresses,
        ...(error instanceof NoLeader && { votersWithoutLeader: error.peerUrls.map(hostOf) }),
        reason: reasonOf(error),
        retryable: error instanceof MkeError && error.retryable,
        hasNoCluster: error instanceof NoCluster,
        isBlank: error instanceof NotInstalled,
        neverJoined: error instanceof NeverJoined,
        isAway: error instanceof AwayError,
        isSilent,
        isSlow: error instanceof TimeoutError,
        hasOtherCa: error instanceof OtherCa,
        ...(error instanceof UnsupportedStorageError && { unsupported: error }),
    };
}

function conditionAfter(error: unknown): Condition | undefined {
    if (error instanceof LostHostError) return "lost";
    return error instanceof ConnectionError && error.retryable ? "unreachable" : undefined;
}

/** The operation that needed a helper. */
interface SearchContext {
    readonly target: string | undefined;
    /** The target may be the last controller of its cluster. */
    readonly mayBeLast: boolean;
    /** The state or the program identifies the node's cluster. */
    readonly isKnown: boolean;
    /** The state of the target, if it is a controller and was tried. */
    readonly own?: Skipped | undefined;
}

/** Builds the error for a search that found no usable controller. */
export function noHelperError(
    { target, mayBeLast, isKnown, own }: SearchContext,
    candidates: readonly Skipped[],
): MkeError {
    const others = candidates.filter(({ host }) => host !== target);
    const hasOthers = others.some(({ hasNoCluster }) => !hasNoCluster);
    const skipped = own !== undefined && (hasOthers || own.condition === "lost") ? [own, ...others] : candidates;
    const [unsupported] = skipped.flatMap((one) => one.unsupported ?? []);
    if (unsupported !== undefined) return unsupported;
    const hasNoController = skipped.length > 0 && skipped.every(({ hasNoCluster }) => hasNoCluster);
    const isNewCluster = hasNoController && !isKnown;
    const output = skipped.map(({ host, reason }) => `${host}: ${reason}`).join("\n");
    const states = skipped.filter(({ hasNoCluster, isBlank }) => isBlank === true || !hasNoCluster);
    const outage = hasNoController || adviceOnDates(output) !== undefined ? undefined : describeOutage(states);
    const details = {
        stage: FINDING_HELPER,
        host: isNewCluster ? target : undefined,
        what: describeFailure(skipped.length, isNewCluster),
        output,
        advice: isNewCluster
            ? firstControllerAdvice()
            : hasNoController
              ? CONTROLLERS_CHANGED_ADVICE
              : (adviceOnDates(output) ??
                otherControllerAdvice(target, mayBeLast && skipped.some(({ isAway }) => isAway), isKnown)),
        ...(skipped.some(({ hasOtherCa }) => hasOtherCa) && { advice: PIN_NEW_CA }),
        ...(outage && { ...outage, what: `${outage.what}; ${NONE_USABLE}` }),
    };
    if (isNewCluster) return new NoClusterError(details);
    if (skipped.some(({ retryable }) => retryable)) return new ConnectionError(details);
    return hasNoController ? new ClusterNotFoundError(details) : new RefusedError(details);
}

function describeFailure(listedCount: number, isNewCluster: boolean): string {
    if (listedCount === 0) return "no controller is listed";
    return isNewCluster ? `${NONE_USABLE}: there is no cluster behind cluster.controllers` : NONE_USABLE;
}

/**
 * Advice for when the listed hosts are no longer controllers. Pulumi deletes a resource with its stored inputs, so a
 * resource that was removed from the program still uses its old `cluster.controllers`.
 */
const CONTROLLERS_CHANGED_ADVICE =
    "The cluster's controllers have changed: list the current ones in `cluster.controllers` and run `pulumi up` again. If this resource " +
    "was deleted from the program, restore it with the new list, run `pulumi up`, and then remove it.";

/** For the common first mistake of declaring a cluster that consists only of machines without k0s. */
function firstControllerAdvice(): string {
    return (
        "If there is a cluster, name a running controller of it. To replace every host of an MkeControlPlane, list the old and the new " +
        "controllers in `cluster.controllers` for one run. The rest applies only to a new cluster. " +
        "The first controller must exist: create it with k0sctl or mkectl, list it in `cluster.controllers` and run `pulumi up` again, " +
        `which adopts it if it is also declared as a resource (${documentPath("guides/first-controller.md")}). ` +
        "For plain k0s, `MkeControlPlane` with `bootstrap: true` creates it; MKE clusters are installed by mkectl."
    );
}

function otherControllerAdvice(target: string | undefined, mayBeGone: boolean, isKnown: boolean): string {
    return (
        "Name a running controller of this cluster in `cluster.controllers`" +
        `${target === undefined ? "" : `, other than ${target}`}, and check its address and credentials. ` +
        (mayBeGone ? "Remove permanently lost controllers from the list. " : "") +
        `After a change of keys: ${documentPath("guides/rotating-keys.md")}.` +
        (isKnown ? ` ${RESTORE_ADVICE}` : "")
    );
}
