/**
 * A ticket is a random ID that permits one bootstrap on one machine. It is stored twice: as a resource ID in Pulumi's
 * state, and in the host's marker file (`/etc/pulumi-mke/node.json`). A bootstrap requires both copies to match, so a
 * wiped or replaced host never starts a second cluster (safety.md 27).
 */
import { randomUUID } from "node:crypto";
import type { HostView } from "../../adapters/host";
import { machineOf } from "../../adapters/host/machine";
import { openHost } from "../../adapters/ssh/pool";
import { requireEngine } from "../../basics/engine";
import { declaredCluster, hasK0sState, planBootstrap, responds } from "../../decide/plans/bootstrap";
import { isRefusal, refusedBy } from "../../decide/plans/refusal";
import { NO_CLUSTER_YET, NO_TICKET, ticketOn } from "../../model/bootstrap";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { cleanFolders, forgetMachine, resetHost, stopService } from "../../stages/service/reset-host";
import { commandDeadline } from "../../stages/timing";
import { hostKeyToPin } from "../found";
import { briefSeconds, logOf, machineOn, openTarget, probeTarget } from "../reconcile/target";
import { probe, survey } from "./survey";

export interface IssuedTicket {
    readonly id: string;
    readonly hostKey?: string | undefined;
}

/**
 * Writes a new ticket to the first controller's host. Returns `NO_TICKET` if a cluster exists, and fails if that cannot
 * be ruled out.
 */
export async function issueTicket(inputs: NodeInputs): Promise<IssuedTicket> {
    const none = (why: string): IssuedTicket => {
        logOf(inputs).line(`no bootstrap: ${why}`);
        return { id: NO_TICKET };
    };
    const declared = declaredCluster(inputs);
    if (declared !== undefined) return none(declared);
    const target = openTarget({ inputs, state: {} });
    const plan = planBootstrap(await survey(target, inputs), inputs);
    if (isRefusal(plan)) throw refusedBy(plan, inputs.host);
    if (plan.kind === "exists") return none(plan.why);

    await requireEngine("issuing the bootstrap ticket");
    for (const { host, connection } of inputs.cluster.controllers) {
        const stale = plan.staleTickets.find(({ address }) => address === host);
        if (stale !== undefined) await forgetMachine(machineOn(openHost(host, connection), inputs, stale));
    }
    const { host, nodeName } = plan;
    const id = randomUUID();
    // The write fails if the marker has changed since the probe, so only one of two racing stacks gets the host.
    await target.onMachine(machineOf(host)).writeMarker(
        {
            ...ticketOn(host),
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
 * Removes an unused ticket from its host. An unreachable host is skipped, because the host's copy permits nothing
 * without the copy in Pulumi's state.
 */
export async function revokeTicket(inputs: NodeInputs, { id, hostKey }: IssuedTicket): Promise<void> {
    if (id === NO_TICKET) return;
    const target = openTarget({ inputs, state: { hostKey } });
    const host = await probe(target, inputs, briefSeconds(inputs));
    if (responds(host) && ticketOn(host)?.token === id) await rollBack(target, inputs, host);
}

/** Undoes an unfinished bootstrap, unless etcd has a database by now. */
export async function rollBack(target: HostView, inputs: NodeInputs, host: HostFacts): Promise<void> {
    const machine = machineOn(target, inputs, host);
    if (ticketOn(host)?.operation === undefined && !hasK0sState(host)) return forgetMachine(machine);
    if (!host.data.etcdDatabase) await stopService(machine);
    // etcd may have started between the probe and the stop.
    if ((await probeTarget(target, { inputs, state: {} })).data.etcdDatabase) {
        const advice = "Run `pulumi up` with `bootstrap: true` to finish it, or reset the host by hand.";
        machine.log.warn(`the unfinished cluster on ${host.address} has etcd data and is kept. ${advice}`);
        return;
    }
    await resetHost(machine);
    await cleanFolders(machine);
}
