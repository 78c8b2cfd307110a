import { type ErrorDetails, RefusedError, nothingChangedNote } from "../../basics/errors";
import type { InstallContext } from "../operation";

/** Refuses new k0s settings before they are written. */
export function settingsRefusal(
    { inputs, wasAlreadyChanged }: Pick<InstallContext, "inputs" | "wasAlreadyChanged">,
    what: string,
    details: Partial<ErrorDetails> = {},
): RefusedError {
    return new RefusedError({
        stage: "comparing k0s settings",
        host: inputs.host,
        what,
        concern: "k0s-settings",
        ...details,
        advice: [details.advice, nothingChangedNote(wasAlreadyChanged)],
    });
}
