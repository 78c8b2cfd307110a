/** Translates the cluster's `ignoreChanges`, which Pulumi does not apply to a component's children. */
import { NODE_FIELDS } from "../../provider/inputs/schema";

/** Matches one segment of a Pulumi property path: `name`, `.name`, `["name"]`, `[0]` or `[*]`. */
const SEGMENT = /\.?([^.[]+)|\["((?:[^"\\]|\\.)*)"\]|\[(\*|\d+)\]/gy;

const SET_BY_COMPONENTS = ["cluster", "owner", "pool", "onLastController"];

/**
 * Converts a path in the cluster's `ignoreChanges` to a path in one node's inputs, or returns undefined if it does not
 * apply. `place` locates the host. For `["pools", "web", "hosts", "a"]`, the paths `pools.web.hosts.a.k0s`,
 * `pools.*.k0s` and `k0s` all give `k0s`.
 */
export function ignoredInput(path: string, place: readonly string[]): string | undefined {
    const segments = [...path.matchAll(SEGMENT)];
    const names = segments.map(([, bare, quoted, index]) => bare ?? quoted?.replaceAll('\\"', '"') ?? index ?? "");
    const fields = NODE_FIELDS[place[0] === "pools" ? "worker" : "controller"];
    const isInput = (name = ""): boolean => Object.hasOwn(fields, name) && !SET_BY_COMPONENTS.includes(name);
    // The input's name may follow the host's path, follow the path of its pool or control plane, or have no prefix.
    const depth = [place.length, place.length - 2, 0].find(
        (length) =>
            isInput(names[length]) && place.slice(0, length).every((name, at) => [name, "*"].includes(names[at] ?? "")),
    );
    if (depth === undefined) return undefined;
    return [names[depth], ...segments.slice(depth + 1).map(([text]) => text)].join("");
}
