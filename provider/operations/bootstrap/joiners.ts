/**
 * Before the first controller c1 creates ("bootstraps") a cluster, checks the hosts that will join later, such as c2
 * and w1. An unsuitable host then fails the run before the cluster exists. These checks change nothing.
 */
import { Deadline } from "../../basics/deadline";
import { recover } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import { formatList } from "../../basics/text";
import type { BootstrapPlan } from "../../decide/join/bootstrap";
import { isUnclaimed } from "../../decide/identity/unclaimed-host";
import {
    addressOfNode,
    type FutureNode,
    predictJoinRefusals,
    type JoinRefusals,
    refuseFutureJoins,
} from "../../decide/join/future-joins";
import { type Refusal, refuse } from "../../decide/plans/refusal";
import type { NodeInputs } from "../../model/inputs";
import { withJoinVersion } from "../../model/versions/upgrade";
import {
    describeClosedPaths,
    type PlannedNode,
    OPEN_PORTS_ADVICE,
    pathsToFirstController,
} from "../../stages/checks/check-reachability";
import { hasExplicitSource } from "../../stages/files/stage-binary";
import type { HostContext } from "../../stages/operation";
import { CHECK_SECONDS, commandDeadline } from "../../stages/timing";
import { dryRunWithoutCluster } from "../create/simulate-join";
import { probePaths } from "../reconcile/layout";
import { tryConnectAndProbe } from "../reconcile/other-hosts";
import { logOf } from "../reconcile/target";
import { hasHook } from "../../stages/hooks";

const PARALLEL_HOSTS = 64;

/**
 * A future node whose host is reachable and has no k0s. Hosts that are unreachable or have k0s are checked only when
 * they join, because they may still be booting or leaving another cluster.
 */
export interface Joiner extends FutureNode, HostContext {
    /** The local `Date.now()` before and after the probe, the script that collects facts about the host over SSH. */
    readonly probeInterval: readonly [number, number];
}

/** Connects to the nodes' hosts, and returns those that can be checked now. `version`: the cluster's k0s version. */
export async function probeJoiners(nodes: readonly NodeInputs[], version: string): Promise<Joiner[]> {
    const queue = new Queue(PARALLEL_HOSTS);
    const joiners = await Promise.all(nodes.map((inputs) => queue.run(() => probeJoiner(inputs, version))));
    return joiners.filter((joiner) => joiner !== undefined);
}

async function probeJoiner(inputs: NodeInputs, version: string): Promise<Joiner | undefined> {
    const probeStartedAt = Date.now();
    const hostContext = await tryConnectAndProbe(undefined, withJoinVersion(inputs, version));
    if ("skipped" in hostContext) {
        logOf(inputs).line(`not checked before the bootstrap: ${hostContext.skipped}`);
        return undefined;
    }
    // A host is "unclaimed" if it has no k0s service or data, and neither pulumi-mke nor k0sctl is using it.
    if (!isUnclaimed(hostContext.hostFacts)) return undefined;
    return { ...hostContext, host: hostContext.hostFacts, probeInterval: [probeStartedAt, Date.now()] };
}

/**
 * Returns the reasons why joiners could not join, or undefined if all checks pass. The first two parameters describe
 * the first controller: `target` runs commands on its host, and `host` holds the facts collected from that host.
 */
export async function refuseUnsuitableJoiners(
    { target, inputs }: Pick<HostContext, "inputs" | "target">,
    { host, peerAddress, version }: BootstrapPlan,
    joiners: readonly Joiner[],
): Promise<Refusal | undefined> {
    if (joiners.length === 0) return undefined;
    const probeStartedAt = Date.now();
    const { clock } = await target.probe(probePaths(inputs), commandDeadline(), "machine");
    // The clock skew check compares each joiner with the first controller, so `probeInterval` must be converted to the
    // controller's clock. That clock was read at some point during the probe above. Its offset from the local clock is
    // therefore known only as a range, in milliseconds.
    const minClockOffset = clock * 1000 - Date.now();
    const maxClockOffset = clock * 1000 - probeStartedAt;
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
    const portRefusals = hasHook({ inputs }, "beforeAdd")
        ? []
        : await checkJoinerPorts({ target, inputs, peerAddress }, joiners);
    // Another architecture needs the official release. If the first controller does not use it, it may be out of reach.
    const nodes = joiners.map((joiner) => ({
        ...joiner,
        copiesBinary: hasExplicitSource(inputs) && !hasExplicitSource(joiner.inputs),
    }));
    return refuseFutureJoins([
        ...preflightRefusals.flat(),
        ...predictJoinRefusals({ host, inputs }, nodes, version),
        ...portRefusals,
    ]);
}

/** Detects blocked ports between each joiner and the first controller. A "path" is a network connection to test. */
async function checkJoinerPorts(firstController: PlannedNode, joiners: readonly Joiner[]): Promise<JoinRefusals> {
    const queue = new Queue(PARALLEL_HOSTS);
    const checkPorts = async (joiner: Joiner): Promise<JoinRefusals> => {
        const paths = pathsToFirstController({ ...joiner, peerAddress: addressOfNode(joiner) }, firstController);
        const check = describeClosedPaths(paths, Deadline.afterSeconds(CHECK_SECONDS));
        // Ignore a host that has become unreachable. Its join repeats this check.
        const blockedPaths = await recover(check, "any", () => []);
        if (blockedPaths.length === 0) return [];
        return [[joiner.host.address, { ...refuse(formatList(blockedPaths, "; "), []), advice: OPEN_PORTS_ADVICE }]];
    };
    return (await Promise.all(joiners.map((joiner) => queue.run(() => checkPorts(joiner))))).flat();
}
