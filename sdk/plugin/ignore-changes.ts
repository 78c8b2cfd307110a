/**
 * Pulumi does not apply a component's `ignoreChanges` option to the component's children. So the cluster component
 * translates each ignored path into a path for its node resources.
 */
import { NODE_FIELDS } from "../../provider/inputs/schema";

/** Matches one segment of a Pulumi property path: `name`, `.name`, `["name"]`, `[0]` or `[*]`. */
const PATH_SEGMENT = /\.?([^.[]+)|\["((?:[^"\\]|\\.)*)"\]|\[(\*|\d+)\]/gy;

/** The component sets these node inputs itself, so they are never ignored. */
const COMPONENT_MANAGED_INPUTS = ["cluster", "owner", "pool", "onLastController"];

/**
 * Converts `path`, an entry of the component's `ignoreChanges`, to a path in one node's inputs. Returns undefined if
 * the entry does not apply to that node.
 *
 * `hostPath` is where the component's arguments declare the node, such as `["pools", "web", "hosts", "w1"]`. For that
 * node, `pools.web.hosts.w1.k0s`, `pools.*.k0s` and `k0s` all convert to `k0s`.
 */
export function toNodeIgnorePath(path: string, hostPath: readonly string[]): string | undefined {
    const segments = [...path.matchAll(PATH_SEGMENT)];
    const names = segments.map(([, bare, quoted, index]) => bare ?? quoted?.replaceAll('\\"', '"') ?? index ?? "");
    const fields = NODE_FIELDS[hostPath[0] === "pools" ? "worker" : "controller"];
    const isInput = (name = ""): boolean => Object.hasOwn(fields, name) && !COMPONENT_MANAGED_INPUTS.includes(name);
    const startsWith = (prefix: readonly string[]): boolean =>
        prefix.every((name, position) => [name, "*"].includes(names[position] ?? ""));
    // The path of the pool or control plane is the host's path without the final `hosts.<key>`.
    const groupPath = hostPath.slice(0, -2);
    // The input may be set for the host, for its group or for the whole cluster.
    const possiblePrefixes = [hostPath, groupPath, []];
    const prefix = possiblePrefixes.find((candidate) => isInput(names[candidate.length]) && startsWith(candidate));
    if (prefix === undefined) return undefined;
    const inputName = names[prefix.length];
    const nestedSegments = segments.slice(prefix.length + 1).map(([text]) => text);
    return [inputName, ...nestedSegments].join("");
}
