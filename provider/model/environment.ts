import { createHash } from "node:crypto";
import type { NodeInputs } from "./inputs";

type Variables = NodeInputs["environment"];

/** The service's environment file, in a form that systemd and a shell read alike. Undefined if there are no variables. */
export function environmentText(variables: Variables): string | undefined {
    const lines = Object.keys(variables)
        .sort()
        .map((name) => `${name}="${(variables[name] ?? "").replace(/["\\`$]/g, "\\$&")}"\n`);
    return lines.length === 0 ? undefined : lines.join("");
}

/** SHA-256 of that file. Its content is never recorded. */
export function environmentHash(variables: Variables): string | undefined {
    const text = environmentText(variables);
    return text === undefined ? undefined : createHash("sha256").update(text).digest("hex");
}
