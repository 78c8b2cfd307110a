/** Translates the cluster's `ignoreChanges`, which Pulumi does not apply to a component's children. */
import { NODE_FIELDS } from "../../provider/inputs/schema";

/** `name`, `.name`, `["name"]` or `[*]`. */
const SEGMENT = /\.?([^.[]+)|\["((?:[^"\\]|\\.)*)"\]|\[(\*|\d+)\]/gy;

const SET_BY_COMPONENTS = ["cluster", "owner", "pool", "onLastController"];

/**
 * The part of `path` that names an input of the host at `place`, such as `["pools", "web", "hosts", "a"]`. A path may start that input
 * at the host, at its pool or control plane, or at the cluster.
 */
export function ignoredInput(path: string, place: readonly string[]): string | undefined {
    const segments = [...path.matchAll(SEGMENT)];
    const names = segments.map(([, bare, quoted, index]) => bare ?? quoted?.replaceAll('\\"', '"') ?? index ?? "");
    const fields = NODE_FIELDS[place[0] === "pools" ? "worker" : "controller"];
    const isInput = (name = ""): boolean => Object.hasOwn(fields, name) && !SET_BY_COMPONENTS.includes(name);
    const depth = [place.length, place.length - 2, 0].find(
        (length) =>
            isInput(names[length]) && place.slice(0, length).every((name, at) => [name, "*"].includes(names[at] ?? "")),
    );
    if (depth === undefined) return undefined;
    return [names[depth], ...segments.slice(depth + 1).map(([text]) => text)].join("");
}
