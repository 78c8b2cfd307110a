/** Translates the cluster's `ignoreChanges`, which Pulumi does not apply to a component's children. */
import { NODE_FIELDS } from "../../provider/inputs/schema";

/** Matches one segment of a Pulumi property path: `name`, `.name`, `["name"]`, `[0]` or `[*]`. */
const PATH_SEGMENT = /\.?([^.[]+)|\["((?:[^"\\]|\\.)*)"\]|\[(\*|\d+)\]/gy;

const COMPONENT_MANAGED_INPUTS = ["cluster", "owner", "pool", "onLastController"];

/**
 * Converts a path in the cluster's `ignoreChanges` to a path in one node's inputs, or returns undefined if it does not
 * apply. `hostPath` locates the host. For `["pools", "web", "hosts", "a"]`, the paths `pools.web.hosts.a.k0s`,
 * `pools.*.k0s` and `k0s` all give `k0s`.
 */
export function toNodeIgnorePath(path: string, hostPath: readonly string[]): string | undefined {
    const segments = [...path.matchAll(PATH_SEGMENT)];
    const names = segments.map(([, bare, quoted, index]) => bare ?? quoted?.replaceAll('\\"', '"') ?? index ?? "");
    const fields = NODE_FIELDS[hostPath[0] === "pools" ? "worker" : "controller"];
    const isInput = (name = ""): boolean => Object.hasOwn(fields, name) && !COMPONENT_MANAGED_INPUTS.includes(name);
    // The input's name may follow the host's path, follow the path of its pool or control plane, or have no prefix.
    const prefixLength = [hostPath.length, hostPath.length - 2, 0].find(
        (length) =>
            isInput(names[length]) &&
            hostPath.slice(0, length).every((name, position) => [name, "*"].includes(names[position] ?? "")),
    );
    if (prefixLength === undefined) return undefined;
    return [names[prefixLength], ...segments.slice(prefixLength + 1).map(([text]) => text)].join("");
}
