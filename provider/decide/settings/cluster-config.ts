import { isDeepStrictEqual } from "node:util";
import { type ConfigEdit, applyEdit, readReplacedValues } from "../../model/settings/config-edit";
import {
    type Field,
    type FieldPath,
    formatPath,
    listFields,
    readField,
    withField,
} from "../../model/settings/config-fields";
import type { RawObject } from "../../model/raw-object";
import { isClusterWideField } from "../../model/settings/table";

/**
 * Applies an edit of `k0sConfig` to the ClusterConfig object of k0s's dynamic configuration. Administrators edit that
 * object directly, so a field that the program has not changed keeps its current value.
 */
export function editClusterConfig(current: RawObject, edit: ConfigEdit): RawObject {
    const isUnchanged = (path: FieldPath): boolean =>
        [edit.lastGood, ...edit.attempted].every((config) =>
            isDeepStrictEqual(readField(config, path), readField(edit.desired, path)),
        );
    const isFileOnly = (path: FieldPath): boolean => !isClusterWideField(formatPath(path));
    const desired = listFields(edit.desired)
        .filter(({ path }) => isFileOnly(path))
        .reduce((config, { path }) => withField(config, path, undefined), edit.desired ?? {});
    const { config: edited } = applyEdit(current, { ...edit, desired }, current);
    // A run that was killed before Pulumi saved its state has changed a field without `edit` showing it.
    const { values } = readReplacedValues(current);
    const wasAppliedDifferently = ({ path, value }: Field): boolean =>
        values.some(
            (record) => isDeepStrictEqual(record.path, path) && !isDeepStrictEqual(record.applied ?? null, value),
        );
    return listFields(desired)
        .filter((field) => isUnchanged(field.path) && !wasAppliedDifferently(field))
        .reduce((config, { path }) => withField(config, path, readField(current, path)), edited);
}
