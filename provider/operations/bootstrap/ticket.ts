/**
 * A ticket is a random ID that permits one bootstrap on one machine. It is stored twice: as a resource ID in Pulumi's
 * state, and in the host's marker. A bootstrap requires both copies to match, so a wiped or replaced host never starts
 * a second cluster (safety.md 27).
 */
import { formatMessage } from "../../basics/message";
import { randomUUID } from "node:crypto";
import type { HostView } from "../../adapters/host";
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { requireEngine } from "../../basics/engine";
import {
    type BootstrapPlan,
    describeDeclaredCluster,
    hasK0sState,
    planBootstrap,
    isReachable,
} from "../../decide/join/bootstrap";
import { isRefusal, toRefusedError } from "../../decide/plans/refusal";
import { NO_CLUSTER_YET, NO_TICKET, findTicketMarker } from "../../model/membership/bootstrap";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Run } from "../../run/run";
import { checkDropIns, dropInsOfInstall, listUnmanagedDropIns } from "../../stages/files/drop-ins";
import { cleanFolders, cleanUpPartialJoin, resetHost, stopService } from "../../stages/service/reset-host";
import { commandDeadline } from "../../stages/timing";
import { hostKeyToPin } from "../observed-outputs";
import { shortTimeoutSeconds, logOf, hostContextOf, openTarget, probeTarget } from "../reconcile/target";
import { tryProbeHost, surveyForCluster, surveyOpenerOf } from "./survey";

export interface IssuedTicket {
    readonly id: string;
    readonly hostKey?: string | undefined;
}

/**
 * Writes a new ticket to the first controller's host. Returns `NO_TICKET` if a cluster exists, and fails if that cannot
 * be ruled out.
 */
export async function issueTicket(run: Run, inputs: NodeInputs): Promise<IssuedTicket> {
    const skipBootstrap = (reason: string): IssuedTicket => {
        logOf(inputs).line(`no bootstrap: ${reason}`);
        return { id: NO_TICKET };
    };
    const existingClusterReason = describeDeclaredCluster(inputs);
    if (existingClusterReason !== undefined) return skipBootstrap(existingClusterReason);
    const openHost = await surveyOpenerOf(run, inputs);
    const target = openHost(inputs.host, inputs.connection);
    const plan = planBootstrap(await surveyForCluster(target, inputs, openHost), inputs);
    if (isRefusal(plan)) throw toRefusedError(plan, inputs.host);
    if (plan.kind === "exists") return skipBootstrap(plan.why);
    await checkUnmanagedDropIns(target, inputs, plan);

    await requireEngine("issuing the bootstrap ticket");
    // Remove the tickets that earlier attempts left on other hosts.
    for (const { host, connection } of inputs.cluster.controllers) {
        const staleTicketHost = plan.staleTicketHosts.find(({ address }) => address === host);
        if (staleTicketHost !== undefined)
            await cleanUpPartialJoin(hostContextOf(openHost(host, connection), inputs, staleTicketHost));
    }
    const { host, nodeName } = plan;
    const id = randomUUID();
    // The write fails if the marker has changed since the probe, so only one of two racing stacks gets the host.
    await target.bindToMachine(machineIdentityOf(host)).writeMarker(
        {
            ...findTicketMarker(host),
            version: 1,
            role: "controller",
            owner: inputs.owner,
            token: id,
            nodeName,
            clusterId: NO_CLUSTER_YET,
            machineId: host.machineId,
        },
        commandDeadline(),
    );
    return { id, hostKey: hostKeyToPin(inputs, host.hostKey) };
}

/**
 * Refuses a containerd drop-in that k0s rejects and that nothing can correct before k0s starts. `files` is not known
 * here, but can replace only the files that pulumi-mke created.
 */
async function checkUnmanagedDropIns(target: HostView, inputs: NodeInputs, plan: BootstrapPlan): Promise<void> {
    const { host, version, isAlreadyRunning } = plan;
    if (isAlreadyRunning || host.runsCloudInit === true) return;
    const context = { ...hostContextOf(target, inputs, host), wasAlreadyChanged: false };
    const existingPaths = listUnmanagedDropIns(context);
    await checkDropIns(context, { ...dropInsOfInstall(context, version), existingPaths });
}

/**
 * Removes an unused ticket from its host. An unreachable host is skipped, because the host's copy permits nothing
 * without the copy in Pulumi's state.
 */
export async function revokeTicket(inputs: NodeInputs, { id, hostKey }: IssuedTicket): Promise<void> {
    if (id === NO_TICKET) return;
    const target = openTarget({ inputs, state: { hostKey } });
    const host = await tryProbeHost(target, inputs, shortTimeoutSeconds(inputs));
    if (isReachable(host) && findTicketMarker(host)?.token === id) await rollBackBootstrap(target, inputs, host);
}

/** Undoes an unfinished bootstrap, unless etcd has a database by now. */
export async function rollBackBootstrap(target: HostView, inputs: NodeInputs, host: HostFacts): Promise<void> {
    const machine = hostContextOf(target, inputs, host);
    // If the installation never began, there is nothing to stop or reset.
    if (findTicketMarker(host)?.operation === undefined && !hasK0sState(host)) return cleanUpPartialJoin(machine);
    if (!host.data.etcdDatabase) await stopService(machine);
    // etcd may have started between the probe and the stop.
    if ((await probeTarget(target, { inputs, state: {} })).data.etcdDatabase) {
        const advice = "Run `pulumi up` with `bootstrap: true` to finish it, or reset the host by hand.";
        machine.log.warn(
            formatMessage({ what: `the unfinished cluster on ${host.address} has etcd data and is kept`, advice }),
        );
        return;
    }
    await resetHost(machine);
    await cleanFolders(machine);
}
