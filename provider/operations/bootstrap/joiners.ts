/** Inspects the hosts that will join a new cluster, before it is created. Changes nothing. */
import { Deadline } from "../../basics/deadline";
import { MkeError } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import type { BootstrapPlan } from "../../decide/plans/bootstrap";
import { isUnclaimed } from "../../decide/plans/dependents";
import {
    addressOfNode,
    type FutureNode,
    joinRefusals,
    type JoinRefusals,
    refuseFutureJoins,
} from "../../decide/plans/future-joins";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import type { NodeInputs } from "../../model/inputs";
import { withJoinVersion } from "../../model/upgrade";
import { closedAmong, type Endpoint, OPEN_PORTS, pathsToFirstController } from "../../stages/checks/check-reachability";
import { hasOwnSource } from "../../stages/files/stage-binary";
import type { Machine } from "../../stages/operation";
import { CHECK_SECONDS, commandDeadline } from "../../stages/timing";
import { dryRunWithoutCluster } from "../create/candidate";
import { openDependent } from "../reconcile/dependents";
import { probePaths } from "../reconcile/layout";
import { logOf } from "../reconcile/target";

const PARALLEL_HOSTS = 64;

/**
 * A future node whose host is reachable and has no k0s. Other hosts are checked only when they join, because they may
 * still be booting or leaving another cluster.
 */
export interface Joiner extends FutureNode, Machine {
    /** When its probe began and ended, by this process's clock. */
    readonly probed: readonly [number, number];
}

export async function openJoiners(nodes: readonly NodeInputs[], version: string): Promise<Joiner[]> {
    const queue = new Queue(PARALLEL_HOSTS);
    const open = async (inputs: NodeInputs): Promise<Joiner[]> => {
        const began = Date.now();
        const machine = await openDependent(withJoinVersion(inputs, version));
        if ("skipped" in machine) logOf(inputs).line(`not checked before the bootstrap: ${machine.skipped}`);
        if ("skipped" in machine || !isUnclaimed(machine.hostFacts)) return [];
        const copiesBinary = !hasOwnSource(machine.inputs);
        return [{ ...machine, host: machine.hostFacts, copiesBinary, probed: [began, Date.now()] }];
    };
    return (await Promise.all(nodes.map((inputs) => queue.run(() => open(inputs))))).flat();
}

export async function refuseUnsuitableJoiners(
    { target, inputs }: Pick<Machine, "inputs" | "target">,
    { host, peerAddress, version }: BootstrapPlan,
    joiners: readonly Joiner[],
): Promise<Refusal | undefined> {
    if (joiners.length === 0) return undefined;
    const began = Date.now();
    const { clock } = await target.probe(probePaths(inputs), commandDeadline());
    // The first controller's clock is ahead of the local clock by an offset within these bounds. They convert the time
    // of each joiner's probe to the controller's clock, for the clock skew check.
    const [minClockOffset, maxClockOffset] = [clock * 1000 - Date.now(), clock * 1000 - began];
    const queue = new Queue(PARALLEL_HOSTS);
    const unfit = await Promise.all(
        joiners.map(async (joiner): Promise<JoinRefusals> => {
            const clockReading = {
                asked: joiner.probed[0] + minClockOffset,
                answered: joiner.probed[1] + maxClockOffset,
            };
            const cluster = { version, config: inputs.k0sConfig, clockReading };
            const { failed } = await queue.run(() => dryRunWithoutCluster(joiner, cluster));
            return failed.map(({ refusal }) => [joiner.host.address, refusal]);
        }),
    );
    // Skip the port check if there is a `beforeAdd` hook, which may open the firewall.
    const blocked =
        inputs.hooks.beforeAdd.length > 0 ? [] : await blockedJoiners({ target, inputs, peerAddress }, joiners);
    return refuseFutureJoins([...unfit.flat(), ...joinRefusals({ host, inputs }, joiners, version), ...blocked]);
}

async function blockedJoiners(first: Endpoint, joiners: readonly Joiner[]): Promise<JoinRefusals> {
    const queue = new Queue(PARALLEL_HOSTS);
    const check = async (joiner: Joiner): Promise<JoinRefusals> => {
        const paths = pathsToFirstController({ ...joiner, peerAddress: addressOfNode(joiner) }, first);
        const closed = await closedAmong(paths, Deadline.afterSeconds(CHECK_SECONDS)).catch((error: unknown) => {
            // Ignore a host that has become unreachable. Its join repeats this check.
            if (error instanceof MkeError) return [];
            throw error;
        });
        if (closed.length === 0) return [];
        return [[joiner.host.address, { ...refuse(closed.join("; "), []), advice: OPEN_PORTS }]];
    };
    return (await Promise.all(joiners.map((joiner) => queue.run(() => check(joiner))))).flat();
}
