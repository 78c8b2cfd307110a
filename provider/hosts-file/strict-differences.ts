import { isDeepStrictEqual } from "node:util";
import { NODE_FIELDS } from "../inputs/schema";
import { ignoreProblems } from "../inputs/shape";
import { UNKNOWN } from "../model/raw-object";
import type { Diagnostic } from "./diagnostics";
import type { NodeDefinition } from "./host-list";
import type { InterpretedHostsFile } from "./strict";
import { findSourceField, findInputProblems, parsePropertyPath } from "./validate";

/**
 * A hosts file, such as k0sctl.yaml, can be read in two ways. The legacy reading keeps the bugs of pulumi-mke 0.2.0,
 * because existing stacks have stored the resulting inputs. The strict reading (`strict: true`) has none of those bugs.
 *
 * This describes one effect of switching to the strict reading. `message` completes the sentence "the strict reading
 * …".
 */
export interface StrictModeDifference extends Diagnostic {
    /** True if the switch would drain and reset an existing node. */
    readonly isDestructive: boolean;
}

/** The inputs whose change may restart k0s. */
const RESTARTING_INPUTS = ["installFlags", "environment", "taints", "files"];

/** Lists what `strict: true` would change. Messages name inputs but never their values, which may be secret. */
export function findStrictModeDifferences(
    legacy: InterpretedHostsFile,
    strict: InterpretedHostsFile,
): StrictModeDifference[] {
    const strictNodesByPath = new Map(
        strict.hostList.hosts.map(({ yamlPath }, index) => [yamlPath.join(), strict.nodes[index]]),
    );
    return legacy.hostList.hosts.flatMap(({ yamlPath }, index): StrictModeDifference[] => {
        const legacyNode = legacy.nodes[index];
        const strictNode = strictNodesByPath.get(yamlPath.join());
        // The strict reading omits a host that has k0sctl's `reset: true`, so Pulumi would delete its node.
        if (legacyNode === undefined || strictNode === undefined) {
            const path = [...yamlPath, "reset"];
            const message = "leaves out the host with reset: true, which drains and resets an existing node";
            return [{ ...legacy.document.textPositionOf(path), path, message, isDestructive: true }];
        }
        return changedInputs(legacyNode, strictNode).map((input) => {
            const effect = describeInputChange(legacyNode, input);
            const path = findSourceField(legacy.hostList, legacy.document, yamlPath, [input]);
            return { ...legacy.document.textPositionOf(path), path, ...effect };
        });
    });
}

function describeInputChange({ kind }: NodeDefinition, input: string): { message: string; isDestructive: boolean } {
    const replacesNode = input === "name" || NODE_FIELDS[kind][input]?.effect === "replace";
    if (replacesNode)
        return {
            message: `changes ${input}, which replaces (drains and resets) an existing node`,
            isDestructive: true,
        };
    const restartNote = RESTARTING_INPUTS.includes(input) ? ", which may restart k0s on an existing node" : "";
    return { message: `changes ${input}${restartNote}`, isDestructive: false };
}

function changedInputs(legacyNode: NodeDefinition, strictNode: NodeDefinition): string[] {
    const changed = Object.keys({ ...legacyNode.args, ...strictNode.args }).filter(
        (input) =>
            input !== "cluster" &&
            !isDeepStrictEqual(normalizedInputValue(legacyNode, input), normalizedInputValue(strictNode, input)),
    );
    if (legacyNode.name !== strictNode.name && !changed.includes("nodeName")) changed.push("name");
    if (changed.length === 0) return [];
    // Ignore invalid inputs: they could never be deployed, so no existing node has them. `UNKNOWN` is Pulumi's
    // placeholder for an unresolved value, and skips the validation of `cluster`.
    const invalidInputs = [legacyNode, strictNode]
        .flatMap(({ kind, args }) => findInputProblems(kind, { ...args, cluster: UNKNOWN }))
        .map(({ property }) => parsePropertyPath(property)[0]);
    return changed.filter((input) => !invalidInputs.includes(input));
}

/** The input's value with all defaults applied. The validator `field.shape` fills in the nested defaults. */
function normalizedInputValue({ kind, args }: NodeDefinition, input: string): unknown {
    const field = NODE_FIELDS[kind][input];
    const value = args[input] ?? field?.fallback;
    return value === undefined ? undefined : field?.shape(value, input, ignoreProblems);
}
