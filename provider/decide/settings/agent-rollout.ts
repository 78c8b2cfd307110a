/**
 * The pod template of `konnectivity-agent` changes with the number of running controllers (observed.md 5). So a
 * controller's restart can replace the agents twice, one at a time and for about a minute each, whatever the edit was.
 */
import { KONNECTIVITY_AGENT, type SystemPod, type SystemRollout } from "../../model/checks/system-pods";
import type { SettingChange } from "../../model/settings/changes";
import { EXTERNAL_ADDRESS, isBelowAny } from "../../model/settings/table";
import { OVERDUE_AFTER_MS } from "../health/system-pods";

export const AGENT_ROLLOUT = `DaemonSet/${KONNECTIVITY_AGENT}`;

/** Milliseconds for which an agent counts as new: its own start, and the replacement of the next agent. */
const NEW_FOR_MS = 180_000;

/** These settings may break the agent on some nodes only, for example on those that lack an image or a route. */
const AGENT_SETTINGS = [
    "spec.konnectivity",
    "spec.images",
    "spec.network",
    EXTERNAL_ADDRESS,
    "spec.api.address",
    "spec.api.onlyBindToAddress",
    "spec.api.port",
    "--disable-components",
    "--enable-dynamic-config",
];

export interface AgentObservation {
    readonly rollouts: readonly SystemRollout[];
    /** The pods of `konnectivity-agent`. Empty unless `findAgentRollout` finds a rollout. */
    readonly agents: readonly SystemPod[];
    /** The API server's time, in milliseconds since 1970. */
    readonly now: number;
}

export function concernsAgents(changes: readonly SettingChange[]): boolean {
    return changes.some(({ name }) => isBelowAny(name, AGENT_SETTINGS) || name.startsWith("environment.KONNECTIVITY_"));
}

/** Undefined if the agents have rolled out, or if the cluster has none. */
export function findAgentRollout(rollouts: readonly SystemRollout[]): SystemRollout | undefined {
    return rollouts.find(({ name, waitsFor }) => name === AGENT_ROLLOUT && waitsFor !== undefined);
}

/** Whether the agents are being replaced one at a time, and none has failed or is overdue. */
export function isRoutineRollout({ rollouts, agents, now }: AgentObservation): boolean {
    const { pods } = findAgentRollout(rollouts) ?? {};
    // An agent ignores SIGTERM, so it ends with an error.
    const isStuck = ({ ready, deleting, fault, createdAt = now, readySince = createdAt }: SystemPod): boolean =>
        !ready && ((fault !== undefined && !deleting) || now - readySince >= OVERDUE_AFTER_MS);
    return (
        pods !== undefined &&
        pods.available >= pods.desired - 1 &&
        agents.length >= pods.desired &&
        !agents.some(isStuck)
    );
}

/**
 * Whether a new agent has become Ready since `time`, and so has reached a controller. The DaemonSet's counts cannot show
 * this: once the number of controllers is back, the agents that were never replaced count as up to date.
 */
export function hasNewReadyAgent({ agents, now }: AgentObservation, time = 0): boolean {
    return agents.some(
        ({ ready, readySince = 0, createdAt = 0 }) => ready && readySince >= time && now - createdAt < NEW_FOR_MS,
    );
}

export function withoutRoutineRollout<Observation extends AgentObservation>(observed: Observation): Observation {
    if (!isRoutineRollout(observed)) return observed;
    const rollouts = observed.rollouts.map((rollout) =>
        rollout.name === AGENT_ROLLOUT ? { name: rollout.name, waitsFor: undefined } : rollout,
    );
    return { ...observed, rollouts };
}

/** For the observations before a change: a rollout is no existing fault if one of them shows that new agents work. */
export function withoutWorkingRollout<Observation extends AgentObservation>(
    observations: readonly Observation[],
): readonly Observation[] {
    const isProven = observations.some((one) => findAgentRollout(one.rollouts) === undefined || hasNewReadyAgent(one));
    return isProven ? observations.map(withoutRoutineRollout) : observations;
}
