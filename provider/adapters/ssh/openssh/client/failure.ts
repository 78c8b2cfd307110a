/** Explains why `ssh` exited before it had logged in, with the same classes of error as the built-in client. */
import { adviceText, ConnectionError, InputError, isFailure, type MkeError } from "../../../../basics/errors";
import { algorithmsFor, type HostKey } from "../../host-key";
import type { LoginRequest } from "../../login";
import { summarizeStderr } from "../tool";
import type { HostKeyPolicy } from "./host-keys";

export interface FailedLogin {
    readonly stderr: string;
    /** Whether `ssh` has sent anything to the host. */
    readonly hasSent: boolean;
    readonly wasKilled: boolean;
    readonly presentedKey: HostKey | undefined;
    /** Why the stream to the host broke, if it did. */
    readonly socketError: Error | undefined;
}

const LOGIN_REJECTED = /Permission denied \(.*\)\.$|Too many authentication failures/;
const NO_COMMON_ALGORITHM =
    /^Unable to negotiate with .*?: no matching (?<kind>.*) found\. Their offer: (?<offer>\S*)/m;
const LOCAL_FAULT = /KnownHostsCommand|unix_listener|muxserver_listen|ControlPath|in revoked keys file/;
const KEY_CONTRADICTED = /^Host key .*(has changed|revoked)|host key for .* (has changed|is marked as revoked)/im;
const CONNECTION_ENDED =
    /kex_exchange_identification|banner exchange|Connection (closed|reset|to .* timed out)|Broken pipe/;
const CERTIFICATE_NOTE = /^Certificate /;
const CREDENTIAL_NOTE =
    /^(Load key|no such identity|sign_and_send_pubkey|Permissions \d+ for)|Permission denied \(|Too many authentication/;
const UNUSABLE_HOST_KEY = /^Bad server host key/;

/** A fault on the local machine, which must not make the host count as unreachable. */
export function localFault(host: string, what: string): InputError {
    const advice = adviceText([
        "`connection.openSsh.client` requires OpenSSH 8.5 or later and a writable temporary directory, on " +
            "Linux or macOS.",
        `Check that \`ssh ${host}\` works without a prompt on the machine that runs Pulumi.`,
    ]);
    return new InputError({ stage: "connecting", host, what, advice });
}

export function explainFailure(failure: FailedLogin, policy: HostKeyPolicy, request: LoginRequest): MkeError {
    const { stderr, hasSent, wasKilled, socketError } = failure;
    const { diagnoser } = request;
    const lines = stderr.trim().split(/\s*\n/);
    // The server's login banner can contain any text, but the verdict of `ssh` comes last.
    const verdict = lines.findLast((line) => !line.startsWith("Disconnected from ")) ?? "";
    const notes = (pattern: RegExp): string | undefined =>
        lines.filter((line) => pattern.test(line)).join("\n") || undefined;

    if (wasKilled) return localFault(policy.config.alias, "`ssh` was killed");
    if (LOGIN_REJECTED.test(verdict)) {
        const advice = adviceText([
            "Check `connection.user` and the keys, and that a certificate is still valid and names that user.",
            verdict.includes("Too many") ? "If the agent has many keys, set `IdentitiesOnly yes`." : undefined,
            `\`ssh -v -o BatchMode=yes ${policy.config.alias}\` shows what is offered.`,
        ]);
        return diagnoser.rejectedLoginError({ advice, evidence: notes(CREDENTIAL_NOTE) });
    }
    if (!hasSent || LOCAL_FAULT.test(verdict) || /in revoked keys file/.test(stderr))
        return localFault(policy.config.alias, `\`ssh\` failed: ${summarizeStderr(stderr)}`);
    if (verdict === "Host key verification failed.")
        return untrustedKeyError(failure, policy, request, notes(CERTIFICATE_NOTE));
    const { kind, offer = "" } = NO_COMMON_ALGORITHM.exec(verdict)?.groups ?? {};
    if (kind !== undefined) return algorithmError(kind, offer, request);
    if (UNUSABLE_HOST_KEY.test(verdict)) {
        const advice = "Replace that host key, or lower RequiredRSASize in the local OpenSSH configuration.";
        return diagnoser.connectionError(`\`ssh\` failed: ${verdict}`, { advice, kind: "no-access" });
    }
    if (socketError !== undefined) return diagnoser.translateError(socketError);
    if (CONNECTION_ENDED.test(verdict)) return diagnoser.closedError();
    // A host that has presented its key has responded, whatever `ssh` disliked afterwards.
    const mayPass = failure.presentedKey === undefined || verdict.startsWith("Received disconnect");
    return diagnoser.connectionError(`\`ssh\` failed: ${verdict}`, { kind: mayPass ? "no-response" : "no-access" });
}

function untrustedKeyError(
    { stderr, presentedKey }: FailedLogin,
    { config, knownHost }: HostKeyPolicy,
    { diagnoser }: LoginRequest,
    evidence: string | undefined,
): MkeError {
    const knownHostsError = presentedKey && knownHost?.errorForKey(presentedKey);
    if (isFailure(knownHostsError, "host-key")) return knownHostsError;
    const key = presentedKey === undefined ? "" : ` ${presentedKey.type} ${presentedKey.fingerprint}`;
    if (KEY_CONTRADICTED.test(stderr)) {
        return new ConnectionError({
            kind: "host-key",
            stage: "connecting",
            host: config.alias,
            what: `\`ssh\` reports that the host key${key} has changed or is revoked`,
            evidence: summarizeStderr(stderr),
            advice: "If the machine has a new key, update the known hosts. Otherwise, stop: this may be a man-in-the-middle attack.",
        });
    }
    // Not `host-key`: a missing entry or an expired certificate is no evidence of a different machine.
    return diagnoser.connectionError(`known_hosts has neither the host key${key} nor an authority that certifies it`, {
        evidence,
        advice: "Renew the host's certificate, add its key or its authority to known_hosts, or set `connection.hostKey`.",
        kind: "no-access",
    });
}

/** dial.ts reads "no matching host key" as proof that the host has no key of the requested types. */
function algorithmError(kind: string, offer: string, { diagnoser, keyTypes }: LoginRequest): MkeError {
    const offered = offer.split(",");
    const hasRequestedType = algorithmsFor(keyTypes).some((name) => offered.some((other) => other.startsWith(name)));
    const problem = hasRequestedType
        ? "`ssh` accepts none of the host key's signature algorithms"
        : `no matching ${kind}`;
    return diagnoser.connectionError(`${problem}: the host offers ${offered.join(", ")}`, {
        advice: "Enable a common algorithm in the host's sshd_config, or in the local OpenSSH configuration.",
        kind: "no-access",
    });
}
