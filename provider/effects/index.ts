/** The list of what a failed or killed run can leave in the cluster. See "Effects" in docs/development/architecture.md. */
import type { Kube } from "../adapters/kube";
import { Deadline } from "../basics/deadline";
import { type Occasion, SETTLEMENT_RULES, type Settlement } from "../decide/tables/settlement";
import type { ClusterFacts } from "../model/cluster";
import { type OpenEffect, isEffectOn } from "../model/effects";
import { type Operation, runsWorkloads } from "../stages/operation";
import { retryTransientApiErrors } from "../stages/stage";
import { cordonEffect } from "./cordon";
import type { Effect, RecordSource } from "./effect";
import { leaveEffect } from "./leave";
import { moveEffect } from "./move";
import { pullEffect } from "./pull";
import { settingsEffect } from "./settings";
import { softTaintEffect } from "./soft-taint";
import { steeringTaintEffect } from "./steering-taint";
import { turnEffect } from "./turn";
import { withdrawalEffect } from "./withdrawal";
import { workloadsEffect } from "./workloads";

/** In the reverse of the order in which an operation causes them. */
const EFFECTS: readonly Effect[] = [
    steeringTaintEffect,
    leaveEffect,
    moveEffect,
    cordonEffect,
    softTaintEffect,
    workloadsEffect,
    withdrawalEffect,
    pullEffect,
    settingsEffect,
    turnEffect,
];

export async function findEffects(source: RecordSource): Promise<OpenEffect[]> {
    const effects: OpenEffect[] = [];
    // In sequence, to reuse one connection.
    for (const effect of EFFECTS)
        for (const { record: _, isUnreported, ...found } of await effect.find(source))
            if (!isUnreported) effects.push({ ...found, kind: effect.kind });
    return effects;
}

/** Settles the effects that are due on this occasion. By default, it reads no Node but the operation's own. */
export async function settleEffects(
    operation: Operation,
    occasion: Occasion,
    source = ownRecordsOf(operation),
): Promise<void> {
    const { role, timeouts } = operation.inputs;
    for (const effect of EFFECTS) {
        const { kind } = effect;
        const rule = SETTLEMENT_RULES[kind][occasion];
        if (rule === undefined) continue;
        const decide = async (): Promise<Record<Settlement, Set<unknown>>> => {
            const records = { finish: new Set(), undo: new Set(), leave: new Set() };
            for (const found of await effect.find(source)) {
                const isOwn = isEffectOn({ ...operation, role }, { ...found, kind });
                const standing = { isOwn, ...(await effect.assess?.(operation, found.record, occasion)) };
                records[rule(standing)].add(found.record);
            }
            return records;
        };
        const deadline = Deadline.afterSeconds(timeouts.api, "timeouts.api");
        const records = await retryTransientApiErrors("looking for unfinished changes", deadline, decide);
        for (const settlement of ["undo", "finish"] as const)
            if (records[settlement].size > 0) await effect.settle(operation, [...records[settlement]], settlement);
    }
}

/** Takes the Nodes and EtcdMembers from facts, and the rest from the API. */
export function recordsOf(
    kube: Pick<Kube, "leases" | "clusterAnnotations" | "now">,
    { nodes, etcdMembers }: Pick<ClusterFacts, "nodes" | "etcdMembers">,
): RecordSource {
    return {
        nodes: () => Promise.resolve(nodes),
        etcdMembers: () => Promise.resolve(etcdMembers),
        now: () => kube.now(),
        leases: (namespace, selector) => kube.leases(namespace, selector),
        clusterAnnotations: () => kube.clusterAnnotations(),
    };
}

function ownRecordsOf(operation: Operation): RecordSource {
    const { kube } = operation.cluster;
    return {
        ...recordsOf(kube, { nodes: [], etcdMembers: [] }),
        ...(operation.kind === "controller" && { etcdMembers: () => kube.etcdMembers() }),
        ...(runsWorkloads(operation) && { nodes: async () => [(await kube.node(operation.nodeName)) ?? []].flat() }),
    };
}
