/** What a preview can tell about changed k0s settings from the inputs alone. `up` compares with the hosts' values. */
import { formatMessage } from "../basics/message";
import { readEnvList } from "../basics/env-list";
import { RefusedError } from "../basics/errors";
import { shortList } from "../basics/text";
import {
    type SettingChange,
    listUpdateChanges,
    namesWithEffect,
    refuseFixedSettings,
    settingWarnings,
} from "../model/settings/changes";
import { ALLOW_SETTINGS_ENV, type SettingEffect } from "../model/settings/table";
import { effectiveValuesOf } from "../model/settings/values";
import type { RawObject } from "../model/raw-object";
import type { Run } from "../run/run";
import type { NodeOutputs } from "../state/outputs";
import { nextRevision } from "../state/worker-settings";

/** An unfinished join may have failed because of its settings, so any of them may be corrected. */
export function declaredChangesOf(old: NodeOutputs, news: RawObject): SettingChange[] {
    return old.status === "joining" ? [] : listUpdateChanges(old, news);
}

const EFFECTS: readonly (readonly [SettingEffect, (names: string) => string])[] = [
    ["cluster", (names) => `${names} changes on all nodes at once`],
    ["workers", (names) => `workers load ${names} when they restart`],
    ["registration", (names) => `the Node is patched for ${names}`],
    ["fixed", (names) => `refused if ${names} would get another value than the node has`],
];

export function describeSettingEffects(changes: readonly SettingChange[]): string[] {
    return EFFECTS.flatMap(([effect, describe]) => {
        const names = namesWithEffect(changes, effect);
        return names.length === 0 ? [] : describe(shortList(names));
    });
}

/** Fails if the state shows that a fixed setting changes. In a preview, also warns, and tells the workers' `diff`. */
export function reviewSettings({ outputs }: Run, old: NodeOutputs, news: RawObject, isPreview: boolean): string[] {
    const changes = declaredChangesOf(old, news);
    const refusal = refuseFixedSettings(changes, readEnvList(ALLOW_SETTINGS_ENV));
    if (refusal !== undefined) throw new RefusedError({ ...refusal, host: old.host });
    if (!isPreview) return [];
    outputs.controllers.predictRevision(
        old.clusterId,
        nextRevision(outputs.controllers.revisionOf(old.clusterId), changes),
    );
    return settingWarnings(changes);
}

/** The settings that move data, each with the input that does so safely. */
const DIRECTORY_INPUTS: Readonly<Record<string, string>> = {
    "spec.storage.etcd.extraArgs.data-dir": "mount the disk at <dataDir>/etcd",
    "--kubelet-root-dir": "use the input `kubeletRootDir`",
};

/** The inputs' validation rejects the usual spellings. The others, such as `rawArgs`, have deployed before. */
export function directoryWarnings(inputs: RawObject): string[] {
    const values = effectiveValuesOf(inputs);
    return Object.entries(DIRECTORY_INPUTS)
        .filter(([name]) => values.has(name))
        .map(([name, advice]) =>
            formatMessage({
                what: `an argument overrides ${name}, so repairs and resets miss that directory`,
                advice: `Instead, ${advice}.`,
            }),
        );
}
