/** Before a node is replaced, names the settings that its successor lacks, and refuses if one is needed (safety.md 43). */
import { bestEffort, checkOrWarn, reportedElsewhere } from "../../basics/best-effort";
import { Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { nothingChangedNote, reasonOf, RefusedError } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { isAwaitingCloudProvider, isStillStarting } from "../../decide/join/new-node";
import { describeSettings, giveUpAdvice, keepAdvice, lackingSettingsWarning } from "../../decide/undeclared/describe";
import { enablesCloudProvider } from "../../decide/undeclared/flags";
import { findLabelsOfHomeless, withNeeds } from "../../decide/undeclared/needs";
import { declaredBy, findLacking, type HostSetup, listSettings, type Supply } from "../../decide/undeclared/undeclared";
import { workingDaemonSets } from "../../decide/workloads/losses";
import { findNewestController, selectNewSuccessors } from "../../decide/workloads/successors";
import { haveCommonAddress } from "../../model/addresses";
import type { NodeObject } from "../../model/cluster";
import type { Handover } from "../../model/drains/handover";
import type { LackingSetting, LocalSetting } from "../../model/machine/local-settings";
import { findNodeByName } from "../../model/membership/node-lookup";
import { readSteadySystemFacts } from "../health/measure";
import type { HostOperation, Operation, PeerNode } from "../operation";
import { stage } from "../stage";
import { commandDeadline } from "../timing";
import { mayNodesChange } from "../workloads/daemon-sets";
import { remainingOf } from "../workloads/leaving-nodes";
import { erasurePolicyOf } from "../workloads/overrides";
import { type ReadableHost, readFileSettings } from "./file-settings";
import { readJoinPredictor, readUndeclared, readUsage } from "./survey";

const STAGE = "comparing the successor's settings";
const DROP_INS_STAGE = "comparing the successor's drop-ins";

const REJOIN_ADVICE =
    "Only a Node that registers with the cloud provider's flag gets a providerID, so also change `triggers` of the new node, which erases it and joins it again. If it has no `triggers`, add them in one `pulumi up` and change them in the next.";
const STORE_FIRST_ADVICE =
    "Pulumi deletes this node before it shows the new inputs, so store either choice with an `up` that replaces no machine.";

/** A node that has joined to take over. `peer` is undefined if Pulumi has not shown its state, as under `--target`. */
export interface JoinedSuccessor {
    readonly name: string;
    readonly node: NodeObject | undefined;
    readonly peer: PeerNode | undefined;
}

interface Verdict {
    /** Completes "lacks …". */
    readonly subject: string;
    readonly lacking: readonly LackingSetting[];
    readonly present: readonly LocalSetting[];
    readonly mayStop: (setting: LocalSetting) => boolean;
    readonly advice?: string | false;
    /** The resources that need the inputs, unless those are the successors. */
    readonly where?: string;
}

type Subject = Operation & Pick<HostOperation, "isDryRun">;

/**
 * `host` is undefined if the leaving node's host is unreachable. Its Node's metadata is still compared. The containerd
 * drop-ins of a successor that has joined are left to `checkSuccessorDropIns`.
 */
export const checkSuccessorSettings = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    (operation: Subject, handover: Handover, host: ReadableHost | undefined, deadline: Deadline) => {
        const scope = { host, includes: (setting: LocalSetting) => !isDropIn(setting) };
        const hasNode = findNodeByName(operation.clusterFacts.nodes, operation.nodeName) !== undefined;
        if (handover.kind === "shrink" && (hasNode || operation.isDryRun === true))
            return refuseOrWarn(operation, STAGE, compareWithRemaining(operation));
        const comparison = handover.pendingSuccessor
            ? compareWithFutureJoin(operation, handover.pendingSuccessor, host)
            : compareWithJoined(operation, listJoinedSuccessors(operation, handover), scope, deadline);
        return refuseOrWarn(operation, STAGE, comparison);
    },
    { retriesApi: true },
);

