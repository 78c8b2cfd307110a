/** The settings that apply to a node in this run, if they depend on more of the program than the node's own inputs. */
import { isDeepStrictEqual } from "node:util";
import type { NodeInputs } from "../model/inputs";
import { objectOrEmpty, type RawObject } from "../model/raw-object";
import type { NodeOutputs } from "../state/outputs";
import type { Program } from "./program";

/**
 * The program's current `drain` settings for a stored node, without defaults. They come from the node's resource
 * or, if the node was dropped from `hosts`, from its former component. Undefined if neither is known.
 */
export function explicitDrain(program: Program, node: NodeOutputs): RawObject | undefined {
    const component = program.findComponentThatDropped(node);
    return program.declarationOf(node)?.drain ?? (component && objectOrEmpty(component.settings["drain"]));
}

/**
 * The component's current hooks that are safe to apply to a stored node, say w1.
 * - If Pulumi has checked w1's resource, the hooks that w1 overrides are omitted. An override in the current
 *   program may be meant for w1's replacement machine.
 * - Otherwise, for example if w1 was dropped from `hosts`, `beforeRemove` is omitted. The `beforeRemove` in w1's
 *   state may be a safeguard specific to w1, and must not be overwritten.
 */
export function sharedHooks(program: Program, node: NodeOutputs): RawObject {
    const checked = program.declarationOf(node);
    const component = program.components.find(program.resourceOf(node)?.component);
    const hooks = objectOrEmpty((component ?? program.findComponentThatDropped(node))?.settings["hooks"]);
    const isShared = ([hook, commands]: [string, unknown]): boolean =>
        checked ? isDeepStrictEqual(objectOrEmpty(checked.inputs["hooks"])[hook], commands) : hook !== "beforeRemove";
    return Object.fromEntries(Object.entries(hooks).filter(isShared));
}

/**
 * Raises the default `cluster.maxControllers`, because new controllers may join before old controllers leave. For
 * example, replacing all three hosts of a control plane needs room for three extra controllers (the surge). For a
 * standalone resource, the limit is doubled during its replacement, and otherwise raised by the controllers that the
 * program drops. An explicit limit is never raised.
 */
export function withSurgeLimit(program: Program, inputs: NodeInputs): NodeInputs {
    if (!program.usesDefaultMaxControllers(inputs)) return inputs;
    const { cluster } = inputs;
    const limit = cluster.maxControllers;
    const surge =
        program.componentOf(inputs)?.hosts.length ??
        (program.replacements.isSuccessor(inputs) ? limit : program.droppedControllerCount);
    // Keep the limit if the program lists more controllers than it allows, because that excess is not temporary.
    return surge > limit ? inputs : { ...inputs, cluster: { ...cluster, maxControllers: limit + surge } };
}
