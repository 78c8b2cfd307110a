/**
 * Builds the error for an operation that cannot reach its cluster.
 *
 * To add or remove w1 (the "target"), the provider accesses etcd and the Kubernetes API through a running controller
 * (the "helper"). It tries the known controllers (the "candidates"), such as those in `cluster.controllers`. If all
 * fail, the advice depends on why: the cluster may not exist yet, the list may be outdated, or the cluster may be down.
 */
import { certificateValidityAdvice } from "../basics/certificate-dates";
import { documentPath } from "../basics/docs-path";
import {
    adviceText,
    comesFrom,
    ConnectionError,
    findHardenedHostError,
    findRepairableError,
    isFailure,
    MAY_PASS,
    type MkeError,
    reasonOf,
    RefusedError,
    UNREACHABLE,
    withoutLocation,
} from "../basics/errors";
import { currentRetryContext } from "../basics/retry-scope";
import type { HostFacts } from "../model/host";
import type { ControllerAddress } from "../model/inputs";
import { FAILED_UPGRADE_ADVICE, RESTORE_ADVICE, START_SOLE_CONTROLLER_ADVICE } from "../model/membership/start-advice";
import { HELPER_SEARCH } from "./same-cluster";
import { hostOf } from "./cluster-view";
import { InvalidYaml, isUnusable, NoLeader, showsNoCluster } from "./unusable-helper";
import { confirmNewMachinesAdvice } from "../model/waivers";
import { type ControllerCondition, conditionOf, type ControllerState, describeOutage } from "./outage";

const NONE_USABLE = "none of the controllers can be used";
const PIN_NEW_CA_ADVICE =
    "If you have replaced the cluster's CA, set `cluster.caFingerprint` to the new fingerprint and run `pulumi up`, before you remove " +
    `any node: ${documentPath("upgrades.md")}#replacing-the-ca`;

/**
 * The target is the only remaining controller and is reachable by SSH, but its cluster cannot be queried. The error's
 * advice also says what to do if k0s cannot be started there.
 */
export function loneControllerError(host: string, cause: unknown, facts?: HostFacts): RefusedError {
    return new RefusedError(
        {
            ...HELPER_SEARCH,
            host,
            what: `it is the only controller, and it cannot be queried: ${withoutLocation(reasonOf(cause), host, HELPER_SEARCH.stage)}`,
            advice:
                certificateValidityAdvice(reasonOf(cause)) ??
                repairAdviceOf(cause) ??
                (isUpgrading(facts)
                    ? [FAILED_UPGRADE_ADVICE, START_SOLE_CONTROLLER_ADVICE]
                    : START_SOLE_CONTROLLER_ADVICE),
            concern: "lone-controller",
            isTransient:
                isServerError(cause) ||
                (awaitsStart() && toSkippedCandidate(host, cause, facts).condition === "running"),
            cause,
        },
        "lone-controller",
    );
}

/** The target is the only listed controller, and serves a different cluster than the node belongs to. */
export function otherClusterError(host: string, cause: Error): RefusedError {
    const what = `no other controller is listed, and this one cannot be used: ${reasonOf(cause)}`;
    const advice = isUnusable(cause, "other-ca") ? PIN_NEW_CA_ADVICE : undefined;
    return new RefusedError(
        { ...HELPER_SEARCH, host, what, advice, concern: "unfit-host", topic: "foreign-cluster", cause },
        "other-cluster",
    );
}

/** A candidate that cannot be the helper, with the reason. */
export interface SkippedCandidate extends ControllerState {
    readonly reason: string;
    /** The candidate may become usable without a change to the program. */
    readonly retryable: boolean;
    /**
     * The host belongs to no cluster, or was skipped because it is the target. Either way, this candidate is no
     * evidence that a cluster exists.
     */
    readonly hasNoCluster: boolean;
    /** The host has no k0s controller service. Implies `hasNoCluster`. */
    readonly isBlank?: boolean;
    /** The host began to join, but stopped before its etcd had any data. Does not imply `hasNoCluster`. */
    readonly neverJoined?: boolean;
    /** The host is unreachable, or denies access. */
    readonly hasNoSession?: boolean;
    /** Its SSH server has rejected every credential. */
    readonly isLoginRejected?: boolean;
    /** It has got no login, because its SSH host key is not the expected one. */
    readonly hasOtherHostKey?: boolean;
    /** SSH works and the host has cluster data, but k0s does not respond or runs no etcd. */
    readonly isK0sUnresponsive?: boolean;
    /** The SSH login succeeded, but the inspection timed out. */
    readonly hasTimedOut?: boolean;
    /** Its API server or etcd runs, but has returned a transient error or has no leader. */
    readonly hasServerError?: boolean;
    /** The candidate has the expected cluster ID, but another CA. */
    readonly hasOtherCa?: boolean;
    /** Its cluster's storage is unsupported, so trying another controller would not help. */
    readonly storageError?: MkeError;
    readonly repairAdvice?: string | undefined;
    readonly hardenedHostError?: MkeError | undefined;
}

