/** Gives an operation access to the program's other nodes, which Pulumi does not pass to it. */
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { RefusedError } from "../../basics/errors";
import { withHostPaths } from "../../decide/host/layout";
import { isOtherMachine, ownershipMarkerOf } from "../../decide/state/identity";
import type { Run } from "../../run/run";
import { type HostOperation, type Operation, type Peers, newProgress } from "../../stages/operation";
import { type NodeOutputs, inputsFromOutputs } from "../../state/outputs";
import { tryConnectAndProbe, validDependentInputs } from "./dependents";
import { PROBE_STAGE, logOf, openTarget, probeTarget, shortTimeoutSeconds } from "./target";

/** Each unreachable worker costs a connection timeout, so only this many are tried for each one that is needed. */
const ATTEMPTS_PER_WORKER = 2;

export function peersOf(run: Run, operation: Operation): Peers {
    const { inputs, token, cluster } = operation;
    const { clusterId } = cluster.helperControllerFacts;
    const { program, outputs } = run;
    return {
        listControllers: () =>
            outputs.controllers
                .listInCluster(clusterId)
                .filter(({ outs, pendingStep }) => outs.token !== token && pendingStep === undefined)
                .map(({ outs, previousOuts }) => ({
                    nodeName: outs.nodeName,
                    component: program.lifecycleOf(outs).component,
                    inputs: inputsFromOutputs(outs),
                    previousInputs: previousOuts && inputsFromOutputs(previousOuts),
                    open: () => openPeer(run, operation, outs),
                })),
        hasPendingControllers: () =>
            program.nodes().some(({ kind, owner, component, progress }) => {
                if (kind !== "controller" || owner === inputs.owner) return false;
                const state = outputs.controllers.find(owner);
                if (state !== undefined) return state.outs.clusterId === clusterId && state.pendingStep === "update";
                // Pulumi reveals a controller only after the ones that it depends on.
                return progress === "declared" && component === operation.component;
            }),
        async openWorkers(count) {
            const workers = run.dependents.listWaitingFor(inputs.owner).filter(({ kind }) => kind === "worker");
            const candidates = validDependentInputs(workers.slice(0, count * ATTEMPTS_PER_WORKER), inputs);
            const hosts = await Promise.all(candidates.map((worker) => tryConnectAndProbe(worker)));
            return hosts.flatMap((host) => ("skipped" in host ? [] : host)).slice(0, count);
        },
    };
}

async function openPeer(run: Run, operation: Operation, state: NodeOutputs): Promise<HostOperation> {
    const inputs = inputsFromOutputs(state);
    const { nodeName, token, peerAddress = inputs.host } = state;
    const target = openTarget({ inputs, state });
    const hostFacts = await probeTarget(target, { inputs, state }, shortTimeoutSeconds(inputs));
    if (isOtherMachine(hostFacts, state) || ownershipMarkerOf(hostFacts)?.token !== token) {
        const what = `the host is no longer controller ${nodeName} of this stack`;
        throw new RefusedError({ stage: PROBE_STAGE, host: inputs.host, what, advice: "Run `pulumi up --refresh`." });
    }
    return {
        ...operation,
        inputs: withHostPaths(inputs, hostFacts),
        target: target.bindToMachine(machineIdentityOf(hostFacts)),
        hostFacts,
        machineFacts: hostFacts,
        nodeName,
        token,
        peerAddress,
        component: run.program.lifecycleOf(inputs).component,
        log: logOf(inputs),
        progress: newProgress(state.installedBinary),
        hasSecretCommands: run.program.hasSecretCommands(inputs),
    };
}
