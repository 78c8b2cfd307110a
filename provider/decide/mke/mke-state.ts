import type { MkeConfigObject, MkeReleaseObject, WorkloadObject } from "../../model/mke";

/** The namespaces of MKE's own workloads. */
export const MKE_NAMESPACES = ["mke", "k0rdent"] as const;

/**
 * A workload in those namespaces counts as MKE's if it has this label, which MKE's Helm charts set. The label that
 * mkectl uses is undocumented.
 */
const MANAGED_BY = "app.kubernetes.io/managed-by";

/**
 * Optional MkeConfig condition types. `DONE` show that the operator has finished, and `BUSY` that it is still working.
 */
const DONE = new Set(["Ready", "Available"]);
const BUSY = new Set(["Progressing", "Reconciling", "Upgrading"]);

/**
 * Finds a release by its `spec.version`, or else by name. Object names cannot represent every version, so `v`, case and
 * separators are ignored.
 */
export function releaseFor(version: string, releases: readonly MkeReleaseObject[]): MkeReleaseObject | undefined {
    const wanted = normalVersion(version);
    return (
        releases.find((release) => release.version !== undefined && normalVersion(release.version) === wanted) ??
        releases.find(
            (release) => normalVersion(release.name) === wanted || normalVersion(release.name).endsWith(`-${wanted}`),
        )
    );
}

function normalVersion(version: string): string {
    return version
        .toLowerCase()
        .replaceAll(/[^a-z0-9]+/g, "-")
        .replace(/(^|-)v(?=\d)/, "$1");
}

/** Describes each part of MKE that is still rolling out. Empty once its add-ons have scaled. */
export function unsettled(config: MkeConfigObject | undefined, workloads: readonly WorkloadObject[]): string[] {
    return [...(config === undefined ? [] : configUnsettled(config)), ...workloads.flatMap(workloadUnsettled)];
}

function configUnsettled({ generation, observedGeneration, conditions }: MkeConfigObject): string[] {
    if (observedGeneration !== undefined && observedGeneration < generation) {
        return ["the MKE operator has not reconciled MkeConfig yet"];
    }
    return conditions
        .filter(({ type, status }) => (DONE.has(type) && status === "False") || (BUSY.has(type) && status === "True"))
        .map(
            ({ type, status, message }) => `MkeConfig reports ${type}=${status}${message === "" ? "" : `: ${message}`}`,
        );
}

/** Uses the same criteria as `kubectl rollout status`. */
function workloadUnsettled(workload: WorkloadObject): string[] {
    const { namespace, name, generation, observedGeneration, wanted, replicas, updated, ready, paused, rolls } =
        workload;
    if (paused || !rolls) return [];
    if (observedGeneration < generation) return [`${namespace}/${name} has not been reconciled yet`];
    if (updated === wanted && replicas === wanted && ready === wanted) return [];
    return [`${namespace}/${name} has ${updated} of ${wanted} replicas updated, ${ready} ready, ${replicas} in total`];
}

/**
 * The workloads to restart so that their pods spread over the current nodes. Skips those without pods, and those that
 * `kubectl rollout restart` would not restart.
 */
export function redistributed(workloads: readonly WorkloadObject[]): WorkloadObject[] {
    return workloads.filter(
        ({ labels, paused, rolls, wanted }) => labels[MANAGED_BY] !== undefined && !paused && rolls && wanted > 0,
    );
}
