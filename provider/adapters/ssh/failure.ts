import { ConnectionError, type ErrorDetails, InputError, MkeError } from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { AGENT, type Credentials, KEY_VARIABLE } from "./credentials";
import { LateKeyError } from "./late-key";
import { Offers } from "./offers";
import { ProxyError } from "./openssh/proxy";
import { InteractivePrompts } from "./questions";
import type { Route } from "./route";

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
export class Failure {
    readonly offers = new Offers();
    readonly questions: InteractivePrompts;
    /** The first data that the server sent. */
    private banner = "";

    constructor(
        private readonly host: string,
        private readonly login: Route["login"],
        private readonly credentials: Credentials,
        /** The host may be new and still be installing its authorized key, so a rejected login may be retried. */
        private readonly awaitsKey: boolean,
    ) {
        this.questions = new InteractivePrompts(login.password);
    }

    readonly captureOutput = (chunk: Buffer): void => void (this.banner = chunk.toString("latin1"));

    /** Translates an ssh2 error. */
    describe(cause: Error & { level?: string; code?: string }): MkeError {
        if (cause instanceof ProxyError) return this.proxyFailed(cause);
        const isRefused = cause.level === "client-authentication" || TOO_MANY_FAILURES.test(cause.message);
        if (isRefused) return this.authenticationFailed(cause);
        const missing = this.offers.missing(cause.message);
        if (missing !== undefined) return this.noCommonAlgorithm(missing, cause);
        const known: Readonly<Record<string, string>> = {
            ECONNREFUSED: `connection refused on port ${this.login.port}`,
            ENOTFOUND: "host name not found",
            EAI_AGAIN: "temporary failure in name resolution",
            EHOSTUNREACH: "no route to the host",
            ENETUNREACH: "no route to the network",
            ETIMEDOUT: `no response on port ${this.login.port}`,
        };
        const what = known[cause.code ?? ""];
        if (what !== undefined) return this.for(what, { cause });
        const hungUp = cause.code === "ECONNRESET" || /^Connection lost/.test(cause.message);
        return hungUp ? this.closed(cause) : this.for(describeConnectionError(cause), { cause });
    }

    /** The server or an intermediary closed the connection. */
    closed(cause?: Error): ConnectionError {
        const { port } = this.login;
        const bannerLine = firstLine(this.banner).trimEnd().slice(0, BANNER_LENGTH);
        if (bannerLine === "" || SSH_VERSION_LINE.test(this.banner)) {
            return this.for("the connection was closed during the SSH handshake", { cause });
        }
        if (REJECTION_BANNER.test(bannerLine)) {
            return this.for(`sshd is temporarily rejecting connections: "${bannerLine}"`, {
                cause,
                advice:
                    "sshd blocks an address after failed logins (PerSourcePenalties) and drops connections when too many clients " +
                    "log in at once (MaxStartups). Retry in a minute, or raise `connection.dialErrorLimit`.",
            });
        }
        return this.for(`the service on port ${port} is not an SSH server: "${bannerLine}"`, {
            cause,
            advice: "Check `host`, `connection.port` and `connection.proxy`.",
        });
    }

    /** The attempt timed out after this many seconds. */
    late(seconds: number): ConnectionError {
        if (!SSH_VERSION_LINE.test(this.banner))
            return this.for(`no response on port ${this.login.port} within ${seconds} s`);
        return this.for(`the SSH login did not complete within ${seconds} s`, {
            advice:
                "sshd responded but then stalled, which is often caused by DNS (UseDNS) or a user directory such as LDAP. " +
                "Raise `connection.perDialTimeout`.",
        });
    }

    for(what: string, details: Partial<ErrorDetails> & { readonly retryable?: boolean } = {}): ConnectionError {
        return new ConnectionError({ stage: "connecting", host: this.host, what, ...details });
    }

    /** A proxy that is not installed is a local fault, which must not make the host count as unreachable. */
    private proxyFailed({ message: what, kind }: ProxyError): MkeError {
        const advice = `Check that \`ssh ${this.host}\` works without a prompt, with the same configuration, on the machine that runs Pulumi.`;
        if (kind === "not-started") return new InputError({ stage: "connecting", host: this.host, what, advice });
        return this.for(what, { advice, retryable: kind === "exited" });
    }

    private authenticationFailed(cause: Error): ConnectionError {
        const { methodNames, skipped } = this.credentials;
        const { open } = this.questions;
        const asked =
            open === undefined ? "" : `; the server also prompted "${open}", which cannot be answered automatically`;
        const agent = methodNames.includes(AGENT) ? " Certificates and FIDO keys in an agent are not supported." : "";
        const error = this.for(
            `authentication failed for user ${this.login.user} (tried: ${methodNames.join(", ")})${asked}`,
            {
                advice: `Check connection.user and the credentials, and that the public key is in the user's authorized_keys.${agent} ${ROTATED_KEY_ADVICE}`,
                output: skipped.length === 0 ? undefined : skipped.join("\n"),
                retryable: false,
                cause,
            },
        );
        return this.awaitsKey ? new LateKeyError(error.details) : error;
    }

    /** Not retryable, because the offered algorithms will not change. */
    private noCommonAlgorithm({ what, setting }: { what: string; setting: string }, cause: Error): ConnectionError {
        return this.for(what, {
            advice: `Enable a supported algorithm with ${setting} in the host's sshd_config (\`sshd -T | grep -i ${setting}\` lists the enabled ones).`,
            retryable: false,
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
export interface Limit {
    readonly port: number;
    /** The input that sets the limit. Undefined for a built-in limit. */
    readonly input: string | undefined;
}

/** Advice for a host that is unreachable by SSH. */
export function unreachableAdvice({ port, input }: Limit): string {
    const raiseLimit = input === undefined ? "" : ` If the machine needs longer to boot, raise \`${input}\`.`;
    return (
        `Make sure that the host is up, sshd is running and no firewall blocks port ${port}. ` +
        `Check \`host\`, \`connection.port\` and \`connection.proxy\`.${raiseLimit}`
    );
}
