import { adviceText, isFailure, MAY_PASS, type MkeError, NO_CONNECTION } from "./errors";

/**
 * Adds a general next step to an error that has neither advice nor a runbook section. Adapters do not know what their
 * callers will advise, so this is called last, where an error is about to be shown. A caller whose advice is only an
 * alternative, such as keeping a node, calls it before adding that advice.
 */
export function withNextStep<T>(error: T): T {
    if (!isFailure(error) || error.topic !== undefined || error.diagnosis.advice !== undefined) return error;
    const step = nextStepOf(error);
    return step === undefined ? error : error.withAddedAdvice(step);
}

/** A refusal or an invalid input has no general fix. Its own message must state one. */
function nextStepOf(error: MkeError): string | undefined {
    const { host } = error.details;
    if (isFailure(error, MAY_PASS, NO_CONNECTION, "lock")) {
        return adviceText([
            "Run the command again.",
            `If the error returns, check that ${host ?? "each controller"} is reachable by SSH, and read k0s's ` +
                "log there (`journalctl -u k0scontroller -u k0sworker`).",
        ]);
    }
    if (isFailure(error, "command-failed"))
        return `Fix the cause on ${host ?? "the host"}, then run the command again.`;
    if (isFailure(error, "api-rejected")) return "Fix what the response reports, then run the command again.";
    if (isFailure(error, "local-file"))
        return "Check the path, its permissions and the free space on this machine, then run the command again.";
    return undefined;
}