/** Classifies the error with which a candidate failed. `facts` is undefined if the host could not be probed. */
export function toSkippedCandidate(host: string, error: unknown, facts?: HostFacts): SkippedCandidate {
    const isK0sUnresponsive = isUnusable(error, "k0s-unresponsive") || isFailure(error, "port-closed");
    const isDown = isK0sUnresponsive || error instanceof NoLeader || isUnusable(error, "never-joined", "not-installed");
    // How the controller is down, such as "stopped". Undefined for other failures, such as a rejected login.
    let condition: ControllerCondition | undefined;
    if (facts === undefined) condition = conditionFromError(error);
    else if (isDown) condition = conditionOf(facts);
    return {
        host,
        condition,
        addresses: facts?.addresses,
        ...(isUpgrading(facts) && { isUpgrading: true }),
        ...(error instanceof NoLeader && { votersWithoutLeader: error.peerUrls.map(hostOf) }),
        reason: withoutLocation(reasonOf(error), host),
        retryable: isFailure(error, MAY_PASS),
        hasNoCluster: showsNoCluster(error),
        isBlank: isUnusable(error, "not-installed"),
        neverJoined: isUnusable(error, "never-joined"),
        hasNoSession: hasNoSession(error),
        isLoginRejected: isFailure(error) && error.details.isLoginRejected === true,
        hasOtherHostKey: isFailure(error, "host-key"),
        isK0sUnresponsive,
        hasTimedOut: isFailure(error, "timeout"),
        hasServerError: error instanceof NoLeader || isServerError(error),
        hasOtherCa: isUnusable(error, "other-ca"),
        ...(comesFrom(error, "storage") && { storageError: error }),
        repairAdvice: repairAdviceOf(error),
        hardenedHostError: findHardenedHostError(error),
    };
}

/** The controller is unreachable, or denies access. The kind tells which. */
export function hasNoSession(error: unknown): boolean {
    return comesFrom(error, "login", "lost-host");
}

function isUpgrading(facts: HostFacts | undefined): boolean {
    return facts?.marker?.operation?.kind === "upgrade";
}

function isServerError(error: unknown): boolean {
    return isFailure(error, "api-busy");
}

/** Undefined unless k0s runs, and only a file or sshd's configuration keeps the controller from being used. */
export function repairAdviceOf(error: unknown): string | undefined {
    if (error instanceof InvalidYaml) return error.advice;
    return findRepairableError(error)?.diagnosis.advice;
}

function conditionFromError(error: unknown): ControllerCondition | undefined {
    // "lost": the host is unreachable, and was declared permanently gone when a backup was restored.
    if (comesFrom(error, "lost-host")) return "lost";
    return isFailure(error, UNREACHABLE) ? "unreachable" : undefined;
}

/** What the stack's state adds to a search in which no listed controller can be used. */
export interface PreviousControllers {
    readonly candidates: readonly ControllerAddress[];
    /** The cluster to which the candidates must belong. */
    readonly clusterId?: string | undefined;
    /** `has-secret-hosts`: this run has not seen the controllers' addresses. `unknown`: the state cannot be read. */
    readonly stack: "new" | "has-nodes" | "has-secret-hosts" | "unknown";
}

/** The operation that needed a helper. */
interface SearchContext {
    /** Undefined outside a Pulumi run. */
    readonly stack?: PreviousControllers["stack"] | undefined;
    readonly target: string | undefined;
    /** The target may be the last controller of its cluster. */
    readonly mayBeLastController: boolean;
    /** The state or the program identifies the node's cluster. */
    readonly isClusterKnown: boolean;
    /** Why the target itself cannot be the helper. Set only if the target is a controller and was tried. */
    readonly targetState?: SkippedCandidate | undefined;
    /** The controllers that have been helpers in this run. */
    readonly reachedHosts?: ReadonlySet<string> | undefined;
}

/**
 * True if the search is worth repeating. A controller that was down when the run began may have been down for days, so
 * that counts only if the run has seen it work.
 */