/** A DaemonSet, such as the toolkit of NVIDIA's GPU operator, may write a drop-in minutes after the join. */
export const checkSuccessorDropIns = stage(
    DROP_INS_STAGE,
    ({ timeouts }) => timeouts.ready,
    (operation: Operation, handover: Handover, host: ReadableHost, deadline: Deadline) => {
        const successors = listJoinedSuccessors(operation, handover);
        const compare = (): Promise<Verdict | undefined> =>
            compareWithJoined(operation, successors, { host, includes: isDropIn }, deadline);
        const compareWhenStarted = async (): Promise<Verdict | undefined> => {
            const verdict = await compare();
            if (verdict === undefined || listNeeded(verdict).length === 0) return verdict;
            // `verifySuccessors` has waited for one successor only, which may be an older node of the pool.
            await awaitDaemonSets(operation, successors, deadline);
            operation.peers.hostSetups.clear();
            return compare();
        };
        return refuseOrWarn(operation, DROP_INS_STAGE, compareWhenStarted());
    },
    { retriesApi: true },
);

async function refuseOrWarn(
    operation: Operation,
    stageName: string,
    comparison: Promise<Verdict | undefined>,
): Promise<void> {
    const isStrict = erasurePolicyOf(operation).protection === "strict";
    // A comparison that can only warn must not stop the removal by failing.
    const verdict = await (isStrict ? comparison : checkOrWarn(operation.log, "what its successor lacks", comparison));
    if (verdict === undefined || verdict.lacking.length === 0) return;
    if (isStrict && listNeeded(verdict).length > 0) throw lackingSettingsError(operation, stageName, verdict);
    const { subject, lacking, where = "the new node" } = verdict;
    operation.log.warn(lackingSettingsWarning(subject, lacking, where));
}

function listNeeded({ lacking, mayStop }: Verdict): LackingSetting[] {
    return lacking.filter((setting) => setting.neededBy !== undefined && mayStop(setting));
}

function isDropIn({ kind }: LocalSetting): boolean {
    return kind === "containerd drop-in";
}

/**
 * A shrink may be the second half of a replacement whose new nodes an earlier run has added. Only the label of a working
 * DaemonSet stops it, because the drain notices the pods and volumes that fit no other Node.
 */
async function compareWithRemaining(operation: Subject): Promise<Verdict | undefined> {
    const { cluster, clusterFacts, handover, isDryRun, progress } = operation;
    const onNode = await readUndeclared(operation, undefined, commandDeadline());
    const current = onNode.length === 0 ? undefined : await readUsage(operation);
    if (current === undefined) return undefined;
    // The facts of a dry run lack the Nodes that earlier steps remove.
    const usage = isDryRun ? { ...current, remaining: remainingOf(operation, clusterFacts.nodes) } : current;
    const lacking = withNeeds(onNode, usage).filter(({ neededBy }) => neededBy !== undefined);
    // The inputs of an abandoned join are unknown, and may have declared the label.
    const isExempt = handover?.isAbandoned === true || handover?.partialDestroy?.isTeardown === true;
    const mayStop = lacking.length > 0 && !isExempt;
    const wait = { stage: STAGE, isReversible: true, ...(isDryRun && { deadline: Deadline.after(0) }) };
    const working = mayStop ? workingDaemonSets(await readSteadySystemFacts(cluster, usage.node, wait)) : [];
    const decisive = findLabelsOfHomeless(lacking, usage, working).map(({ name }) => name);
    if (mayNodesChange(operation)) {
        progress.hasUndecidedLabel = decisive.length > 0;
        return undefined;
    }
    return {
        subject: "the removal loses",
        lacking,
        present: [],
        mayStop: ({ name }) => decisive.includes(name),
        where: "a node that stays",
    };
}

/** A delete-first replacement has no successor yet, and only a flag is certain not to come from an image or a hook. */
async function compareWithFutureJoin(
    operation: Operation,
    { inputs, keepsVolumes: isSameHost }: NonNullable<Handover["pendingSuccessor"]>,
    host: ReadableHost | undefined,
): Promise<Verdict | undefined> {
    const successor = inputs ?? operation.inputs;
    const all = await readUndeclared(operation, host, commandDeadline());
    // A reset leaves an administrator's own files in place.
    const undeclared = all.filter(({ path }) => !isSameHost || path === undefined);
    if (undeclared.length === 0) return undefined;
    const supply = (await readJoinPredictor(operation, undeclared, commandDeadline()))(successor);
    return {
        subject: "its successor would not get",
        lacking: await findLackingWithNeeds(operation, undeclared, supply),
        present: supply.present,
        mayStop: (setting) => setting.kind !== "label" && !isDropIn(setting),
        advice: inputs === undefined && STORE_FIRST_ADVICE,
    };
}

