/**
 * Finds the settings that point API clients at one specific controller's address. Values may be secret, so only their
 * keys are reported.
 */
import { formatMessage } from "../../basics/message";
import { isIPv6 } from "node:net";
import { normalizeAddress, haveCommonAddress } from "../../model/addresses";
import { objectOrEmpty, isObject } from "../../model/raw-object";
import type { DaemonSet } from "../../model/checks/system-pods";

/**
 * These settings are expected to contain a controller's address. Workers that depend on `externalAddress` are checked
 * separately (safety.md 20).
 */
const IGNORED_SETTINGS =
    /^spec\.(api\.(address|sans|externalAddress)|storage\.etcd\.peerAddress|network\.controlPlaneLoadBalancing)\b/;

/** The paths in a k0s configuration whose text contains one of the addresses. */
export function settingsWithAddress(addresses: readonly string[], value: unknown, path = ""): string[] {
    if (IGNORED_SETTINGS.test(path) || /^(metadata|status)$/.test(path)) return [];
    if (Array.isArray(value)) {
        return value.flatMap((item, index) => {
            const { name } = objectOrEmpty(item);
            return settingsWithAddress(addresses, item, `${path}[${typeof name === "string" ? name : index}]`);
        });
    }
    if (isObject(value)) {
        return Object.entries(value).flatMap(([key, item]) =>
            settingsWithAddress(addresses, item, path === "" ? key : `${path}.${key}`),
        );
    }
    if (typeof value !== "string") return [];
    const lines = value
        .split("\n")
        .filter((line) => !/^\s*#/.test(line) && addresses.some((address) => containsAddress(line, address)));
    // Helm values are YAML within a string.
    const keys = lines.map((line) => /^\s*([A-Za-z][\w.-]*):\s/.exec(line)?.[1]);
    return [...new Set(keys.map((key) => (key === undefined ? path : `${path} (${key})`)))];
}

/** The paths that contain one of the addresses in `before`, and none in `after`. */
export function findCorrectedSettings(addresses: readonly string[], before: unknown, after: unknown): string[] {
    const remaining = settingsWithAddress(addresses, after);
    return settingsWithAddress(addresses, before).filter((path) => !remaining.includes(path));
}

/** The DaemonSets that use one of the addresses as their API server. k0s never sets that variable by itself. */
export function daemonSetsWithAddress(addresses: readonly string[], daemonSets: readonly DaemonSet[]): string[] {
    return daemonSets
        .filter(({ apiHost }) => apiHost !== undefined && haveCommonAddress([apiHost], addresses))
        .map(({ name }) => `DaemonSet ${name} (KUBERNETES_SERVICE_HOST)`);
}

export function containsAddress(text: string, address: string): boolean {
    const words = text.split(isIPv6(address) ? /[^\w:]+/ : /[^\w.-]+/);
    return words.some((word) => word !== "" && normalizeAddress(word) === normalizeAddress(address));
}

export function pinnedAddressWarning(host: string, usages: readonly string[]): string | undefined {
    if (usages.length === 0) return undefined;
    return formatMessage({
        what: `the address of ${host} is still used by clients of the API`,
        evidence: [usages, "They fail once this controller is removed, unless another takes its address."],
        advice: "Point them at a load balancer, or at a controller that stays.",
    });
}
