import { isDeepStrictEqual } from "node:util";
import type { Path } from "../adapters/local/yaml-text";
import { NODE_FIELDS } from "../inputs/schema";
import { silent } from "../inputs/shape";
import { UNKNOWN } from "../model/bag";
import type { Diagnostic } from "./diagnostics";
import type { DescribedNode } from "./listed";
import type { InterpretedHostsFile } from "./strict";
import { fieldFor, problemsOf, stepsOf } from "./validate";

/**
 * A difference between how release 0.2.0 read a hosts file and how `strict: true` reads it. The message completes the
 * sentence "the strict reading …".
 */
export interface Correction extends Diagnostic {
    /** Whether it would drain and reset an existing node. */
    readonly isDestructive: boolean;
}

/** The inputs whose change may restart k0s. */
const RESTARTING = ["installFlags", "environment", "taints", "files"];

/** Messages name inputs but never their values, which may be secret. */
export function correctionsOf(legacy: InterpretedHostsFile, strict: InterpretedHostsFile): Correction[] {
    const corrected = new Map(strict.listed.hosts.map(({ at }, index) => [at.join(), strict.nodes[index]]));
    const correction = (path: Path, message: string, isDestructive: boolean): Correction => ({
        ...legacy.document.textPositionOf(path),
        path,
        message,
        isDestructive,
    });
    return legacy.listed.hosts.flatMap(({ at }, index) => {
        const [before, after] = [legacy.nodes[index], corrected.get(at.join())];
        if (before === undefined || after === undefined) {
            return [
                correction(
                    [...at, "reset"],
                    "leaves out the host with reset: true, which drains and resets an existing node",
                    true,
                ),
            ];
        }
        return changedInputs(before, after).map((input) => {
            const replaces = input === "name" || NODE_FIELDS[before.kind][input]?.effect === "replace";
            const restart = RESTARTING.includes(input) ? ", which may restart k0s on an existing node" : "";
            const effect = replaces ? ", which replaces (drains and resets) an existing node" : restart;
            return correction(
                fieldFor(legacy.listed, legacy.document, at, [input]),
                `changes ${input}${effect}`,
                replaces,
            );
        });
    });
}

function changedInputs(before: DescribedNode, after: DescribedNode): string[] {
    const changed = Object.keys({ ...before.args, ...after.args }).filter(
        (input) => input !== "cluster" && !isDeepStrictEqual(withDefaults(before, input), withDefaults(after, input)),
    );
    if (before.name !== after.name && !changed.includes("nodeName")) changed.push("name");
    if (changed.length === 0) return [];
    // Ignore invalid inputs: they could never be deployed, so no existing node has them.
    const invalid = [before, after]
        .flatMap(({ kind, args }) => problemsOf(kind, { ...args, cluster: UNKNOWN }))
        .map(({ property }) => stepsOf(property)[0]);
    return changed.filter((input) => !invalid.includes(input));
}

function withDefaults({ kind, args }: DescribedNode, input: string): unknown {
    const field = NODE_FIELDS[kind][input];
    const value = args[input] ?? field?.fallback;
    return value === undefined ? undefined : field?.shape(value, input, silent);
}
