/** Helm releases, and the Chart objects through which k0s installs, upgrades and uninstalls them. */
import { readField } from "./config-fields";
import { objectOrEmpty, asArray } from "../raw-object";
import type { ObjectName } from "../drains/workloads";

export const CHARTS_PATH = ["spec", "extensions", "helm", "charts"];

export type ReleaseId = ObjectName;

export interface ReleaseRevision {
    readonly revision: number;
    /** As in `helm history`, for example `deployed` or `failed`. */
    readonly status: string;
    /** In milliseconds since 1970. */
    readonly createdAt: number;
}

/** The object for one entry of `spec.extensions.helm.charts`. */
export interface ChartObject {
    readonly release: ReleaseId;
    readonly uid: string;
    readonly createdAt: number;
    readonly finalizers: readonly string[];
    /** k0s does not delete the object when its entry disappears, and deleting it uninstalls nothing. */
    readonly isProtected: boolean;
    /** The release existed before this object did, so the protection lasts for as long as the object. */
    readonly hasOlderRelease: boolean;
    /** It names no chart, so k0s cannot act on it. */
    readonly isEmpty: boolean;
    /** Its status names the release, so k0s upgrades that release and never reinstalls it. */
    readonly isBound: boolean;
    readonly isApplied: boolean;
}

export function listConfiguredReleases(config: unknown): ReleaseId[] {
    return asArray(readField(config, CHARTS_PATH))
        .map(objectOrEmpty)
        .flatMap(({ name, namespace, $patch }) =>
            typeof name === "string" && typeof namespace === "string" && $patch !== "delete" ? { name, namespace } : [],
        );
}

export function listsChart(config: unknown, { name }: ReleaseId): boolean {
    return listConfiguredReleases(config).some((release) => release.name === name);
}
