/**
 * Builds the Pulumi outputs that describe a node after a create or update. They are "observed" on the host and in the
 * cluster, as opposed to copied from the inputs. The output `status` is a keyword, and `state` is a summary for users.
 *
 * The "helper" is the controller through which an operation reaches the Kubernetes API and etcd.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseHostKey } from "../adapters/ssh/host-key";
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import { intersectAddresses } from "../model/addresses";
import { type Drift, includesDrift } from "../model/drift";
import { etcdQuotaOf } from "../model/settings/etcd-quota";
import type { ClusterFacts } from "../model/cluster";
import { certificateAndEtcdDrift } from "../decide/health/warnings";
import { findStartProblems } from "../decide/host/next-start";
import { findHostMember } from "../decide/etcd/host-member";
import { isFailure, reasonOf, TimeoutError } from "../basics/errors";
import { memberIdToHex } from "../model/cluster";
import { readCluster } from "../cluster/cluster-view";
import type { ClusterConnection } from "../cluster/helper";
import { recordsOf, settleEffects } from "../effects";
import { recordResourceOptions } from "../stages/membership/record-resource";
import type { HostOperation } from "../stages/operation";
import { ANY_HOST_KEY, type NodeInputs } from "../model/inputs";
import type { Run } from "../run/run";
import type { ObservedOutputs, NodeOutputs } from "../state/outputs";
import { probePaths } from "./reconcile/layout";
import { connectViaOtherHelper } from "./reconcile/session";

const STAGE = "reading the final node status";
/** The timeout of one attempt. Without it, a request on a connection that was cut would never return. */
const ATTEMPT_SECONDS = 10;
const RETRY_INTERVAL_MS = 1000;

/**
 * Returns the node's outputs after all steps of an operation have succeeded. For a controller, also saves its Pulumi
 * component and protective resource options in an EtcdMember annotation, where a future replacement can read them.
 * `reported` is the stored drift of that name, which stays if the node cannot be checked.
 */
export async function finishOperation(
    operation: HostOperation,
    run: Run,
    reported?: readonly Drift[],
): Promise<ObservedOutputs> {
    const outputs = await readReadyOutputs(operation, run, reported);
    await settleEffects(operation, "completed", recordsOf(operation.cluster.kube, operation.clusterFacts));
    await recordResourceOptions(operation, outputs.memberId, run.program.lifecycleOf(operation.inputs));
    return outputs;
}

/**
 * Reads the outputs of a node that is ready. The helper may have become unavailable, so attempts alternate between the
 * helper and another controller. If all attempts fail, returns `assumedReadyOutputs` rather than fail a finished
 * change.
 */
export async function readReadyOutputs(
    operation: HostOperation,
    run: Run,
    reported?: readonly Drift[],
): Promise<ObservedOutputs> {
    const { inputs, log } = operation;
    const deadline = Deadline.afterSeconds(inputs.timeouts.connect, "timeouts.connect");
    for (let useOtherHelper = false; ; useOtherHelper = !useOtherHelper) {
        try {
            return await (useOtherHelper
                ? readOutputsViaOtherHelper(operation, run, deadline, reported)
                : readOutputsVia(operation, operation.cluster, deadline, reported));
        } catch (error) {
            if (!isFailure(error)) throw error;
            log.line(`${STAGE}: ${reasonOf(error)}`);
            if (deadline.remaining <= RETRY_INTERVAL_MS)
                return { ...assumedReadyOutputs(operation), ...(reported && { reported }) };
        }
        await sleep(RETRY_INTERVAL_MS);
    }
}

async function readOutputsViaOtherHelper(
    operation: HostOperation,
    run: Run,
    deadline: Deadline,
    stored?: readonly Drift[],
): Promise<ObservedOutputs> {
    const cluster = await connectViaOtherHelper({ inputs: operation.inputs, run }, operation.cluster);
    try {
        return await readOutputsVia(operation, cluster, deadline, stored);
    } finally {
        cluster.close();
    }
}

