import { adviceToPaste } from "../../basics/message";
import {
    adviceText,
    BASTION_FORWARDING_ADVICE,
    type ConnectionDetails,
    ConnectionError,
    type ErrorDetails,
    InputError,
    MkeError,
} from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { AGENT_LABEL, type Credentials, KEY_VARIABLE, type ResolvedSettings } from "./credentials";
import { type AlgorithmMismatch, AlgorithmOffers } from "./algorithm-offers";
import { ProxyError } from "./openssh/proxy";
import { configError } from "./openssh/tool";
import { InteractivePrompts } from "./interactive-prompts";

/** sshd's message when it disconnects at `MaxAuthTries` (default 6), before the client has tried every method. */
const TOO_MANY_FAILURES = /^Too many authentication failures/;

const ROTATED_KEY_ADVICE = `If the key in state is outdated, run \`pulumi up\` first, or provide the new key in ${KEY_VARIABLE}.`;

/** OpenSSH's banners for a rejected connection. The first is used since 9.8. */
const REJECTION_BANNER = /^(Not allowed at this time|Exceeded MaxStartups)/;

/** An SSH server may send other lines before its version string (RFC 4253 4.2). */
const SSH_VERSION_LINE = /^SSH-/m;

/** How many characters to quote from the banner of a server that is not SSH. */
const BANNER_LENGTH = 60;

/** Collects what the server sends during a connection attempt, and uses it to explain a failure. */
export class DialFailureDiagnoser {
    readonly offers = new AlgorithmOffers();
    readonly prompts: InteractivePrompts;
    /** The server has rejected the built-in client's credentials. */
    hasRejectedCredentials = false;
    /** The first data that the server sent. */
    private banner = "";

    constructor(
        private readonly host: string,
        private readonly sshSettings: ResolvedSettings,
        private readonly credentials: Credentials,
        /** The host may be new and still be installing its authorized key, so a rejected login may be retried. */
        private readonly mayKeyBePending: boolean,
    ) {
        this.prompts = new InteractivePrompts(sshSettings.password);
    }

    readonly captureBanner = (chunk: Buffer): void => void (this.banner = chunk.toString("latin1"));

    /** Translates an ssh2 error. */
    translateError(cause: Error & { level?: string; code?: string; syscall?: string }): MkeError {
        if (cause instanceof ProxyError) return this.proxyError(cause);
        if (cause.syscall === "bind")
            return configError(
                this.host,
                cause.message,
                "Set BindAddress to an address of the machine that runs Pulumi.",
            );
        const isAuthFailure = cause.level === "client-authentication" || TOO_MANY_FAILURES.test(cause.message);
        if (isAuthFailure) return this.authenticationError(cause);
        const mismatch = this.offers.describeMismatch(cause.message);
        if (mismatch !== undefined) return this.algorithmMismatchError(mismatch, cause);
        const messagesByCode: Readonly<Record<string, string>> = {
            ECONNREFUSED: `connection refused on port ${this.sshSettings.port}`,
            ENOTFOUND: "host name not found",
            EAI_AGAIN: "temporary failure in name resolution",
            EHOSTUNREACH: "no route to the host",
            ENETUNREACH: "no route to the network",
            ETIMEDOUT: `no response on port ${this.sshSettings.port}`,
        };
        const what = messagesByCode[cause.code ?? ""];
        if (what !== undefined) return this.connectionError(what, { cause });
        const isClosedByPeer = cause.code === "ECONNRESET" || /^Connection lost/.test(cause.message);
        return isClosedByPeer
            ? this.closedError(cause)
            : this.connectionError(describeConnectionError(cause), { cause });
    }

    /** The server or an intermediary closed the connection. */
    closedError(cause?: Error): ConnectionError {
        const { port } = this.sshSettings;
        const bannerLine = firstLine(this.banner).trimEnd().slice(0, BANNER_LENGTH);
        if (bannerLine === "" || SSH_VERSION_LINE.test(this.banner)) {
            return this.connectionError("the connection was closed during the SSH handshake", { cause });
        }
        if (REJECTION_BANNER.test(bannerLine)) {
            return this.connectionError(`sshd is temporarily rejecting connections: "${bannerLine}"`, {
                cause,
                advice: adviceText([
                    "sshd blocks an address after failed logins (PerSourcePenalties) and drops connections when too " +
                        "many clients log in at once (MaxStartups).",
                    "Retry in a minute, or raise `connection.dialErrorLimit`.",
                ]),
            });
        }
        return this.connectionError(`the service on port ${port} is not an SSH server: "${bannerLine}"`, {
            cause,
            advice: "Check `host`, `connection.port` and `connection.proxy`.",
        });
    }

