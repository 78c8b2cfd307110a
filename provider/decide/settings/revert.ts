/** Works out the inputs to which each controller returns when an edit has harmed the cluster. */
import { isDeepStrictEqual } from "node:util";
import { omitUndefined } from "../../basics/omit-undefined";
import { formatPath, readField, withField } from "../../model/settings/config-fields";
import type { ValueChanges } from "../../model/settings/declared-values";
import type { StoredNodeSettings } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import { type RawObject, objectOrEmpty } from "../../model/raw-object";
import { settingsWithVariables } from "../tasks/changes";
import { differingNames, settingsOf } from "../host/applied-inputs";
import { compareSettingValues } from "../../model/settings/changes";
import { ENCRYPTION, isBelowAny, isClusterWideField } from "../../model/settings/table";
import { effectiveValuesOf } from "../../model/settings/values";

const SETTING_INPUTS = ["k0sConfig", "installFlags", "environment"] as const;

const API_RAW_ARGS = ["spec", "api", "rawArgs"];

/** Gives `old` the encryption of `edited`, with which objects may have been rewritten. Undefined if that is no change. */
export function withEncryptionOf(edited: unknown, old: unknown): RawObject | undefined {
    const encryptionOf = (k0sConfig: unknown): unknown => effectiveValuesOf({ k0sConfig }).get(ENCRYPTION) ?? "";
    const encryption = encryptionOf(edited);
    if (encryption === "" || encryption === encryptionOf(old)) return undefined;
    const config = withField(objectOrEmpty(old), ENCRYPTION.split("."), encryption);
    // `rawArgs` override `extraArgs`.
    return encryptionOf(config) === encryption
        ? config
        : withField(config, API_RAW_ARGS, readField(edited, API_RAW_ARGS));
}

/** Encryption stays as it is. `oldFiles` brings back the files that the edit has dropped, because the old settings may refer to them. */
export function inputsWithSettings(
    inputs: NodeInputs,
    settings: StoredNodeSettings,
    oldFiles: NodeInputs["files"],
): NodeInputs {
    const { k0sConfig: _, ...otherInputs } = inputs;
    const k0sConfig = withEncryptionOf(inputs.k0sConfig, settings.k0sConfig) ?? settings.k0sConfig;
    const { installFlags, variables = settings.environment === undefined ? {} : inputs.environment } = settings;
    return {
        ...otherInputs,
        ...omitUndefined({ k0sConfig }),
        installFlags,
        environment: variables,
        files: { ...oldFiles, ...inputs.files },
    };
}

/**
 * The inputs that bring back a controller whose restart was interrupted, given the settings that last worked on it. Undefined
 * if those are unknown, or lack the program's charts or encryption, with which the other controllers may have stored data.
 */
export function inputsToRestore(program: NodeInputs, applied: StoredNodeSettings | undefined): NodeInputs | undefined {
    const inputs = { ...program, taints: applied?.taints ?? [] };
    if (differingNames(applied ?? { installFlags: [], taints: [] }, settingsOf(inputs)).length === 0) return inputs;
    const changes = compareSettingValues({ k0sConfig: applied?.k0sConfig }, inputs);
    const risksData = changes.some(({ name }) => isBelowAny(name, [ENCRYPTION, "spec.extensions.helm.charts"]));
    // The marker has only a hash of the environment.
    const isKnown = applied !== undefined && [undefined, settingsOf(inputs).environment].includes(applied.environment);
    return isKnown && !risksData ? inputsWithSettings(inputs, applied, {}) : undefined;
}

interface EditedController {
    readonly component?: string | undefined;
    readonly inputs: NodeInputs;
    readonly previousInputs: NodeInputs | undefined;
}

/**
 * The inputs that `peer` had before the edit that has failed on `failed`. The state no longer shows them if an earlier
 * run changed the peer, so an input that both controllers take from one control plane returns to the same value.
 */
export function inputsBeforeEdit(
    peer: EditedController,
    failed: EditedController & {
        readonly previousInputs: NodeInputs;
        readonly valueChanges?: ValueChanges | undefined;
    },
): NodeInputs {
    const sharedInputs = SETTING_INPUTS.filter(
        (name) => peer.component === failed.component && isDeepStrictEqual(peer.inputs[name], failed.inputs[name]),
    );
    // A manual change of a field that only concerns the failed controller is not copied to the others.
    const k0sConfig = (failed.valueChanges?.restoredFields ?? [])
        .filter(({ path }) => !isClusterWideField(formatPath(path)))
        .reduce(
            (config, { path }) => withField(config ?? {}, path, readField(failed.inputs.k0sConfig, path)),
            failed.previousInputs.k0sConfig,
        );
    const shared = { ...failed.previousInputs, k0sConfig };
    const before: NodeInputs = {
        ...(peer.previousInputs ?? peer.inputs),
        ...Object.fromEntries(sharedInputs.map((name) => [name, shared[name]])),
    };
    return inputsWithSettings(peer.inputs, settingsWithVariables(before), before.files);
}
