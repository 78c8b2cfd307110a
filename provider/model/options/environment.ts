import { sha256Hex } from "../../basics/hash";
import type { NodeInputs } from "../inputs";

type Variables = NodeInputs["environment"];

/** The service's environment file, in syntax valid for both systemd and a shell. Undefined without variables. */
export function renderEnvironmentFile(variables: Variables): string | undefined {
    const lines = Object.keys(variables)
        .sort()
        .map((name) => `${name}="${(variables[name] ?? "").replace(/["\\`$]/g, "\\$&")}"\n`);
    return lines.length === 0 ? undefined : lines.join("");
}

/** The SHA-256 of the service's environment file. Only this hash is recorded, never the content. */
export function environmentHash(variables: Variables): string | undefined {
    const text = renderEnvironmentFile(variables);
    return text === undefined ? undefined : sha256Hex(text);
}