    /** The attempt timed out after this many seconds. */
    timeoutError(seconds: number): ConnectionError {
        if (!SSH_VERSION_LINE.test(this.banner))
            return this.connectionError(`no response on port ${this.sshSettings.port} within ${seconds} s`);
        return this.connectionError(`the SSH login did not complete within ${seconds} s`, {
            advice:
                "sshd responded but then stalled, which is often caused by DNS (UseDNS) or a user directory such as LDAP. " +
                "Raise `connection.perDialTimeout`.",
        });
    }

    connectionError(what: string, details: Partial<ConnectionDetails> = {}): ConnectionError {
        return new ConnectionError({ stage: "connecting", host: this.host, what, ...details });
    }

    /** A proxy that is not installed is a local fault, which must not make the host count as unreachable. */
    private proxyError({ message: what, kind }: ProxyError): MkeError {
        const advice = `Check that \`ssh ${this.host}\` works without a prompt, with the same configuration, on the machine that runs Pulumi.`;
        if (kind === "not-started") return new InputError({ stage: "connecting", host: this.host, what, advice });
        // Still retried, because an old sshd gives the same reason for a name that it cannot resolve yet.
        const forwardingAdvice = what.includes("administratively prohibited") ? BASTION_FORWARDING_ADVICE : undefined;
        return this.connectionError(what, {
            advice: [advice, forwardingAdvice],
            kind: kind === "exited" ? "no-response" : "no-access",
        });
    }

    /** The host has responded, and has rejected every credential. */
    rejectedLoginError({
        advice,
        evidence,
        ...details
    }: Pick<ErrorDetails, "evidence" | "cause"> & { readonly advice: string }): ConnectionError {
        const { unansweredPrompt } = this.prompts;
        const promptNote =
            unansweredPrompt === undefined
                ? undefined
                : `the server also prompted "${unansweredPrompt}", which cannot be answered automatically`;
        return this.connectionError(
            `authentication failed for user ${this.sshSettings.user} (tried: ${this.credentials.methodNames.join(", ")})`,
            {
                ...details,
                evidence: [promptNote, evidence],
                advice: adviceText([advice, ROTATED_KEY_ADVICE]),
                kind: "no-access",
                isLoginRejected: true,
                ...(this.mayKeyBePending && { mayKeyBeLate: true }),
            },
        );
    }

    private authenticationError(cause: Error): ConnectionError {
        this.hasRejectedCredentials = true;
        const { methodNames, skipped } = this.credentials;
        const agentNote = methodNames.includes(AGENT_LABEL)
            ? adviceToPaste("FIDO keys in an agent need this in `connection`:", "openSsh: { client: true }")
            : undefined;
        return this.rejectedLoginError({
            advice: adviceText([
                "Check `connection.user` and the credentials, and that the public key is in the user's authorized_keys.",
                agentNote,
            ]),
            evidence: skipped,
            cause,
        });
    }

    /** Another attempt cannot help, because the offered algorithms will not change. */
    private algorithmMismatchError({ what, evidence, setting }: AlgorithmMismatch, cause: Error): ConnectionError {
        return this.connectionError(what, {
            evidence,
            advice: `Enable a supported algorithm with ${setting} in the host's sshd_config (\`sshd -T | grep -i ${setting}\` lists the enabled ones).`,
            kind: "no-access",
            cause,
        });
    }
}

/** Describes a connection's error. An MkeError means that the bastion connection, which tunnels this one, failed. */
export function describeConnectionError(error: Error & { level?: string }): string {
    if (error instanceof MkeError)
        return `lost the connection to bastion host ${error.details.host}: ${error.details.what}`;
    return error.level === "client-timeout" ? "the host stopped responding" : error.message;
}

/** The limit that stopped the connection attempts. */
export interface DialLimit {
    readonly port: number;
    /** The input that sets the limit. Undefined for a built-in limit. */
    readonly input: string | undefined;
}

/** Advice for a host that is unreachable by SSH. */
export function unreachableAdvice({ port, input }: DialLimit): Pick<ErrorDetails, "advice" | "timeoutsToRaise"> {
    const raiseLimit = input === undefined ? undefined : `If the machine needs longer to boot, raise \`${input}\`.`;
    const advice = adviceText([
        `Make sure that the host is up, sshd is running and no firewall blocks port ${port}.`,
        "Check `host`, `connection.port` and `connection.proxy`.",
        raiseLimit,
    ]);
    return { advice, timeoutsToRaise: input === undefined ? [] : [input] };
}
