/** Finds what an interrupted run has left in the simulation. It shares no code with the provider's list of effects. */
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import type { KubeObject } from "../sim/model/store";
import { isCordoned, markerText } from "./queries";

/** The annotations that a settled cluster keeps. Any other is a leftover, so a new kind of record is covered at once. */
const LASTING_ANNOTATIONS = [
    /^(owner|token|pool|machine-id|resource|api-server|(former-)?(labels|annotations)|taints)$/,
    /^(maintenance-ids|moved-from|given-up|removed-controllers|failing-before-upgrade|rollout|manifests|lost-in-restore)$/,
    // These outlast a reverted replacement. The first expires, and the second only adds checks to a later removal.
    /^(before-join|successor-.*)$/,
    // This expires too.
    /^cut-off-.*$/,
    /^(join-token-.*|revoked-join-token)$/,
];
const PREFIX = "pulumi-mke/";
const EXCLUSION_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

/** Lists the leftovers in the cluster and on these machines. */
export function leftovers(sim: Simulation, machines: readonly string[]): string[] {
    const inCluster = sim.cluster.store
        .all()
        .flatMap((object) => leftOnObject(object).map((what) => `${object.kind} ${object.metadata.name} ${what}`));
    const onHosts = machines.flatMap((name) => leftOnHost(sim.getHost(name)).map((what) => `host ${name} ${what}`));
    return [...inCluster, ...onHosts];
}

export function taintKeysOf(node: KubeObject | undefined): string[] {
    return ((node?.spec?.["taints"] ?? []) as { key: string }[]).map(({ key }) => key);
}

function leftOnObject(object: KubeObject): string[] {
    const { kind, metadata, spec, status } = object;
    // A lock needs no undo, because it expires. The Leases that hold records have a dot in place of the hyphen.
    if (kind === RESOURCES.leases.kind && metadata.name.startsWith("pulumi-mke-")) return [];
    // A run has waited for these workloads in vain, and keeps their record for the next drain.
    if (metadata.labels?.[`${PREFIX}unrecovered`] === "true") return [];
    // Such a Chart stays protected for as long as it is declared.
    const managesOlderRelease =
        metadata.annotations?.[`${PREFIX}older-release`] !== undefined && spec?.["chartName"] !== undefined;
    const records = Object.keys(metadata.annotations ?? {})
        .filter((key) => key.startsWith(PREFIX) && !(managesOlderRelease && /\/(takeover|older-release)$/.test(key)))
        .filter((key) => !LASTING_ANNOTATIONS.some((lasting) => lasting.test(key.slice(PREFIX.length))));
    const taints = taintKeysOf(object).filter((key) => key.startsWith(PREFIX));
    return [
        records.map((key) => `has the annotation ${key}`),
        taints.map((key) => `has the taint ${key}`),
        isCordoned(object) ? "is cordoned" : [],
        metadata.labels?.[EXCLUSION_LABEL] === undefined ? [] : "is excluded from load balancers",
        status?.["phase"] === "Lost" ? "is Lost" : [],
        kind === RESOURCES.volumes.kind && metadata.deletionTimestamp !== undefined ? "is being deleted" : [],
        spec?.["leave"] === true ? "is asked to leave" : [],
        kind === RESOURCES.pods.kind && metadata.name.startsWith("pulumi-mke") ? "still exists" : [],
    ].flat();
}

function leftOnHost(host: SimHost): string[] {
    const { files } = host;
    const { operation } = JSON.parse(markerText(host) || "{}") as { operation?: { kind: string } };
    const reservations = files.list("/mnt").filter((name) => files.exists(`/mnt/${name}/reserved`));
    return [
        operation === undefined ? [] : `records an unfinished ${operation.kind}`,
        reservations.map(() => "holds the copy of an unfinished move"),
    ].flat();
}
