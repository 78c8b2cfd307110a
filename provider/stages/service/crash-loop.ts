import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import type { Deadline } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { mayLackQuorum, quoteStartErrors } from "../../decide/host/k0s-log";
import { adviceForEtcd, type EtcdPeer } from "../../decide/host/startup-diagnosis";
import { redactSecrets } from "../../model/options/secrets";
import type { InstallContext } from "../operation";

/** Enough to reach back to the previous attempt. */
const JOURNAL_LINES = 1500;
/** Quoted if no line of the journal is recognised as an error. */
const LAST_LINES = 20;

/**
 * Throws if the k0s service has failed or has restarted `restarts` times, because further waiting is pointless. The
 * error quotes the errors in the journal. systemd restarts k0s every 10 s.
 */
export async function failIfCrashLooping(
    operation: InstallContext & EtcdPeer,
    { stage, restarts }: { readonly stage: string; readonly restarts: number },
    deadline: Deadline,
): Promise<void> {
    const { target, kind, inputs } = operation;
    const state = await target.serviceState(kind, deadline);
    if (state === undefined || (state.active !== "failed" && state.restarts < restarts)) return;
    const journal = await target.journal(kind, JOURNAL_LINES, deadline);
    const errors = quoteStartErrors(journal).map((line) => redactComponentMessage(line, inputs));
    const lastLines = journal.split("\n").slice(-LAST_LINES).join("\n");
    const advice = mayLackQuorum([...errors, lastLines].join("\n")) ? adviceForEtcd(operation) : undefined;
    throw new CommandError({
        stage,
        host: target.address,
        what: `k0s does not stay up (${state.active}, ${state.restarts} restarts)`,
        evidence: errors.join("\n") || redactSecrets(lastLines, inputs),
        advice: `${advice ?? "The reason is in the lines above."} Nothing else was changed; run \`pulumi up\` again once it is repaired.`,
    });
}
