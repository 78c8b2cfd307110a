import { omitUndefined } from "../../basics/omit-undefined";
import { withField } from "../../model/settings/config-fields";
import type { ValueDrift } from "../../model/settings/declared-values";
import type { NodeInputs } from "../../model/inputs";
import { withoutMissingFlags } from "../host/flag-drift";
import { type Changes, settingsWithVariables } from "../tasks/changes";

/**
 * Restores declared values as a change of settings, whose old settings are those that the host has now. A rollback
 * therefore returns to the manual change.
 */
export function withRestoredValues(changes: Changes, inputs: NodeInputs, values: ValueDrift | undefined): Changes {
    if (values === undefined || values.restored.length === 0) return changes;
    const stored = changes.settings ?? settingsWithVariables(inputs);
    const { environment, ...settings } = withoutMissingFlags(stored, [inputs.installFlags], values.restoredFlags);
    const k0sConfig = values.restoredFields.reduce(
        (config, { path, value }) => withField(config ?? {}, path, value),
        settings.k0sConfig,
    );
    const actual = omitUndefined({ k0sConfig, environment: values.restoresEnvironment ? undefined : environment });
    return { ...changes, settings: { ...settings, ...actual }, settingsRestart: true };
}
