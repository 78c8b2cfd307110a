/** The files that flags name. A flag is of no use on a new node without them, and the kubelet may not even start. */
import type { NodeInputs } from "../../model/inputs";
import type { LocalSetting } from "../../model/machine/local-settings";
import { checkReservedPath } from "../../model/machine/reserved-paths";
import { referencesInFlags } from "../host/reset-files";

/** The kubelet's flags that may name a directory of input files. */
const DIRECTORY_FLAG = /^--(config-dir|image-credential-provider-(config|bin-dir))$/;
/** Each host has its own, or a component writes it. */
const HOST_FILE = /^\/etc\/resolv\.conf$|^\/var\/(run|log)\/|\.log$/;

export interface NamedPath {
    readonly path: string;
    readonly mayBeDirectory: boolean;
}

export function listNamedPaths({ kind, name, value }: LocalSetting): NamedPath[] {
    if (kind !== "flag" && kind !== "kubelet argument") return [];
    return referencesInFlags([`${name}=${value}`]).map(({ from, path }) => ({
        path,
        mayBeDirectory: DIRECTORY_FLAG.test(from),
    }));
}

/** True if `files` does not have the path yet, but should and may. */
export function shouldDeclare(path: string, inputs: NodeInputs): boolean {
    return !(path in inputs.files) && !HOST_FILE.test(path) && checkReservedPath(path, { ...inputs }) === undefined;
}
