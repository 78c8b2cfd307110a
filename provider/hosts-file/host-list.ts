/**
 * A "hosts file" is a YAML file that lists a cluster's machines. Several formats are supported, such as k0sctl.yaml.
 * Each format's reader produces a `HostList`, so that later steps do not depend on the format.
 */
import type { FoundFile } from "../adapters/local/find-files";
import type { Path } from "../adapters/local/yaml-text";
import type { RawObject } from "../model/raw-object";
import type { NodeKind } from "../model/inputs";

/** One host of the file, translated to the inputs of a node resource. */
export interface HostEntry {
    /** The entry's location in the YAML document. */
    readonly yamlPath: Path;
    readonly kind: NodeKind;
    /** The resource name, if the file gives one. */
    readonly name: string | undefined;
    /**
     * The node's inputs, except `cluster`. Local paths are not resolved yet, and a connection may have `keyPath`
     * instead of `privateKey`.
     */
    readonly inputs: RawObject;
}

export interface HostList {
    /** The input `cluster`, as far as the file specifies it. */
    readonly cluster: RawObject;
    readonly hosts: readonly HostEntry[];
    /**
     * Returns the YAML paths that an input may have been read from, most likely first, so that an error can point at
     * the right line. `host` is the entry's `yamlPath`. `input` is a path such as `["connection", "port"]`.
     */
    readonly findSourcePaths: (host: Path, input: Path) => readonly Path[];
    /** Whether `k0s.localPath` is relative to the file. Otherwise it is relative to the Pulumi project. */
    readonly resolvesBinaryPath: boolean;
    /** The k0s version in a file of k0sctl or mkectl, which that tool applies. */
    readonly foreignVersion?: string | undefined;
}

/** A node as a program would declare it. */
export interface NodeDefinition {
    readonly kind: NodeKind;
    /** The resource name. */
    readonly name: string;
    /** The resource arguments, including private keys, without defaults. */
    readonly args: RawObject & { readonly host: string };
}

/** Access to the local files that a hosts file refers to. Paths are given as written in it. */
export interface LocalFiles {
    /**
     * Reads a private key, and throws if the file is unreadable. Returns undefined during `pulumi-mke convert`, because
     * the generated program reads the keys itself.
     */
    readonly readKey: (path: string) => string | undefined;
    /** Undefined if the file cannot be read. */
    readonly isPublicKey?: (path: string) => boolean | undefined;
    readonly resolvePath: (path: string) => string;
    /** Lists the files under `base` that match a glob. Returns undefined if `base` is not accessible. */
    readonly findFiles?: (base: string, pattern: string) => readonly FoundFile[] | undefined;
}

/** The value at a path, or undefined. */
export function valueAt(value: unknown, path: Path): unknown {
    return path.reduce<unknown>(
        (parent, step) =>
            typeof parent === "object" && parent !== null && Object.hasOwn(parent, step)
                ? (parent as RawObject)[step]
                : undefined,
        value,
    );
}