async function readOutputsVia(
    operation: HostOperation,
    cluster: ClusterConnection,
    deadline: Deadline,
    stored: readonly Drift[] = [],
): Promise<ObservedOutputs> {
    const { target, inputs, peerAddress, nodeName, kind } = operation;
    const attemptDeadline = deadline.within(ATTEMPT_SECONDS * 1000);
    const timeoutError = (): TimeoutError =>
        new TimeoutError({
            stage: STAGE,
            host: cluster.helperController.address,
            what: `timed out reading Node ${nodeName}`,
        });
    const [hostFacts, clusterFacts, node] = await Promise.all([
        target.probe(probePaths(inputs), attemptDeadline),
        kind === "controller" ? readCluster(cluster, {}, attemptDeadline) : undefined,
        kind === "worker" ? awaitWithDeadline(attemptDeadline, cluster.kube.node(nodeName), timeoutError) : undefined,
    ]);
    const member = clusterFacts && findHostMember(hostFacts, clusterFacts, peerAddress);
    const registeredAddresses = kind === "worker" ? node?.addresses : member?.peerHosts;
    const [address = peerAddress] = intersectAddresses(registeredAddresses ?? [], hostFacts.addresses);
    const outageDrift =
        clusterFacts && certificateAndEtcdDrift(inputs.role, hostFacts, withOwnQuota(clusterFacts, inputs));
    const reported = [
        ...findStartProblems(hostFacts, [], inputs.installFlags).map(({ drift }) => drift),
        // Only a refresh, which also prints the advice, adds this drift.
        ...(outageDrift ?? []).filter((entry) => includesDrift(stored, entry)),
    ];
    return {
        ...identityOutputs(operation),
        ...(reported.length > 0 && { reported }),
        peerAddress: address,
        status: "ready",
        state: "ready",
        memberId: kind === "controller" && member !== undefined ? memberIdToHex(member.id) : undefined,
        // Prefer the running version, which is known if `k0s status` responds.
        k0sVersion: hostFacts.status.state === "responding" ? hostFacts.status.version : hostFacts.binary?.version,
        apiServer: kind === "worker" ? hostFacts.apiServer : undefined,
    };
}

/** The facts have the helper's quota, which a rollout may raise only after this controller's. */
function withOwnQuota(cluster: ClusterFacts, { k0sConfig, environment }: NodeInputs): ClusterFacts {
    const { size = 0, quota = 0 } = cluster.etcdSpace ?? {};
    return { ...cluster, etcdSpace: { size, quota: Math.max(quota, etcdQuotaOf(k0sConfig, environment)) } };
}

/** Builds the outputs from what the operation has already read, without contacting the host or the cluster. */
function assumedReadyOutputs(operation: HostOperation): ObservedOutputs {
    const { kind, progress, peerAddress, clusterFacts, hostFacts, cluster } = operation;
    const memberId = progress.memberId ?? findHostMember(hostFacts, clusterFacts, peerAddress)?.id;
    operation.log.line(`${STAGE}: recording the node as ready; \`pulumi refresh\` checks it again`, "quiet");
    return {
        ...identityOutputs(operation),
        status: "ready",
        state: "ready",
        memberId: kind === "controller" && memberId !== undefined ? memberIdToHex(memberId) : undefined,
        k0sVersion: hostFacts.binary?.version ?? cluster.helperControllerFacts.k0sVersion,
        apiServer: kind === "worker" ? hostFacts.apiServer : undefined,
    };
}

/** Outputs of an interrupted join: enough to resume it or to roll it back. */
export function outputsOfPartialJoin(operation: HostOperation): ObservedOutputs {
    const { memberId } = operation.progress;
    return {
        ...identityOutputs(operation),
        status: "joining",
        state: "joining: the add did not reach its end",
        helperHost: operation.cluster.helperController.address,
        ...(memberId === undefined ? {} : { memberId: memberIdToHex(memberId) }),
    };
}

/** The outputs that identify the node, its machine and its cluster. They are known even before a join completes. */
function identityOutputs(operation: HostOperation): Omit<ObservedOutputs, "status" | "state"> {
    const { cluster, nodeName, peerAddress, token, inputs, hostFacts, progress } = operation;
    return {
        nodeName,
        drift: [],
        token,
        installedBinary: progress.installedBinary,
        origin: progress.origin,
        clusterId: cluster.helperControllerFacts.clusterId,
        caFingerprint: cluster.helperControllerFacts.caFingerprint,
        peerAddress,
        directories: operation.directories,
        machineId: hostFacts.machineId,
        hostKey: hostKeyToPin(inputs, hostFacts.hostKey),
    };
}

/** The SSH host key to pin in the state: the key in the inputs, or else the key that the host presented. */
export function hostKeyToPin({ connection, host }: NodeInputs, presentedKey: string | undefined): string | undefined {
    const { hostKey } = connection;
    if (hostKey === ANY_HOST_KEY) return undefined;
    return hostKey === undefined ? presentedKey : parseHostKey(hostKey, host).fingerprint;
}

/** Extracts the observed values from stored outputs, which also contain a copy of the inputs. */
export function pickObservedOutputs(outs: NodeOutputs): ObservedOutputs {
    return {
        nodeName: outs.nodeName,
        status: outs.status,
        origin: outs.origin,
        state: outs.state,
        drift: outs.drift,
        ...(outs.reported && { reported: outs.reported }),
        token: outs.token,
        installedBinary: outs.installedBinary,
        clusterId: outs.clusterId,
        caFingerprint: outs.caFingerprint,
        memberId: outs.memberId,
        peerAddress: outs.peerAddress,
        k0sVersion: outs.k0sVersion,
        apiServer: outs.apiServer,
        directories: outs.directories,
        machineId: outs.machineId,
        hostKey: outs.hostKey,
        helperHost: outs.helperHost,
    };
}
