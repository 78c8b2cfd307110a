import { type ErrorDetails, RefusedError, nothingChangedNote } from "../../basics/errors";
import type { HostOperation } from "../operation";

/** Refuses new k0s settings before they are written. */
export function settingsRefusal(
    { target, wasAlreadyChanged }: HostOperation,
    what: string,
    details: Partial<ErrorDetails> = {},
): RefusedError {
    return new RefusedError({
        stage: "comparing k0s settings",
        host: target.address,
        what,
        advice: nothingChangedNote(wasAlreadyChanged),
        topic: "k0s-settings",
        ...details,
    });
}
