import { adviceOnDates } from "../basics/certificate-dates";
import { documentPath } from "../basics/documents";
import { ConnectionError, MkeError, reasonOf, RefusedError, TimeoutError } from "../basics/errors";
import type { HostFacts } from "../model/host";
import { RESTORE_ADVICE, START_LONE_CONTROLLER } from "../model/start-advice";
import { FINDING_HELPER } from "./agreement";
import { hostOf } from "./cluster-view";
import { NeverJoined, NoCluster, NoLeader, NotInstalled, OtherCa, Silent } from "./controller";
import { LostHostError } from "./lost-hosts";
import { type Condition, conditionOf, type ControllerState, describeOutage } from "./outage";
import { AwayError } from "./shared-controller";
import { UnsupportedStorageError } from "./storage";

const NONE_USABLE = "none of the controllers can be used";
const PIN_NEW_CA =
    "If you have replaced the cluster's CA, set `cluster.caFingerprint` to the new fingerprint and run `pulumi up`, before you remove " +
    `any node: ${documentPath("guides/certificates.md")}#replacing-the-ca`;

/**
 * The node itself is the only controller that is left, answers by SSH, and its cluster cannot be asked. `advice` is for where
 * its k0s cannot be started either.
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

/** The node itself is the only controller that is named, and serves another cluster than that of the node. */
export class OtherClusterError extends RefusedError {
    constructor(host: string, cause: Error) {
        const what = `no other controller is listed, and this one cannot be used: ${reasonOf(cause)}`;
        const advice = cause instanceof OtherCa ? PIN_NEW_CA : undefined;
        super({ stage: FINDING_HELPER, host, what, advice, topic: "foreign-cluster", cause });
    }
}

/** No listed host is a controller, and no pin names a cluster. */
export class NoClusterError extends RefusedError {}

/** No listed host is a controller, but the program or the state names a cluster. */
export class ClusterNotFoundError extends RefusedError {}

/** A controller that cannot help, and why. */
export interface Skipped extends ControllerState {
    readonly reason: string;
    /** It may be there later without anybody changing the program. */
    readonly retryable: boolean;
    readonly hasNoCluster: boolean;
    /** No controller is installed on it. */
    readonly isBlank?: boolean;
    /** It was to join, and has no data of any cluster. */
    readonly neverJoined?: boolean;
    /** Nobody answers there by SSH. */
    readonly isAway?: boolean;
    /** The machine answers, and its k0s, which has data, does not, or runs no etcd. */
    readonly isSilent?: boolean;
    /** It answered by SSH, and then not in time. */
    readonly isSlow?: boolean;
    /** It has the pinned cluster ID, and another CA. */
    readonly hasOtherCa?: boolean;
    /** It has a cluster, of a kind that no other controller changes. */
    readonly unsupported?: UnsupportedStorageError;
}

/** `facts`: undefined if the host could not be probed. */
export function skippedFor(host: string, error: unknown, facts?: HostFacts): Skipped {
    const isSilent = error instanceof Silent || (error instanceof ConnectionError && error.refused);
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

/** For whom a controller was looked for. */
interface Asking {
    readonly target: string | undefined;
    /** The target may be all that is left of its cluster. */
    readonly mayBeLast: boolean;
    /** It was part of a cluster before, or the program says of which one it is. */
    readonly isKnown: boolean;
    /** The state of the target, if it is a controller and was tried. */
    readonly own?: Skipped | undefined;
}

/** What a person is told where none of the controllers can help. */
export function noHelper({ target, mayBeLast, isKnown, own }: Asking, candidates: readonly Skipped[]): MkeError {
    const others = candidates.filter(({ host }) => host !== target);
    const hasOthers = others.some(({ hasNoCluster }) => !hasNoCluster);
    const skipped = own !== undefined && (hasOthers || own.condition === "lost") ? [own, ...others] : candidates;
    const [unsupported] = skipped.flatMap((one) => one.unsupported ?? []);
    if (unsupported !== undefined) return unsupported;
    const isNobody = skipped.length > 0 && skipped.every(({ hasNoCluster }) => hasNoCluster);
    const isNew = isNobody && !isKnown;
    const output = skipped.map(({ host, reason }) => `${host}: ${reason}`).join("\n");
    const states = skipped.filter(({ hasNoCluster, isBlank }) => isBlank === true || !hasNoCluster);
    const outage = isNobody || adviceOnDates(output) !== undefined ? undefined : describeOutage(states);
    const details = {
        stage: FINDING_HELPER,
        host: isNew ? target : undefined,
        what: whyNobody(skipped.length, isNew),
        output,
        advice: isNew
            ? firstControllerAdvice()
            : isNobody
              ? REPLACED
              : (adviceOnDates(output) ??
                otherControllerAdvice(target, mayBeLast && skipped.some(({ isAway }) => isAway), isKnown)),
        ...(skipped.some(({ hasOtherCa }) => hasOtherCa) && { advice: PIN_NEW_CA }),
        ...(outage && { ...outage, what: `${outage.what}; ${NONE_USABLE}` }),
    };
    if (isNew) return new NoClusterError(details);
    if (skipped.some(({ retryable }) => retryable)) return new ConnectionError(details);
    return isNobody ? new ClusterNotFoundError(details) : new RefusedError(details);
}

function whyNobody(named: number, isNew: boolean): string {
    if (named === 0) return "no controller is listed";
    return isNew ? `${NONE_USABLE}: there is no cluster behind cluster.controllers` : NONE_USABLE;
}

/** All that the state names were controllers once. A resource that the program no longer has is removed with what the state says. */
const REPLACED =
    "The cluster's controllers have changed: list the current ones in `cluster.controllers` and run `pulumi up` again. If this resource " +
    "was deleted from the program, restore it with the new list, run `pulumi up`, and then remove it.";

/** What all beginners meet who describe a cluster of blank machines. */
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
