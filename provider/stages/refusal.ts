import { type ErrorDetails, nothingChangedNote, RefusedError } from "../basics/errors";
import type { InstallContext } from "./operation";

/** The error of a check on the node's host. Its advice ends by stating whether the node had already been changed. */
export function hostRefusal(
    { target, wasAlreadyChanged }: Pick<InstallContext, "target" | "wasAlreadyChanged">,
    details: ErrorDetails,
): RefusedError {
    const advice = [details.advice, nothingChangedNote(wasAlreadyChanged)];
    return new RefusedError({ host: target.address, ...details, advice });
}
