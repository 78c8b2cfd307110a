/** Finds the edits of k0s.yaml that would cut a controller off from its cluster or its data at its next start. */
import { usesDynamicConfig } from "../../model/machine/flags";
import { isMissing, isObject, stringify } from "../../model/raw-object";
import { formatPath, listFields, readField } from "../../model/settings/config-fields";
import { DEFAULT_VALUES, findSettingRow, isReadAtStart } from "../../model/settings/table";

interface Configs {
    readonly file: unknown;
    /** What k0s has loaded. It includes k0s's defaults, so a field that the file omits shows nothing. */
    readonly running: unknown;
    /** `k0sConfig`, whose fields are compared with the program instead. */
    readonly declared: unknown;
}

/** Returns the names of the fields. `args` are those of the controller's service. */
export function findPendingFixedEdits({ file, running, declared }: Configs, args: readonly string[]): string[] {
    return listFields(file).flatMap(({ path, value }) => {
        const name = formatPath(path);
        const loaded = readField(running, path);
        const isFixed = name === "spec.api.address" || findSettingRow(name)?.effect === "fixed";
        const isIgnored = usesDynamicConfig(args) && !isReadAtStart(name);
        // k0s replaces an empty value with its default.
        const isComparable = Boolean(value) && !isObject(value) && !isMissing(loaded);
        const isEdited = isComparable && stringify(value) !== stringify(loaded);
        return isFixed && isEdited && !isIgnored && readField(declared, path) === undefined ? [name] : [];
    });
}

/** The fields that k0s never fills in by itself. */
const WITHOUT_DEFAULT = /\.(extraArgs|rawArgs)\b|^spec\.(workerProfiles|featureGates|extensions\.helm\.charts)\b/;

/** True if the `running` configuration has a value that only a k0s.yaml can have set. */
export function wasLoadedFromFile(running: unknown): boolean {
    return listFields(running).some(({ path, value }) => {
        const name = formatPath(path);
        if (isMissing(value) || value === "") return false;
        if (DEFAULT_VALUES.has(name)) return value !== DEFAULT_VALUES.get(name);
        return WITHOUT_DEFAULT.test(name) && (typeof value !== "object" || Object.keys(value).length > 0);
    });
}
