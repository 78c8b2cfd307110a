/**
 * A machine can get a new address, as an EC2 instance does after a stop and start. A changed `host` replaces
 * the node only if it does not prove to be the node's machine (safety.md 4).
 */
import { bestEffort } from "../basics/best-effort";
import { isMachineOfNode } from "../decide/identity/identity";
import { expandControllers } from "../inputs/controllers";
import { haveCommonAddress, isSameMachine } from "../model/addresses";
import type { HostFacts } from "../model/host";
import { containsUnknown, type RawObject } from "../model/raw-object";
import type { Run } from "../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../state/outputs";
import { openTarget, probeBriefly } from "./reconcile/target";

/** Pulumi calls `diff` for one resource at a time, and most new hosts are new machines that may still be booting. */
const PROBE_SECONDS = 5;

/** True if the `host` of `news` leads to the machine of `olds`. The run then stops using the old address. */
export async function followMovedHost(run: Run, olds: NodeOutputs, news: RawObject): Promise<boolean> {
    if (containsUnknown([news["host"], news["connection"]])) return false;
    const host = await probeAsNode(olds, news);
    if (host === undefined || !(await isOriginal(host, olds))) return false;
    run.controllers.recordMove(olds.host, host.address);
    run.controllers.remember(expandControllers({ ...news, clusterId: olds.clusterId }));
    return true;
}

/** Undefined unless the node's machine responds at that `host`. Only a host with the stored key gets the credentials. */
export async function probeAsNode(
    olds: NodeOutputs,
    { host, connection }: { readonly host?: unknown; readonly connection?: unknown },
): Promise<HostFacts | undefined> {
    const inputs = inputsFromOutputs({ ...olds, host, connection });
    const facts = await bestEffort(probeBriefly(openTarget({ inputs, state: olds }), inputs, PROBE_SECONDS));
    return facts !== undefined && isMachineOfNode(facts, olds) ? facts : undefined;
}

/**
 * A full copy of a machine has its host key, machine ID and marker, but not its address in the cluster. A controller
 * cannot work without that address. A worker can, so it counts unless another machine responds as the node at the old `host`.
 */
async function isOriginal(host: HostFacts, olds: NodeOutputs): Promise<boolean> {
    if (haveCommonAddress(host.addresses, [olds.peerAddress ?? olds.host])) return true;
    return olds.role === "worker" && !(await respondsAsOtherMachine(olds, host));
}

/** If the host is a copy of a stored node that still responds, returns that node's address. */
export async function findOriginalOf(run: Run, host: HostFacts): Promise<string | undefined> {
    const { marker } = host;
    const olds =
        marker && run.outputs.findNode(marker.clusterId, { name: marker.nodeName, machineId: marker.machineId });
    if (olds === undefined || olds.token !== marker?.token || haveCommonAddress([olds.host], [host.address]))
        return undefined;
    return (await respondsAsOtherMachine(olds, host)) ? olds.host : undefined;
}

async function respondsAsOtherMachine(olds: NodeOutputs, host: HostFacts): Promise<boolean> {
    const atOldAddress = await probeAsNode(olds, olds);
    return atOldAddress !== undefined && !isSameMachine(atOldAddress, host);
}
