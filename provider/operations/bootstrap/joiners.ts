/** Inspects the hosts that will join a new cluster, before it is created. Changes nothing. */
import { Deadline } from "../../basics/deadline";
import { MkeError } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import type { BootstrapPlan } from "../../decide/plans/bootstrap";
import { isUnclaimed } from "../../decide/plans/early-copy";
import {
    addressOfNode,
    type FutureNode,
    predictJoinRefusals,
    type JoinRefusals,
    refuseFutureJoins,
} from "../../decide/plans/future-joins";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import type { NodeInputs } from "../../model/inputs";
import { withJoinVersion } from "../../model/upgrade";
import {
    findClosedPaths,
    type Endpoint,
    OPEN_PORTS_ADVICE,
    pathsToFirstController,
} from "../../stages/checks/check-reachability";
import { hasExplicitSource } from "../../stages/files/stage-binary";
import type { HostContext } from "../../stages/operation";
import { CHECK_SECONDS, commandDeadline } from "../../stages/timing";
import { dryRunWithoutCluster } from "../create/simulate-join";
import { connectToDependent } from "../reconcile/dependents";
import { probePaths } from "../reconcile/layout";
import { logOf } from "../reconcile/target";

const PARALLEL_HOSTS = 64;

/**
 * A future node whose host is reachable and has no k0s. Hosts that are unreachable or have k0s are checked only when
 * they join, because they may still be booting or leaving another cluster.
 */
export interface Joiner extends FutureNode, HostContext {
    /** When its probe began and ended, by this process's clock. */
    readonly probeInterval: readonly [number, number];
}

export async function probeJoiners(nodes: readonly NodeInputs[], version: string): Promise<Joiner[]> {
    const queue = new Queue(PARALLEL_HOSTS);
    const probeJoiner = async (inputs: NodeInputs): Promise<Joiner[]> => {
        const probeStartedAt = Date.now();
        const machine = await connectToDependent(withJoinVersion(inputs, version));
        if ("skipped" in machine) logOf(inputs).line(`not checked before the bootstrap: ${machine.skipped}`);
        if ("skipped" in machine || !isUnclaimed(machine.hostFacts)) return [];
        const copiesBinary = !hasExplicitSource(machine.inputs);
        return [{ ...machine, host: machine.hostFacts, copiesBinary, probeInterval: [probeStartedAt, Date.now()] }];
    };
    return (await Promise.all(nodes.map((inputs) => queue.run(() => probeJoiner(inputs))))).flat();
}

export async function refuseUnsuitableJoiners(
    { target, inputs }: Pick<HostContext, "inputs" | "target">,
    { host, peerAddress, version }: BootstrapPlan,
    joiners: readonly Joiner[],
): Promise<Refusal | undefined> {
    if (joiners.length === 0) return undefined;
    const probeStartedAt = Date.now();
    const { clock } = await target.probe(probePaths(inputs), commandDeadline());
    // The first controller's clock is ahead of the local clock by an offset within these bounds. They convert the time
    // of each joiner's probe to the controller's clock, for the clock skew check.
    const [minClockOffset, maxClockOffset] = [clock * 1000 - Date.now(), clock * 1000 - probeStartedAt];
    const queue = new Queue(PARALLEL_HOSTS);
    const preflightRefusals = await Promise.all(
        joiners.map(async (joiner): Promise<JoinRefusals> => {
            const clockReading = {
                beforeProbe: joiner.probeInterval[0] + minClockOffset,
                afterProbe: joiner.probeInterval[1] + maxClockOffset,
            };
            const cluster = { version, config: inputs.k0sConfig, clockReading };
            const { failed } = await queue.run(() => dryRunWithoutCluster(joiner, cluster));
            return failed.map(({ refusal }) => [joiner.host.address, refusal]);
        }),
    );
    // Skip the port check if there is a `beforeAdd` hook, which may open the firewall.
    const portRefusals =
        inputs.hooks.beforeAdd.length > 0 ? [] : await checkJoinerPorts({ target, inputs, peerAddress }, joiners);
    return refuseFutureJoins([
        ...preflightRefusals.flat(),
        ...predictJoinRefusals({ host, inputs }, joiners, version),
        ...portRefusals,
    ]);
}

async function checkJoinerPorts(firstController: Endpoint, joiners: readonly Joiner[]): Promise<JoinRefusals> {
    const queue = new Queue(PARALLEL_HOSTS);
    const checkPorts = async (joiner: Joiner): Promise<JoinRefusals> => {
        const paths = pathsToFirstController({ ...joiner, peerAddress: addressOfNode(joiner) }, firstController);
        const blockedPaths = await findClosedPaths(paths, Deadline.afterSeconds(CHECK_SECONDS)).catch(
            (error: unknown) => {
                // Ignore a host that has become unreachable. Its join repeats this check.
                if (error instanceof MkeError) return [];
                throw error;
            },
        );
        if (blockedPaths.length === 0) return [];
        return [[joiner.host.address, { ...refuse(blockedPaths.join("; "), []), advice: OPEN_PORTS_ADVICE }]];
    };
    return (await Promise.all(joiners.map((joiner) => queue.run(() => checkPorts(joiner))))).flat();
}