function mayBeBriefOutage({ target, reachedHosts }: SearchContext, candidates: readonly SkippedCandidate[]): boolean {
    const members = candidates.filter(({ hasNoCluster }) => !hasNoCluster);
    const isDown = ({ condition }: SkippedCandidate): boolean => condition !== undefined && condition !== "lost";
    const reached = members.filter(({ host }) => reachedHosts?.has(host) === true);
    if (reached.some((member) => member.hasServerError === true || isDown(member))) return true;
    // An election needs a majority. The target is never queried, and nothing is known of the voters that are not listed.
    const running = members.filter(
        ({ hasServerError, condition }) => hasServerError === true || condition === "running",
    );
    const hasMajority = ({ hasServerError, votersWithoutLeader = [] }: SkippedCandidate): boolean =>
        hasServerError === true && running.length > Math.min(votersWithoutLeader.length, candidates.length) / 2;
    // A target without a condition works, but cannot be its own helper.
    const unusable = candidates.filter(({ host, condition }) => host !== target || condition !== undefined);
    return running.some(hasMajority) || (awaitsStart() && running.length > unusable.length / 2);
}

function awaitsStart(): boolean {
    return currentRetryContext()?.scope.awaitsStart === true;
}

/** True if a search for a helper has failed for a reason that may soon pass. A dead target does not count. */
export function isBriefOutage(error: MkeError): boolean {
    return error.details.isTransient === true || isServerError(error);
}

/** Builds the error for a search that found no usable controller. */
export function noHelperError(context: SearchContext, candidates: readonly SkippedCandidate[]): MkeError {
    const { target, isClusterKnown } = context;
    const reportedCandidates = candidatesToReport(context, candidates);
    const storageError = reportedCandidates.find((candidate) => candidate.storageError !== undefined)?.storageError;
    if (storageError !== undefined) return storageError;
    const hasNoController =
        reportedCandidates.length > 0 && reportedCandidates.every(({ hasNoCluster }) => hasNoCluster);
    const isNewCluster = hasNoController && !isClusterKnown;
    const output = reportedCandidates.map(({ host, reason }) => `${host}: ${reason}`).join("\n");
    // `describeOutage` diagnoses why a cluster is down, such as lost quorum. Include the hosts without a controller
    // service, because they may be etcd members whose disks were erased.
    const possibleMembers = reportedCandidates.filter(({ hasNoCluster, isBlank }) => isBlank === true || !hasNoCluster);
    const mayBeOutage = !hasNoController && certificateValidityAdvice(output) === undefined;
    const outage = mayBeOutage ? describeOutage(possibleMembers) : undefined;

    const hasSecretHosts = context.stack === "has-secret-hosts";
    let advice: string;
    if (hasNoController && hasSecretHosts) advice = SECRET_HOSTS_ADVICE;
    else if (isNewCluster) advice = missingClusterAdvice(context);
    else if (hasNoController) advice = CONTROLLERS_CHANGED_ADVICE;
    else advice = certificateValidityAdvice(output) ?? otherControllerAdvice(context, reportedCandidates);

    const details = {
        ...HELPER_SEARCH,
        host: isNewCluster ? target : undefined,
        what: describeFailure(reportedCandidates, isNewCluster),
        evidence: output,
        advice,
        cause: reportedCandidates.find(({ hardenedHostError }) => hardenedHostError)?.hardenedHostError,
        isTransient: mayBeBriefOutage(context, reportedCandidates),
        ...(reportedCandidates.every(({ condition }) => condition === "unreachable") && {
            hostsOutOfReach: reportedCandidates.map(({ host }) => host),
        }),
        // These more specific diagnoses override the advice above.
        ...(reportedCandidates.some(({ hasOtherCa }) => hasOtherCa) && { advice: PIN_NEW_CA_ADVICE }),
        ...(outage && { ...outage, what: `${outage.what}; ${NONE_USABLE}` }),
    };
    if (isNewCluster) return new RefusedError(details, hasSecretHosts ? "secret-hosts" : "no-cluster");
    if (reportedCandidates.some(({ retryable }) => retryable)) return new ConnectionError(details);
    return new RefusedError(details, hasNoController ? "cluster-gone" : "refused");
}

/** Adds the target's own failure if other controllers have failed too, or if a restore declared the target gone. */
function candidatesToReport(
    { target, targetState }: SearchContext,
    candidates: readonly SkippedCandidate[],
): readonly SkippedCandidate[] {
    if (targetState === undefined) return candidates;
    const otherCandidates = candidates.filter(({ host }) => host !== target);
    const hasOtherControllers = otherCandidates.some(({ hasNoCluster }) => !hasNoCluster);
    return hasOtherControllers || targetState.condition === "lost" ? [targetState, ...otherCandidates] : candidates;
}

