import type { FoundFile } from "../adapters/local/find-files";
import type { Path } from "../adapters/local/yaml-text";
import type { Bag } from "../model/bag";
import type { NodeKind } from "../model/inputs";

/** A host entry of any format, translated to node inputs. */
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
    readonly inputs: Bag;
}

export interface HostList {
    /** The input `cluster`, as far as the file specifies it. */
    readonly cluster: Bag;
    readonly hosts: readonly HostEntry[];
    /** Returns the fields of the file that a host's input may have been read from, most likely first. */
    readonly findSourcePaths: (host: Path, input: Path) => readonly Path[];
    /** Whether `k0s.localPath` is relative to the file. Otherwise it is relative to the Pulumi project. */
    readonly resolvesBinaryPath: boolean;
}

/** A node as a program would declare it. */
export interface NodeDefinition {
    readonly kind: NodeKind;
    /** The resource name. */
    readonly name: string;
    /** The resource arguments, including private keys, without defaults. */
    readonly args: Bag & { readonly host: string };
}

/** Access to the local files that a hosts file refers to. Paths are given as written in it. */
export interface LocalFiles {
    /** Returns a private key, or undefined if keys are not needed. Throws if the file is unreadable. */
    readonly readKey: (path: string) => string | undefined;
    /** Undefined if the file cannot be read. */
    readonly isPublicKey?: (path: string) => boolean | undefined;
    readonly resolvePath: (path: string) => string;
    readonly findFiles?: (base: string, pattern: string) => readonly FoundFile[] | undefined;
}

/** The value at a path, or undefined. */
export function valueAt(value: unknown, path: Path): unknown {
    return path.reduce<unknown>(
        (parent, step) =>
            typeof parent === "object" && parent !== null && Object.hasOwn(parent, step)
                ? (parent as Bag)[step]
                : undefined,
        value,
    );
}

export function undefinedIfEmpty<T extends object>(collection: T): T | undefined {
    return Object.keys(collection).length === 0 ? undefined : collection;
}