/** A setting is lacking only if all new successors lack it: w3 may have taken w1's part, and w4 that of w2. */
async function compareWithJoined(
    operation: Operation,
    successors: readonly JoinedSuccessor[],
    {
        host,
        includes,
    }: { readonly host: ReadableHost | undefined; readonly includes: (setting: LocalSetting) => boolean },
    deadline: Deadline,
): Promise<Verdict | undefined> {
    if (successors.length === 0) return undefined;
    let lacking = (await readUndeclared(operation, host, commandDeadline())).filter(includes);
    const present: LocalSetting[] = [];
    for (const successor of successors) {
        if (lacking.length === 0) return undefined;
        const supply = await readSupply(operation, successor, lacking, deadline);
        lacking = findLacking(lacking, supply);
        present.push(...supply.present);
    }
    const names = successors.map(({ name }) => name);
    const addresses = successors.flatMap(({ node, peer }) => [peer?.inputs.host ?? [], node?.addresses ?? []].flat());
    const isAccepted = haveCommonAddress(operation.acceptedDegradedNodes, [...names, ...addresses]);
    const lackingWithNeeds = await findLackingWithNeeds(operation, lacking, { declared: [], present });
    return {
        subject: names.length === 1 ? `its successor ${names.join()} lacks` : `its successors ${shortList(names)} lack`,
        lacking: lackingWithNeeds,
        present,
        mayStop: () => !isAccepted,
        advice: lackingWithNeeds.some(enablesCloudProvider) && REJOIN_ADVICE,
    };
}

async function findLackingWithNeeds(
    operation: Operation,
    settings: readonly LocalSetting[],
    supply: Supply,
): Promise<LackingSetting[]> {
    const lacking = findLacking(settings, supply);
    return lacking.length === 0 ? [] : withNeeds(lacking, await readUsage(operation), supply.present);
}

/**
 * A controller without a kubelet has no Node on which a successor could leave its mark. So unless its own resource has
 * replaced it, the controller that joined last counts as its successor.
 */
export function listJoinedSuccessors(operation: Operation, handover: Handover): JoinedSuccessor[] {
    const { clusterFacts, inputs, kind, nodeName, peers } = operation;
    const oldNode = findNodeByName(clusterFacts.nodes, nodeName);
    if (oldNode !== undefined && handover.successors.length > 0) {
        const nodes = selectNewSuccessors(oldNode, handover.successors, clusterFacts.nodes);
        return nodes.map((node) => ({ name: node.name, node, peer: peers.findNode(node) }));
    }
    if (kind !== "controller" || (oldNode !== undefined && handover.kind !== "replacement")) return [];
    const controllers = peers.listControllers();
    const newest = findNewestController(clusterFacts, nodeName);
    const peer =
        controllers.find((other) => other.inputs.owner === inputs.owner) ??
        controllers.find((other) => other.nodeName === newest);
    return peer === undefined ? [] : [{ name: peer.nodeName, node: undefined, peer }];
}

