/**
 * Decides whether a controller's new settings have harmed the cluster (safety.md 39). The checks have the same form as a
 * node's, and are named after their objects: `Lease/kube-scheduler`, `Node/w1`, `Deployment/coredns`, `DNS/w1`.
 * "pending" means that a rollout or an election is in progress, and "failing" that users are affected.
 */
import { type CheckOutcome, type NodeHealth, PASSED, filterHealth } from "../../model/checks/health";
import { parseJsonObject } from "../../model/raw-object";
import { failingChecks, nonPassingChecks } from "../health/health";
import type { SettingChange } from "../../model/settings/changes";
import { AGENT_PORT, LOCAL_BALANCER, isBelowAny } from "../../model/settings/table";
import { AGENT_ROLLOUT, type AgentObservation } from "./agent-rollout";

/** Only the holder of this Lease applies k0s's manifests. */
export const LEADER_LEASE = "k0s-endpoint-reconciler";

export interface Renewal {
    readonly holder: string;
    readonly renewTime: string;
    readonly durationSeconds: number;
}

export interface ClusterObservation extends AgentObservation {
    /** By the name of the check. */
    readonly leases: Readonly<Record<string, Renewal>>;
    readonly lookups: NodeHealth;
    readonly dnsConfigVersion: string | undefined;
}

/** With `earlier`, each Lease must have been renewed since that observation, because a Lease outlasts its holder. */
export function clusterHealthOf(
    { leases, rollouts, lookups, now }: ClusterObservation,
    earlier?: ClusterObservation,
): NodeHealth {
    const health: Record<string, CheckOutcome> = { ...lookups };
    for (const [check, { holder, renewTime, durationSeconds }] of Object.entries(leases)) {
        const isValid = holder !== "" && now - Date.parse(renewTime) <= durationSeconds * 1000;
        const what = check.startsWith("Node/") ? `${check} does not renew its Lease` : `${check} is not renewed`;
        const isRenewed = renewTime !== earlier?.leases[check]?.renewTime;
        health[check] = isValid && isRenewed ? PASSED : { status: isValid ? "pending" : "failing", what };
    }
    for (const { name, waitsFor } of rollouts)
        health[name] =
            waitsFor === undefined ? PASSED : { status: "pending", what: `${name} has not rolled out: ${waitsFor}` };
    return health;
}

/**
 * `samples` holds the checks that did not pass, at successive times before a change. Returns those that still fail, or
 * have failed on two occasions. One brief failure, as after another controller's restart, excuses nothing.
 */
export function findUnsteadyChecks(samples: readonly NodeHealth[]): NodeHealth {
    const countOnsets = (check: string): number =>
        samples.filter((sample, index) => check in sample && samples[index - 1]?.[check] === undefined).length;
    return filterHealth(
        Object.fromEntries(samples.flatMap((sample) => Object.entries(sample))),
        (check) => samples.at(-1)?.[check] !== undefined || countOnsets(check) > 1,
    );
}

/** The checks that these changes fail on purpose, or until the workers have restarted. */
export function listExemptChecks(changes: readonly SettingChange[]): string[] {
    const names = changes.flatMap(({ name, effect }) => (name === AGENT_PORT && effect !== "workers" ? [] : name));
    const exemptions: Readonly<Record<string, readonly string[]>> = {
        [AGENT_ROLLOUT]: [LOCAL_BALANCER, AGENT_PORT, "--disable-components[konnectivity-server]"],
        "Lease/kube-scheduler": ["--disable-components[kube-scheduler]", "spec.scheduler.extraArgs.leader-elect"],
        "Lease/kube-controller-manager": [
            "--disable-components[kube-controller-manager]",
            "spec.controllerManager.extraArgs.leader-elect",
        ],
    };
    return Object.entries(exemptions).flatMap(([check, settings]) =>
        names.some((name) => isBelowAny(name, settings)) ? check : [],
    );
}

/**
 * An annotation of the `kube-system` namespace, which holds a `ClusterBaseline` until the cluster has passed its checks.
 * Without it, a retry would take the damage of a killed run for normal.
 */
export const CLUSTER_BASELINE_ANNOTATION = "pulumi-mke/before-settings";

export interface ClusterBaseline {
    /** The checks that did not pass before the change. All others must pass afterwards, including those of new charts. */
    readonly tolerated: readonly string[];
    readonly dnsConfigVersion: string | undefined;
    /** The ID of the operation that applies the change. */
    readonly operationId: string;
    /** No edit on trial concerns konnectivity, images or networking, so one new agent that is Ready stands for all. */
    readonly acceptsOneAgent: boolean;
}

export function parseClusterBaseline(annotation: string | undefined): ClusterBaseline | undefined {
    const { tolerated, dnsConfigVersion, operationId, acceptsOneAgent } = parseJsonObject(annotation);
    if (!Array.isArray(tolerated) || typeof operationId !== "string") return undefined;
    return {
        tolerated: tolerated.map(String),
        operationId,
        acceptsOneAgent: acceptsOneAgent === true,
        dnsConfigVersion: typeof dnsConfigVersion === "string" ? dnsConfigVersion : undefined,
    };
}

export function findHarm(health: NodeHealth, tolerated: readonly string[]): NodeHealth {
    return filterHealth(nonPassingChecks(health), (check) => !tolerated.includes(check));
}

/** Whether users are affected. One silent Node among several is no evidence of that, because its machine may be gone. */
export function isOutage(harm: NodeHealth, nodeNames: readonly string[]): boolean {
    const failing = Object.keys(failingChecks(harm));
    const silent = nodeNames.filter((name) => failing.includes(`Node/${name}`));
    const lostNodes = silent.length === 1 && nodeNames.length > 1 ? silent : [];
    return failing.some((check) => !lostNodes.some((name) => [`Node/${name}`, `DNS/${name}`].includes(check)));
}
