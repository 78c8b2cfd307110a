/**
 * Validators for labels, annotations, taints, k0s flags and paths. Each returns an error message, or undefined if the
 * value is valid.
 */
import { parseSelector } from "../model/drains/selector";
import { isDualStack } from "./connection-validators";
import { quote } from "./shape";

const LABEL_NAME = /^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$/;
const LABEL_PREFIX = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;
const TAINT = /^([^=:]+)(=[^=:]*)?:(NoSchedule|PreferNoSchedule|NoExecute)$/;
const PATH = /^(\/[A-Za-z0-9_.@+-]+)+$/;

/** System directories, which cannot be `dataDir` or `kubeletRootDir` because a reset erases those. */
const SYSTEM_DIRECTORIES = new Set(
    "bin boot dev etc home lib lib32 lib64 media mnt opt proc root run sbin srv sys tmp usr var var/lib var/log usr/local"
        .split(" ")
        .map((name) => `/${name}`),
);

/** Flags that `installFlags` must not contain, each with the explanation for the error message. */
const RESERVED_FLAGS: Readonly<Record<string, string>> = {
    "--token-file": "pulumi-mke creates the join token and passes it to k0s",
    "--config": "use the input k0sConfig",
    "-c": "use the input k0sConfig",
    "--data-dir": "use the input dataDir",
    "--kubelet-root-dir": "use the input kubeletRootDir",
    "--enable-worker": "use the input role",
    "--single": "a single node cannot join a cluster",
    "--labels": "use the input labels",
    "--taints": "use the input taints",
    "--force": "an installed service is never overwritten",
    "--start": "the service is started by pulumi-mke",
};

const RESERVED_KUBELET_FLAGS: Readonly<Record<string, string>> = {
    "--hostname-override": "use the input nodeName",
    "--node-ip": "use the input privateAddress",
    "--node-labels": "use the input labels",
    "--register-with-taints": "use the input taints",
};

/** The kubelet keeps resetting these labels on its Node. */
export const KUBELET_LABELS = new Set(["kubernetes.io/hostname", "kubernetes.io/os", "kubernetes.io/arch"]);

export function validateLabelKey(key: string): string | undefined {
    if (KUBELET_LABELS.has(key)) return `contains ${key}, which the kubelet sets itself`;
    return isQualifiedName(key) ? undefined : `contains ${quote(key)}, which is not a label key ([prefix/]name)`;
}

/** Kubernetes keeps resetting these annotations. */
const KUBERNETES_ANNOTATIONS = new Set([
    "alpha.kubernetes.io/provided-node-ip",
    "csi.volume.kubernetes.io/nodeid",
    "node.alpha.kubernetes.io/ttl",
    "volumes.kubernetes.io/controller-managed-attach-detach",
]);

export function validateAnnotationKey(key: string): string | undefined {
    if (key.startsWith("pulumi-mke/")) return `contains ${quote(key)}, but pulumi-mke keeps its own records there`;
    if (KUBERNETES_ANNOTATIONS.has(key)) return `contains ${key}, which Kubernetes sets itself`;
    const isValid = isQualifiedName(key.replace(/[A-Z]/g, "a"));
    return isValid ? undefined : `contains ${quote(key)}, which is not an annotation key ([prefix/]name)`;
}

export function validateLabelValue(value: string): string | undefined {
    const isValid = value === "" || (value.length <= 63 && LABEL_NAME.test(value));
    return isValid ? undefined : "must be a label value: at most 63 letters, digits, -, _ and .";
}

export function validateTaint(value: string): string | undefined {
    const [, key = "", valueSuffix = ""] = TAINT.exec(value) ?? [];
    const isValid = isQualifiedName(key) && validateLabelValue(valueSuffix.slice(1)) === undefined;
    return isValid ? undefined : `must be key=value:Effect or key:Effect (${EFFECTS}), got ${quote(value)}`;
}

export function validateLabelSelector(value: string): string | undefined {
    const isValid = parseSelector(value)?.every(
        ({ key, values }) =>
            isQualifiedName(key) && values.every((selectorValue) => validateLabelValue(selectorValue) === undefined),
    );
    return isValid === true
        ? undefined
        : `must be a label selector such as "app!=storage,tier in (a,b)", got ${quote(value)}`;
}

const EFFECTS = "NoSchedule, PreferNoSchedule or NoExecute";

export function validateInstallFlag(value: string): string | undefined {
    return validateFlag(value, RESERVED_KUBELET_FLAGS);
}

/** A join token has neither `nodeName` nor `privateAddress`, because many machines share it. */
export function validateTokenInstallFlag(value: string): string | undefined {
    return validateFlag(value, {
        ...RESERVED_KUBELET_FLAGS,
        "--hostname-override": 'use nodeNameCommand, such as "hostname -f"',
        "--node-ip": "every machine would get the same address",
    });
}

/** Error messages name only the flag, because its value may be secret. */
function validateFlag(value: string, reservedKubeletFlags: typeof RESERVED_KUBELET_FLAGS): string | undefined {
    const flag = /^--?[A-Za-z][A-Za-z0-9-]*(?==|$)/.exec(value)?.[0];
    if (flag === undefined) return "must be a single k0s install flag: --name or --name=value";
    if (/[\0\r\n]/.test(value)) return `${flag}: must be a single line`;
    const reservedReason = RESERVED_FLAGS[flag];
    if (reservedReason !== undefined) return `${flag} cannot be set here: ${reservedReason}`;
    return flag === "--kubelet-extra-args" ? validateKubeletFlags(value, reservedKubeletFlags) : undefined;
}

/** k0s splits `--kubelet-extra-args` at spaces, and treats quotes as part of the value (k0s 1.36.3, flags.go). */
function validateKubeletFlags(value: string, reservedFlags: typeof RESERVED_KUBELET_FLAGS): string | undefined {
    const args = value.slice(value.indexOf("=") + 1).split(/\s+/);
    if (args.some((arg) => /(^|=)["']|["']$/.test(arg)))
        return "--kubelet-extra-args: must not contain quotes, which k0s would pass on as part of the value";
    // Allow a dual-stack `--node-ip`, which existing configurations use, although `privateAddress` accepts two
    // addresses too.
    const isAllowed = (flag: string): boolean =>
        flag === "--node-ip" && isDualStack(/--node-ip=(?<both>\S+)/.exec(value)?.groups?.["both"] ?? "");
    const reservedFlag = Object.keys(reservedFlags).find(
        (flag) => new RegExp(`[\\s=]${flag}(=|\\s|$)`).test(value) && !isAllowed(flag),
    );
    return reservedFlag === undefined
        ? undefined
        : `${reservedFlag} cannot be set in --kubelet-extra-args: ${reservedFlags[reservedFlag]}`;
}

export function validateDirectory(value: string): string | undefined {
    const reason = validateFilePath(value);
    if (reason !== undefined) return reason;
    return SYSTEM_DIRECTORIES.has(value) ? `must not be ${value}: a reset erases this directory` : undefined;
}

export function validateFilePath(value: string): string | undefined {
    if (PATH.test(value) && !/\/\.\.?(\/|$)/.test(value)) return undefined;
    return `must be an absolute path without spaces, "..", or a slash at the end, got ${quote(value)}`;
}

function isQualifiedName(key: string): boolean {
    const [name = "", prefix, ...extraSegments] = key.split("/").reverse();
    if (extraSegments.length > 0 || name.length > 63 || !LABEL_NAME.test(name)) return false;
    return prefix === undefined || (prefix.length <= 253 && LABEL_PREFIX.test(prefix));
}
