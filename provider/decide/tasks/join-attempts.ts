/** Compares the inputs with the settings that the earlier attempts at a join have recorded in the host's marker. */
import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import { environmentHash } from "../../model/options/environment";
import { kubeletLabels } from "../../model/machine/flags";
import type { HostFacts, NodeSettings, OperationRecord, StoredNodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { hasNewRestartTriggers, restartTriggersHash } from "../../model/rollout/restart-triggers";
import { ownershipMarkerOf } from "../identity/identity";
import { joinRecordOf } from "./changes";
import { settingsOf } from "../host/applied-inputs";

/** A join also records the inputs that an update compares with the state, because a killed create has no state. */
export function joinSettingsOf(inputs: NodeInputs): NodeSettings {
    return {
        ...settingsOf(inputs),
        labels: kubeletLabels(inputs.labels).sort(),
        ...omitUndefined({ restartTriggers: restartTriggersHash(inputs) }),
    };
}

/** The settings that an unfinished join may have applied, oldest first. Undefined if its release recorded none. */
export function joinAttemptsOf(host: HostFacts): NodeSettings[] | undefined {
    const { settings, labels = {} } = joinRecordOf(host) ?? {};
    // Release 0.9.0 recorded the labels only beside the settings.
    return settings?.map((attempt) => ({ labels: kubeletLabels(labels).sort(), ...attempt }));
}

/**
 * The settings with which an unfinished join last ran k0s, if any of its attempts differs from the inputs.
 * `storedSettings`, from the state, count only if the marker lists none, because a failed create also stores settings
 * that it has refused.
 */
export function outdatedJoinSettings(
    inputs: NodeInputs,
    host: HostFacts,
    storedSettings?: StoredNodeSettings,
): StoredNodeSettings | undefined {
    const attempts = joinAttemptsOf(host);
    if (attempts === undefined) return storedSettings;
    const desired = joinSettingsOf(inputs);
    const [lastGood] = attempts;
    if (lastGood === undefined || attempts.every((attempt) => isDeepStrictEqual(attempt, desired))) return undefined;
    // A rollback needs the environment's values, and the marker has only their hash.
    const variables = [{}, inputs.environment, storedSettings?.variables ?? {}].find(
        (candidate) => environmentHash(candidate) === lastGood.environment,
    );
    return { ...lastGood, ...omitUndefined({ variables }) };
}

/** True if `restartTriggers` has changed since an attempt at the unfinished join started k0s. */
export function isJoinRestartTriggered(inputs: NodeInputs, host: HostFacts): boolean {
    return (joinAttemptsOf(host) ?? []).some(({ restartTriggers }) => hasNewRestartTriggers(inputs, restartTriggers));
}

/**
 * A join clears its record from the marker first, and from the lock's Lease last. The Lease's `record` has no settings,
 * so after a kill in between, this restores the marker's record from the inputs that the join has applied.
 */
export function withJoinRecord(host: HostFacts, record: OperationRecord | undefined): HostFacts {
    const marker = ownershipMarkerOf(host);
    if (record?.kind !== "add" || marker?.applied === undefined || marker.operation !== undefined) return host;
    const { paths: _, ...settings } = marker.applied;
    return { ...host, marker: { ...marker, operation: { ...record, settings: [settings] } } };
}
