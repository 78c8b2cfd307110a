/** Gives an operation access to the program's other nodes, which Pulumi does not pass to it. */
import { isFailure, UNREACHABLE } from "../../basics/errors";
import { risksLeakingCredentials } from "../../decide/join/early-copy";
import type { HostFacts } from "../../model/host";
import type { Run } from "../../run/run";
import { type HostOperation, type Operation, type Peers, newProgress } from "../../stages/operation";
import { type NodeOutputs, inputsFromOutputs } from "../../state/outputs";
import { findDependentInputs, validDependentInputs } from "./dependents";
import { tryConnectAndProbe, openOtherHost } from "./other-hosts";
import { permits } from "../../model/rollout/impact";
import { pinnedKeyAt } from "./host-keys";
import { openMemberHost } from "./member-hosts";

/** Each unreachable worker costs a connection timeout, so only this many are tried for each one that is needed. */
const ATTEMPTS_PER_WORKER = 2;

export function peersOf(run: Run, operation: Operation): Peers {
    const { inputs, token, cluster } = operation;
    const { clusterId } = cluster.helperControllerFacts;
    const { program, outputs } = run;
    return {
        listControllers: (including) =>
            outputs.controllers
                .listInCluster(clusterId)
                .filter(({ outs }) => outs.token !== token)
                .filter(
                    ({ pendingStep }) =>
                        pendingStep === undefined || (including === "queued" && pendingStep === "update"),
                )
                .map(({ outs, previousOuts }) => ({
                    nodeName: outs.nodeName,
                    component: program.lifecycleOf(outs).component,
                    inputs: inputsFromOutputs(outs),
                    previousInputs: previousOuts && inputsFromOutputs(previousOuts),
                    open: () => openPeer(run, operation, outs),
                })),
        findNode(node) {
            const outs = outputs.findNode(clusterId, node);
            return outs && { inputs: inputsFromOutputs(outs), open: () => openPeer(run, operation, outs) };
        },
        async hasCloudInitFailed(peer, node) {
            const probes = run.clusterOf(clusterId).cloudInitProbes;
            const key = `${node?.uid} ${node?.bootId}`;
            const probe = async (): Promise<HostFacts> => (await peer.open()).hostFacts;
            let facts: HostFacts | undefined;
            try {
                facts = await (node?.bootId === undefined ? probe() : probes.getOrInsertComputed(key, probe));
                return facts.hasCloudInitFailed === true;
            } finally {
                if (facts === undefined || facts.runsCloudInit === true) probes.delete(key);
            }
        },
        hostSetups: run.clusterOf(clusterId).hostSetups,
        hasPendingControllers: () =>
            program.nodes().some(({ kind, owner, component, progress }) => {
                if (kind !== "controller" || owner === inputs.owner) return false;
                const state = outputs.controllers.find(owner);
                if (state !== undefined) return state.outs.clusterId === clusterId && state.pendingStep === "update";
                // Pulumi reveals a controller only after the ones that it depends on.
                return progress === "declared" && component === operation.component;
            }),
        changes: run.clusterOf(clusterId).settingChanges,
        async openWorkers(count) {
            const workers = run.dependents.listWaitingFor(inputs.owner).filter(({ kind }) => kind === "worker");
            const candidates = validDependentInputs(workers.slice(0, count * ATTEMPTS_PER_WORKER), inputs);
            const hosts = await Promise.all(candidates.map((worker) => tryConnectAndProbe(run, worker)));
            return hosts.flatMap((host) => ("skipped" in host ? [] : host)).slice(0, count);
        },
        openMember: (member, options) => openMemberHost(run, operation, member, options),
        async isWorkerUnreachable(owner) {
            const worker = findDependentInputs(run, inputs, owner);
            if (worker === undefined || risksLeakingCredentials(worker)) return false;
            const state = { hostKey: pinnedKeyAt(run, worker.host) };
            const outcome = await openOtherHost({ inputs: worker, state }, {}).catch((error: unknown) => error);
            // A command on an open connection to a dead host only times out.
            return isFailure(outcome, UNREACHABLE, "timeout");
        },
    };
}

async function openPeer(run: Run, operation: Operation, state: NodeOutputs): Promise<HostOperation> {
    const inputs = run.storedInputs(state);
    const { nodeName, token, peerAddress = inputs.host } = state;
    const host = await openOtherHost({ inputs, state }, { token });
    return {
        ...operation,
        ...host,
        machineFacts: host.hostFacts,
        nodeName,
        token,
        peerAddress,
        previousFiles: undefined,
        component: run.program.lifecycleOf(inputs).component,
        keepsRunning: !permits(run.outputs.announced.get(token), "restart"),
        progress: newProgress(state.installedBinary),
        hasSecretCommands: run.program.hasSecretCommands(inputs),
    };
}