function rejectAllLogins(candidates: readonly SkippedCandidate[]): boolean {
    const members = candidates.filter(({ hasNoCluster }) => !hasNoCluster);
    return members.length > 0 && members.every(({ isLoginRejected }) => isLoginRejected === true);
}

function describeFailure(candidates: readonly SkippedCandidate[], isNewCluster: boolean): string {
    if (candidates.length === 0) return "no controller is listed";
    if (rejectAllLogins(candidates)) return `SSH authentication failed; ${NONE_USABLE}`;
    return isNewCluster ? `${NONE_USABLE}: there is no cluster behind cluster.controllers` : NONE_USABLE;
}

/**
 * Advice for when the listed hosts are no longer controllers. Pulumi deletes a resource with its stored inputs, so a
 * resource that was removed from the program still uses its old `cluster.controllers`.
 */
const CONTROLLERS_CHANGED_ADVICE = adviceText([
    "The cluster's controllers have changed: list the current ones in `cluster.controllers` and run " +
        "`pulumi up` again.",
    "If this resource was deleted from the program, restore it with the new list, run `pulumi up`, and " +
        "then remove it.",
]);

const SECRET_HOSTS_ADVICE = adviceText([
    "The addresses of the previous controllers are secrets, and no peer address leads to them.",
    "Run `pulumi up --refresh`, which reads those secrets, or add a running controller to `cluster.controllers`.",
]);

/** No listed host runs k0s. In a new stack, that is the common mistake of declaring a cluster that does not exist yet. */
function missingClusterAdvice({ stack = "new" }: SearchContext): string {
    const listRunning = "add a running controller to `cluster.controllers`";
    const createFirst = adviceText([
        "The first controller must exist: create it with k0sctl or mkectl, list it in " +
            `\`cluster.controllers\` and run \`pulumi up\` again (${documentPath("clusters.md")}#creating-a-cluster).`,
        "For plain k0s, `MkeControlPlane` with `bootstrap: true` creates it.",
    ]);
    if (stack === "new") return adviceText([createFirst, `If the cluster exists already, ${listRunning}.`]);
    if (stack === "has-nodes") return `The stack's state leads to no cluster for this node: ${listRunning}.`;
    return adviceText([
        "The stack's state cannot be read. If you replaced all controllers, list the old and the new ones " +
            "in `cluster.controllers` for one run.",
        createFirst,
    ]);
}

const CREDENTIALS_ADVICE =
    "Check the user and the credentials for the controllers. They come from this node's `connection`, unless you set `cluster.connection`.";

export function changedHostKeysAdvice(hosts: readonly string[]): string {
    return adviceText([
        "If a controller only has a new key, or its `connection.hostKey` is set, set that input to the new key.",
        confirmNewMachinesAdvice(hosts),
        "Otherwise find out which machine responds at that address.",
    ]);
}

function otherControllerAdvice(
    { target, mayBeLastController, isClusterKnown }: SearchContext,
    candidates: readonly SkippedCandidate[],
): string {
    // One usable controller is enough.
    const repairable = candidates.find(({ repairAdvice }) => repairAdvice !== undefined);
    if (repairable?.repairAdvice !== undefined) return `For ${repairable.host}: ${repairable.repairAdvice}`;
    const changed = candidates.filter(({ hasOtherHostKey }) => hasOtherHostKey).map(({ host }) => host);
    const rotationAdvice = `After a change of keys: ${documentPath("security.md")}#rotating-keys.`;
    const isAboutCredentials = rejectAllLogins(candidates);
    const mayListLostHosts = mayBeLastController && candidates.some((candidate) => candidate.hasNoSession);
    return adviceText([
        changed.length > 0 ? changedHostKeysAdvice(changed) : undefined,
        isAboutCredentials ? [CREDENTIALS_ADVICE, rotationAdvice] : undefined,
        "Name a running controller of this cluster in " +
            `\`cluster.controllers\`${target === undefined ? "" : `, other than ${target}`}, and check its ` +
            "address and credentials.",
        mayListLostHosts ? "Remove permanently lost controllers from the list." : undefined,
        isAboutCredentials ? undefined : rotationAdvice,
        isClusterKnown ? RESTORE_ADVICE : undefined,
    ]);
}
