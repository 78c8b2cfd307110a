/** Finds the wiped nodes (decide/dead-nodes/wiped-nodes.ts). Probes only the hosts of nodes that are down. */
import { isFailure, type MkeError } from "../../basics/errors";
import { isErasedHostAt } from "../../decide/dead-nodes/dead-nodes";
import { isErased } from "../../decide/dead-nodes/predecessors";
import type { RecordedNode } from "../../decide/identity/recorded-nodes";
import { risksLeakingCredentials } from "../../decide/join/early-copy";
import { listKeptDownNodes } from "../../decide/removal/departing-nodes";
import type { ClusterFacts, WipedNode } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import type { DepartingNode } from "../../model/program/intent";
import type { Run } from "../../run/run";
import { type NodeOutputs } from "../../state/outputs";
import { pinnedKeyAt } from "./host-keys";
import { siblingInputs } from "./recorded-controller";
import { stackLog } from "./stored-outputs";
import { probeErasedHost } from "./probe-erased";
import { openTarget } from "./target";

/** The node whose operation needs the result. */
interface Caller {
    readonly run: Run;
    readonly inputs: NodeInputs;
}

/** The result permits nothing destructive, so a run's operations share it. */
const resultsByNode = (): Map<string, Promise<WipedNode | undefined>> => new Map();

export async function withWipedNodes(caller: Caller, cluster: ClusterFacts): Promise<ClusterFacts> {
    const { run, inputs } = caller;
    const { clusterId } = cluster.helperController;
    const results = run.memoryOf(resultsByNode);
    const down = listKeptDownNodes(cluster, inputs.owner, run.departures(clusterId));
    const findings = await Promise.all(
        down.map((node) => {
            const stored = findStoredOutputs(run, clusterId, node);
            // Once Pulumi has shown the node's own credentials, they get a try too.
            const key = [clusterId, node.owner, node.memberId, stored !== undefined].join();
            return results.getOrInsertComputed(key, () => probeDownNode(caller, clusterId, node, stored));
        }),
    );
    const wipedNodes = findings.filter((node) => node !== undefined);
    return wipedNodes.length === 0 ? cluster : { ...cluster, wipedNodes };
}

/** With the user's permission, a join removes a wiped member, perhaps before the `diff` that announces its rebuild. */
export function announceWipedRemovals(run: Run, cluster: ClusterFacts, removed: readonly DepartingNode[]): void {
    const isKeptAndWiped = (node: DepartingNode): boolean =>
        cluster.wipedNodes?.some(({ owner }) => owner === node.owner) === true ||
        (isErased(node, cluster) && run.program.nodes().some(({ host }) => host === node.host));
    // The blank machine is another resource's, so nothing is erased.
    const hasLostAddress = ({ owner, host, memberId }: DepartingNode): boolean =>
        run.program
            .nodes()
            .filter((other) => other.host === host && other.owner !== owner)
            .some(
                ({ kind, isReplacement }) => isReplacement === true || (kind === "worker") !== (memberId === undefined),
            );
    for (const { owner, host, nodeName } of removed.filter((node) => isKeptAndWiped(node) && !hasLostAddress(node)))
        stackLog(owner, nodeName).warn(
            `the wiped node ${nodeName} (${host}) leaves the cluster first, and what k0s has left on its host is ERASED`,
        );
}

export function findStoredOutputs({ outputs }: Run, clusterId: string, node: RecordedNode): NodeOutputs | undefined {
    const { memberId, nodeName: name, machineId = "" } = node;
    return memberId === undefined
        ? outputs.findStoredWorker(clusterId, { name, machineId })
        : outputs.findMember(clusterId, memberId);
}

/** Undefined unless the node is wiped. */
async function probeDownNode(
    { run, inputs: own }: Caller,
    clusterId: string,
    node: RecordedNode,
    stored: NodeOutputs | undefined,
): Promise<WipedNode | undefined> {
    const { host, peerAddress = host } = node;
    const inputs = stored === undefined ? siblingInputs(run, own, clusterId, { host }) : run.storedInputs(stored);
    // A program that pins host keys gets no unverified connection.
    const lacksPin = own.connection.hostKey !== undefined && inputs.connection.hostKey === undefined;
    const needsKey = lacksPin || risksLeakingCredentials(inputs);
    if (needsKey && stored === undefined) return undefined;
    const target = openTarget({ inputs, state: { hostKey: needsKey ? stored?.hostKey : pinnedKeyAt(run, host) } });
    const failures: MkeError[] = [];
    const facts = await probeErasedHost(run, target, inputs, (error) => failures.push(error));
    // A reinstalled machine has a new host key, which shows without a login.
    if (!needsKey && inputs.connection.hostKey === undefined && isFailure(failures[0], "host-key"))
        return { ...node, hasNewHostKey: true };
    return facts !== undefined && isErasedHostAt([peerAddress], facts) ? node : undefined;
}