/** What cannot be read of the successor counts as absent, unless its inputs declare it. */
async function readSupply(
    operation: Operation,
    { name, node: plannedNode, peer }: JoinedSuccessor,
    wanted: readonly LocalSetting[],
    deadline: Deadline,
): Promise<Supply> {
    const { cluster, clusterFacts, inputs, log, nodeName, peers } = operation;
    const role = peer?.inputs.role ?? inputs.role;
    const declared = peer === undefined ? [] : declaredBy(peer.inputs);
    const onHost = findLacking(wanted, { declared, present: [] }).filter(
        ({ kind }) => !["label", "annotation", "taint"].includes(kind),
    );
    const warnOfHost = (reason: string): void => log.warn(`could not read the settings of ${name}: ${reason}`);
    if (peer === undefined && onHost.length > 0) warnOfHost("this run does not include its resource");
    // Each node that leaves may ask every new host. So a host that lacked all this earlier in the run is not read again.
    const recallOrRead = async (host: PeerNode): Promise<HostSetup | undefined> => {
        const key = `${plannedNode?.uid ?? name} ${wanted.some(isDropIn) ? DROP_INS_STAGE : STAGE}`;
        const known = await peers.hostSetups.get(key);
        const had = known && listSettings({ role, node: plannedNode, ...known });
        if (had && findLacking(onHost, { declared: [], present: had }).length === onHost.length) return known;
        const reading = bestEffort(readHostSetup(host, cluster.config), (error) => warnOfHost(reasonOf(error)));
        peers.hostSetups.set(key, reportedElsewhere(reading));
        return reading;
    };
    const setup = peer && onHost.length > 0 ? await recallOrRead(peer) : undefined;
    const node = plannedNode && (await cluster.kube.node(name));
    const present = listSettings({ role, node, host: undefined, fileSettings: [], ...setup });
    const needsProviderId =
        findNodeByName(clusterFacts.nodes, nodeName)?.providerId !== undefined && wanted.some(enablesCloudProvider);
    if (!needsProviderId || node === undefined) return { declared, present, lacksKubelet: plannedNode === undefined };
    // The flag alone proves nothing: a Node that registered without it never gets a providerID.
    const hasFlag = [...declared, ...present].some(enablesCloudProvider);
    const hasProviderId =
        node.providerId !== undefined || (hasFlag && (await awaitProviderId(operation, name, deadline)));
    const withoutFlag = (settings: readonly LocalSetting[]): LocalSetting[] =>
        settings.filter((setting) => !enablesCloudProvider(setting));
    return {
        declared: withoutFlag(declared),
        present: [...withoutFlag(present), ...(hasProviderId ? wanted.filter(enablesCloudProvider) : [])],
    };
}

async function readHostSetup(peer: PeerNode, config: unknown): Promise<HostSetup> {
    const host = await peer.open();
    const fileSettings = await readFileSettings(host, { role: peer.inputs.role, config }, commandDeadline());
    return { host: host.hostFacts, fileSettings };
}

function awaitProviderId({ cluster: { kube } }: Operation, name: string, deadline: Deadline): Promise<boolean> {
    const poll = async (): Promise<PollResult<boolean>> => {
        const node = await kube.node(name);
        return node !== undefined && isAwaitingCloudProvider(node, kube.now()) && !deadline.expired
            ? { pendingReason: `Node ${name} has no providerID yet` }
            : { done: node?.providerId !== undefined };
    };
    return waitFor({ stage: STAGE, deadline, interval: 2000, maxInterval: 5000, isReversible: true, poll });
}

function awaitDaemonSets(
    { cluster: { kube } }: Operation,
    successors: readonly JoinedSuccessor[],
    deadline: Deadline,
): Promise<void> {
    const poll = async (): Promise<PollResult<undefined>> => {
        for (const { name, node } of successors)
            if (node && !deadline.expired && isStillStarting(node, await kube.system.podsOn(name), kube.now()))
                return { pendingReason: `the DaemonSets on ${name} may still write a containerd drop-in` };
        return { done: undefined };
    };
    return waitFor({ stage: DROP_INS_STAGE, deadline, interval: 2000, maxInterval: 5000, isReversible: true, poll });
}

function lackingSettingsError(operation: Operation, stageName: string, verdict: Verdict): RefusedError {
    const { subject, lacking, present, advice, where = "each new node that takes such a node's place" } = verdict;
    const { clusterFacts, inputs, progress, wasAlreadyChanged } = operation;
    const remaining = remainingOf(operation, clusterFacts.nodes);
    const old = { nodes: clusterFacts.nodes.filter((node) => !remaining.includes(node)), host: inputs.host };
    const waysOut = listNeeded(verdict).map((setting) => giveUpAdvice(setting, old, present));
    return new RefusedError({
        stage: stageName,
        host: inputs.host,
        concern: "undeclared-settings",
        what: `it stays in the cluster, because ${subject} what the program does not declare`,
        evidence: describeSettings(lacking),
        advice: [
            nothingChangedNote(wasAlreadyChanged || progress.hostChanged),
            keepAdvice(lacking, where),
            advice || undefined,
            `To give up what is needed instead, ${waysOut.join(", and ")}.`,
        ],
    });
}
