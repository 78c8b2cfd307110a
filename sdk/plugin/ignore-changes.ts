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
    // Try three prefixes before the input's name: the host's path, the path of the pool or control plane (`hostPath`
    // without the final `hosts.<key>`), and no prefix.
    const prefixLength = [hostPath.length, hostPath.length - 2, 0].find(
        (length) =>
            isInput(names[length]) &&
            hostPath.slice(0, length).every((name, position) => [name, "*"].includes(names[position] ?? "")),
    );
    if (prefixLength === undefined) return undefined;
    return [names[prefixLength], ...segments.slice(prefixLength + 1).map(([text]) => text)].join("");
}
