import { ConnectionError, type ErrorDetails, InputError, MkeError } from "../../basics/errors";
import { firstLine } from "../../basics/text";
import { AGENT, type Credentials, KEY_VARIABLE } from "./credentials";
import { Offers } from "./offers";
import { ProxyError } from "./openssh/proxy";
import { Questions } from "./questions";
import type { Route } from "./route";

/** OpenSSH hangs up before everything was tried (`MaxAuthTries`, 6). */
const TOO_MANY_FAILURES = /^Too many authentication failures/;

const ROTATED = `Where the key in state is an old one, run \`pulumi up\` first, or give the new one in ${KEY_VARIABLE}.`;

/** OpenSSH, since 9.8 in the first words. */
const TURNED_AWAY = /^(Not allowed at this time|Exceeded MaxStartups)/;

/** A server that speaks SSH may say more in front of it (RFC 4253 4.2). */
const SPEAKS_SSH = /^SSH-/m;

/** Of what another server says. */
const WORDS_SHOWN = 60;

/** Why an attempt to connect failed, from what was heard until then. */
export class Failure {
    readonly offers = new Offers();
    readonly questions: Questions;
    /** The first words of the server. */
    private said = "";

    constructor(
        private readonly host: string,
        private readonly login: Route["login"],
        private readonly credentials: Credentials,
    ) {
        this.questions = new Questions(login.password);
    }

    readonly hear = (chunk: Buffer): void => void (this.said = chunk.toString("latin1"));

    /** ssh2's error, in our words. */
    describe(cause: Error & { level?: string; code?: string }): MkeError {
        if (cause instanceof ProxyError) return this.proxyFailed(cause);
        const isRefused = cause.level === "client-authentication" || TOO_MANY_FAILURES.test(cause.message);
        if (isRefused) return this.notLetIn(cause);
        const missing = this.offers.missing(cause.message);
        if (missing !== undefined) return this.nothingInCommon(missing, cause);
        const known: Readonly<Record<string, string>> = {
            ECONNREFUSED: `connection refused on port ${this.login.port}`,
            ENOTFOUND: "the name is not known",
            EAI_AGAIN: "the name cannot be resolved now",
            EHOSTUNREACH: "no route to the host",
            ENETUNREACH: "no route to the network",
            ETIMEDOUT: `no answer on port ${this.login.port}`,
        };
        const what = known[cause.code ?? ""];
        if (what !== undefined) return this.for(what, { cause });
        const hungUp = cause.code === "ECONNRESET" || /^Connection lost/.test(cause.message);
        return hungUp ? this.closed(cause) : this.for(whyBroken(cause), { cause });
    }

    /** The server hung up, or something on the way did. */
    closed(cause?: Error): ConnectionError {
        const { port } = this.login;
        const words = firstLine(this.said).trimEnd().slice(0, WORDS_SHOWN);
        if (words === "" || SPEAKS_SSH.test(this.said)) {
            return this.for("the connection was closed while it was being set up", { cause });
        }
        if (TURNED_AWAY.test(words)) {
            return this.for(`its sshd takes no connection from here now: "${words}"`, {
                cause,
                advice:
                    "sshd turns an address away for a while after failed logins (PerSourcePenalties), and everybody while too many " +
                    "log in at once (MaxStartups). Run again in a minute, or wait longer for it with `connection.dialErrorLimit`.",
            });
        }
        return this.for(`what answers on port ${port} is no SSH server: "${words}"`, {
            cause,
            advice: "Check `connection.port`, and where `host` and `connection.proxy` lead.",
        });
    }

    /** The attempt had this many seconds. */
    late(seconds: number): ConnectionError {
        if (!SPEAKS_SSH.test(this.said)) return this.for(`no answer on port ${this.login.port} within ${seconds} s`);
        return this.for(`the login did not come to its end within ${seconds} s`, {
            advice:
                "sshd answers, and then waits for something, often a name server (UseDNS) or a directory of users. " +
                "Give it more time with `connection.perDialTimeout`.",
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

    private notLetIn(cause: Error): ConnectionError {
        const { ways, skipped } = this.credentials;
        const { open } = this.questions;
        const asked = open === undefined ? "" : `; it also asks "${open}", which has no answer here`;
        const agent = ways.includes(AGENT) ? " Certificates and FIDO keys of an agent cannot be used." : "";
        return this.for(`the host does not let ${this.login.user} in (tried: ${ways.join(", ")})${asked}`, {
            advice: `Check connection.user and the credentials; is the public key in the user's authorized_keys?${agent} ${ROTATED}`,
            output: skipped.length === 0 ? undefined : skipped.join("\n"),
            retryable: false,
            cause,
        });
    }

    /** It will be the same the next time. */
    private nothingInCommon({ what, setting }: { what: string; setting: string }, cause: Error): ConnectionError {
        return this.for(what, {
            advice: `Allow one of those supported here with ${setting} in the host's sshd_config (\`sshd -T | grep -i ${setting}\` shows what it has).`,
            retryable: false,
            cause,
        });
    }
}

/** An error of a connection, in words. One of ours is that of the bastion's connection, which this one went through. */
export function whyBroken(error: Error & { level?: string }): string {
    if (error instanceof MkeError) return `its bastion ${error.details.host} is lost: ${error.details.what}`;
    return error.level === "client-timeout" ? "the host has stopped answering" : error.message;
}

/** What ended the attempts. */
export interface Limit {
    readonly port: number;
    /** Name of the input; undefined where a limit of our own did. */
    readonly input: string | undefined;
}

/** What to do about a host that does not answer by SSH. */
export function noWayAdvice({ port, input }: Limit): string {
    const longer = input === undefined ? "" : ` A machine that needs longer to boot: raise \`${input}\`.`;
    return (
        `Is the host up, is sshd running, and does nothing between here and there block port ${port}? ` +
        `Check \`host\`, \`connection.port\` and \`connection.proxy\`.${longer}`
    );
}
