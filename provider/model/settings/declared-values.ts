import type { Field, FieldPath } from "./config-fields";
import type { Drift } from "../drift";
import type { RawObject } from "../raw-object";

/** What a comparison with the inputs needs besides the probe. Each part is read only if the inputs call for it. */
export interface ActualValues {
    /** A controller's k0s.yaml, without the SANs that pulumi-mke has added. Absent if it is missing or is not YAML. */
    readonly config?: RawObject | undefined;
    /** The ClusterConfig object, if the controller uses dynamic configuration. */
    readonly clusterConfig?: RawObject | undefined;
    /** The entries of `files` that pulumi-mke did not write, and that are missing or have other content. */
    readonly differingFiles?: readonly string[];
    readonly service?: ServiceDefinition | undefined;
}

/** The unit file or OpenRC script of k0s. */
export interface ServiceDefinition {
    /** The names in `environment` that it does not set to their declared values. */
    readonly differingVariables: readonly string[];
    /** An update can rewrite its flags. */
    readonly isEditable: boolean;
}

/** The declared values that an update restores after a manual change, and those that it must not write. */
export interface ValueChanges {
    /** Fields of `k0sConfig`, with the values that the host has now. */
    readonly restoredFields: readonly Field[];
    readonly restoredFlags: readonly string[];
    readonly restoresEnvironment: boolean;
    readonly keptFields: readonly FieldPath[];
    readonly keptFiles: readonly string[];
    /** The next value of `HostMarker.lacking`. */
    readonly lacking: readonly string[] | undefined;
}

export interface ValueDrift extends ValueChanges {
    /** The values that an update restores. */
    readonly restored: readonly Drift[];
    readonly reported: readonly Drift[];
}

export type FieldSource = "k0s.yaml" | "the ClusterConfig object";

/** The drifted fields under `spec`, by their names in table.ts. */
export function listDriftedFields(drift: readonly Drift[]): string[] {
    return drift
        .flatMap((entry) => (entry.kind === "field" || entry.kind === "cluster-field" ? entry.subject : []))
        .filter((name) => /^spec\.\S+$/.test(name));
}
