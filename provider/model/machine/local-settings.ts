/** The settings that belong to one node, and that a new node gets only if the program declares them (safety.md 43). */

/** The kinds of setting, each with the input that declares it. */
export const INPUT_BY_KIND = {
    label: "labels",
    annotation: "annotations",
    taint: "taints",
    flag: "installFlags",
    "kubelet argument": "installFlags",
    "data directory": "dataDir",
    "kubelet directory": "kubeletRootDir",
    variable: "environment",
    "containerd drop-in": "files",
    "systemd drop-in": "files",
    "static pod": "files",
} as const;

export type SettingKind = keyof typeof INPUT_BY_KIND;

export interface LocalSetting {
    readonly kind: SettingKind;
    /** A label's or an annotation's key, a taint's `key:Effect`, a flag's or a variable's name, or a path. */
    readonly name: string;
    /** The SHA-256 of a file. Empty for a directory, and for a variable, whose value may be secret. */
    readonly value: string;
    /** The file on the host that holds the setting, if `files` could declare that file. */
    readonly path?: string;
    /** The kubelet's directory has its default place in the data directory, so `dataDir` decides it too. */
    readonly followsDataDir?: boolean;
    /** What a containerd drop-in enables. */
    readonly features?: RuntimeFeatures;
    /** The files that a flag names, and that `files` does not declare. */
    readonly namedFiles?: readonly NamedFile[];
}

export interface NamedFile {
    readonly path: string;
    readonly mode: number;
    readonly user: string;
    readonly group: string;
}

export interface RuntimeFeatures {
    /** The handlers that a RuntimeClass can name. */
    readonly handlers: readonly string[];
    readonly enablesSelinux: boolean;
}

/** A setting that a new node lacks, or would lack. */
export interface LackingSetting extends LocalSetting {
    /** The new node declares this label with another value. That is intended, unless something needs the old one. */
    readonly isOverridden?: true;
    /** What depends on it, as a clause such as "DaemonSet default/ingress selects it". */
    readonly neededBy?: string;
}
