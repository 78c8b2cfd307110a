/**
 * Implements OpenSSH's ProxyCommand and ProxyJump for the ssh2 library. Both start a local process, the "proxy", whose
 * standard input and output carry the SSH connection to the target host.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { Duplex } from "node:stream";
import { NamedQueues } from "../../../basics/queue";
import { StreamTail } from "../remote-command";
import { summarizeStderr } from "./tool";

const STDERR_TAIL_BYTES = 1024;
/** Milliseconds that a proxy gets to forward the SSH disconnect message before it is killed. */
const FLUSH_TIME = 200;
/** Milliseconds to wait for the exit status of a proxy whose output has ended. */
const EXIT_TIME = 2_000;

/** Concurrent logins per jump host. sshd starts to drop connections at MaxStartups, which defaults to 10. */
const MAX_CONCURRENT_JUMP_LOGINS = 8;
/**
 * Milliseconds after which a pending login stops counting towards that limit, so that unreachable target hosts do not
 * delay other connections.
 */
const JUMP_LOGIN_TIME = 1_000;
const jumpLogins = new NamedQueues();

/** Exit codes of a shell that cannot execute or find a command. */
const NOT_EXECUTABLE = [126, 127];
const LOGIN_REJECTED = /Host key verification failed|Permission denied \(|Too many authentication failures/;

/** The proxy process ended. The message never includes its command line, which may contain credentials. */
export class ProxyError extends Error {
    constructor(
        message: string,
        /**
         * - "not-started": the command could not be found or executed.
         * - "rejected": the proxy's own SSH login failed on the host key or the credentials.
         * - "exited": any other failure. Only this kind is retried.
         */
        readonly kind: "not-started" | "rejected" | "exited",
    ) {
        super(message);
    }
}

/** How a proxy process is started. By default, it inherits the environment. */
export interface ProxyOptions {
    readonly env?: NodeJS.ProcessEnv;
    readonly onSpawn?: (proxy: ChildProcessWithoutNullStreams) => void;
}

/** Runs the command as OpenSSH does: in the user's shell. */
export function proxyCommand(command: string, options: ProxyOptions = {}): () => Promise<Duplex> {
    const shell = process.env["SHELL"] || "/bin/sh";
    return () => Promise.resolve(new ProxyStream("ProxyCommand", shell, ["-c", `exec ${command}`], options));
}

/** Connects through the jump hosts by running `ssh -W`, so that their whole configuration applies. */
export function proxyJump(chain: string, args: readonly string[], options: ProxyOptions = {}): () => Promise<Duplex> {
    const [firstHop = chain] = chain.split(",");
    return () =>
        new Promise((resolve, reject) => {
            const logIn = (): Promise<void> => {
                const stream = new ProxyStream(`ProxyJump ${chain}`, "ssh", args, options);
                resolve(stream);
                return stream.waitForResponse(JUMP_LOGIN_TIME);
            };
            // Each first hop has its own queue. The empty callback ignores reports of the position in that queue.
            jumpLogins.run(firstHop, MAX_CONCURRENT_JUMP_LOGINS, () => undefined, logIn).catch(reject);
        });
}

/** Wraps the standard input and output of a proxy process. Destroying the stream kills the process. */
class ProxyStream extends Duplex {
    private readonly child: ChildProcessWithoutNullStreams;

    constructor(label: string, file: string, args: readonly string[], { env, onSpawn }: ProxyOptions) {
        super();
        // Detached from the terminal, so that a prompt fails instead of hanging behind Pulumi's display.
        const child = (this.child = spawn(file, args, { detached: true, env }));
        onSpawn?.(child);
        const stderr = new StreamTail(child.stderr, STDERR_TAIL_BYTES);
        const onExit = (code: number | null, signal: string | null): void => {
            const output = summarizeStderr(stderr.toString());
            const message = `${label} exited (${code ?? signal})${output === "" ? "" : `: ${output}`}`;
            const kind = LOGIN_REJECTED.test(stderr.toString()) ? "rejected" : "exited";
            this.destroy(new ProxyError(message, NOT_EXECUTABLE.includes(code ?? 0) ? "not-started" : kind));
        };
        // Prevent unhandled "error" events: the process may fail before the SSH client has added its listener, and a
        // broken stdin pipe is reported when the process exits.
        for (const stream of [this, child.stdin]) stream.on("error", () => undefined);
        child.stdout.on("data", (chunk: Buffer) => {
            if (!this.push(chunk)) child.stdout.pause();
        });
        child.on("error", ({ message }) => this.destroy(new ProxyError(`${label}: ${message}`, "not-started")));
        child.once("close", onExit);
        // A ControlPersist master keeps stderr open, in which case "close" never comes.
        child.stdout.once("end", () =>
            setTimeout(() => onExit(child.exitCode, child.signalCode ?? "end of output"), EXIT_TIME).unref(),
        );
    }

    /** Resolves at the first output, when the stream closes, or after this many milliseconds. */
    waitForResponse(timeout: number): Promise<void> {
        return new Promise((resolve) => {
            this.child.stdout.once("data", () => resolve());
            this.once("close", resolve);
            setTimeout(resolve, timeout).unref();
        });
    }

    override _read(): void {
        this.child.stdout.resume();
    }

    override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
        this.child.stdin.write(chunk, () => done());
    }

    /**
     * Also destroys the stream, after a short delay. ssh2 never destroys a stream that it has ended, and some proxies
     * would keep running because they ignore the end of their input or have stopped reading.
     */
    override end(): this {
        setTimeout(() => this.destroy(), FLUSH_TIME).unref();
        return super.end();
    }

    override _destroy(error: Error | null, done: (error: Error | null) => void): void {
        const { child } = this;
        for (const stream of [child.stdin, child.stdout, child.stderr]) stream.destroy();
        child.kill("SIGHUP");
        child.unref();
        done(error);
    }
}
