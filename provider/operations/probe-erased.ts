import { openHost } from "../adapters/ssh/pool";
import { Deadline } from "../basics/deadline";
import { optional } from "../basics/optional";
import { isErasedHostOf } from "../decide/state/dead";
import { shareAddress } from "../model/addresses";
import type { ClusterFacts } from "../model/cluster";
import type { HostFacts } from "../model/host";
import type { ControllerAddress } from "../model/inputs";
import { probePaths } from "./layout";
import type { Session } from "./session";

/** Short, because the search for a helper has just connected to every listed controller that responds. */
const PROBE_SECONDS = 5;

/** Adds the unhealthy members whose listed host no longer has k0s. They block every join, and can never recover (safety.md 25). */
export async function withErasedMembers({ inputs, run }: Session, cluster: ClusterFacts): Promise<ClusterFacts> {
    const others = cluster.members.filter(({ peerHosts }) => !shareAddress(peerHosts, [inputs.host]));
    const unhealthy = others.filter(({ health }) => health !== "healthy");
    if (inputs.role === "worker" || unhealthy.length === 0) return cluster;
    const healthy = others.filter(({ health }) => health === "healthy").flatMap(({ peerHosts }) => peerHosts);
    const probe = async ({ host, connection }: ControllerAddress): Promise<HostFacts[]> => {
        if (shareAddress([host], [inputs.host, ...healthy]) || run.silent.has(host)) return [];
        const deadline = Deadline.afterSeconds(PROBE_SECONDS);
        const facts = await optional(openHost(host, connection).probe(probePaths(inputs), deadline));
        return facts === undefined ? [] : [facts];
    };
    const hosts = (await Promise.all(inputs.cluster.controllers.map(probe))).flat();
    const erased = unhealthy.filter((member) => hosts.some((host) => isErasedHostOf(member, host)));
    return { ...cluster, erasedMembers: erased.map(({ id }) => id) };
}
