import { apiGroupOf, type ObjectId } from "../../model/machine/manifest-files";
import { isList, objectOrEmpty, stringify } from "../../model/raw-object";
import { parseYamlText, YamlSyntaxError } from "../local/yaml-text";

/** The objects that a manifest describes. Undefined if it cannot be parsed here, although k0s may still apply it. */
export function parseManifestObjects(content: Buffer): ObjectId[] | undefined {
    try {
        const documents = parseYamlText(content.toString("utf8"), { allowsDuplicateKeys: true });
        return documents.flatMap(({ verbatim }) => objectsIn(verbatim));
    } catch (error) {
        if (error instanceof YamlSyntaxError) return undefined;
        throw error;
    }
}

/** The items of a typed list, such as a RoleList, may omit their kind and API version. */
function objectsIn(document: unknown, defaults: object = {}): ObjectId[] {
    const { apiVersion = "", kind = "", metadata, items } = objectOrEmpty({ ...defaults, ...objectOrEmpty(document) });
    if (isList(items))
        return items.flatMap((item) => objectsIn(item, { apiVersion, kind: stringify(kind).replace(/List$/, "") }));
    const { namespace = "", name = "" } = objectOrEmpty(metadata);
    const group = apiGroupOf(stringify(apiVersion));
    return [{ group, kind: stringify(kind), namespace: stringify(namespace), name: stringify(name) }];
}
