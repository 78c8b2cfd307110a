import type { NodeSettings } from "../../model/host";
import { splitFlag } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import { redactToSingleLine } from "../../model/options/secrets";

/**
 * Redacts all user-supplied values from a k0s validation error, because Pulumi does not reveal which are secrets. k0s
 * 1.36.3 prints each value in double quotes. The name of the field or flag next to it is kept.
 */
export function redactUserValues(
    message: string,
    { installFlags, k0sConfig }: Pick<NodeSettings, "installFlags" | "k0sConfig">,
): string {
    const userValues = [...installFlags.map((flag) => splitFlag(flag).value), ...collectStrings(k0sConfig)];
    const quotedValues = new Set(userValues.flatMap(valueAndElements).map((text) => JSON.stringify(text)));
    return message.replace(/"(?:[^"\\\n]|\\.)*"/g, (text) => (quotedValues.has(text) ? '"…"' : text));
}

/** Makes a line of a component's log or status safe to print. */
export function redactComponentMessage(message: string, inputs: NodeInputs): string {
    return redactToSingleLine(redactUserValues(message, inputs), inputs);
}

/** k0s may quote a single element of a list-valued flag. */
function valueAndElements(value: string): string[] {
    return [value, ...value.split(/[,\s]+/), ...value.split(/[,=\s]+/)];
}

function collectStrings(value: unknown): string[] {
    if (typeof value === "string") return [value];
    return typeof value === "object" && value !== null ? Object.values(value).flatMap(collectStrings) : [];
}
