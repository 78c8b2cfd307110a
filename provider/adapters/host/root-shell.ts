import { createHash, randomBytes } from "node:crypto";
import { PassThrough, Transform, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ClientChannel } from "ssh2";
import type { Deadline } from "../../basics/deadline";
import { CommandError, ConnectionError, MkeError, TimeoutError } from "../../basics/errors";
import { inMiB } from "../../basics/text";
import type { SshEndpoint } from "../ssh/endpoint";
import { Abort, Tail, type ExitStatus } from "../ssh/run";
import { commandFor, type CommandLine, type RemoteTask, type RootAccess } from "./command-line";
import { diagnoseRootFailure } from "./no-root";
import { decodeResult, encodeScript, hasBegun, type ScriptName, type ScriptVariables } from "./program";
import { scriptBody } from "./scripts";

/** No script prints this much, so more output indicates a broken host. */
const MAX_OUTPUT = 16 * 1024 * 1024;

const STDERR_KEPT = 64 * 1024;
/**
 * Bytes of output to retain while `handshake` searches for sudo's prompt or the ready line. Must exceed the length of
 * both.
 */
const LINE_KEPT = 1024;

/** Removes the NUL bytes that scripts write to keep the SSH channel open (`HEARTBEAT` in program.ts). */
const withoutHeartbeats = (stderr: string): string => stderr.replaceAll("\0", "");

export interface ScriptOutcome {
    readonly exitCode: number;
    readonly stdout: Buffer;
    readonly stderr: string;
}

/** A task that has started, as root. */
interface RunningTask {
    readonly channel: ClientChannel;
    readonly stderr: Tail;
    readonly exit: Promise<ExitStatus>;
    readonly abort: Abort;
}

/** Runs tasks as root on one host: directly, or through sudo with or without a password. */
export class RootShell {
    /** The SSH user. Known only once a task has been started, because the OpenSSH configuration may determine it. */
    private user = "";
    /** The first command that sends the sudo password. */
    private firstSudoTask: Promise<RunningTask> | undefined;

    constructor(
        private readonly endpoint: SshEndpoint,
        private readonly host: string,
        private readonly sudoPassword: string | undefined,
    ) {}

    private get access(): RootAccess {
        return this.user === "root" ? "root" : this.sudoPassword === undefined ? "sudo" : "sudo-with-password";
    }

    /**
     * Runs a script from `scripts/`. A non-zero exit code is returned, not thrown. Throws a retryable ConnectionError if completion
     * was not observed, in which case the script may or may not have run.
     */
    async run(name: ScriptName, values: ScriptVariables, stage: string, deadline: Deadline): Promise<ScriptOutcome> {
        const task = await this.start({ kind: "program" }, stage, deadline);
        const stdout: Buffer[] = [];
        let length = 0;
        task.channel.on("data", (chunk: Buffer) => {
            length += chunk.length;
            if (length <= MAX_OUTPUT) stdout.push(chunk);
            else task.abort.abort(this.outputTooLarge(stage));
        });
        task.channel.resume();
        task.channel.end(encodeScript(name, values, scriptBody(name), deadline.remaining / 1000));
        const status = await this.orAbort(task, task.exit);
        const output = Buffer.concat(stdout);
        const result = decodeResult(output);
        if (result !== undefined) return { ...result, stderr: withoutHeartbeats(task.stderr.toString()) };
        if (!hasBegun(output) && status.code !== undefined) {
            throw this.noRoot(stage, status, task.stderr.toString(), output.toString());
        }
        throw this.cutOff(stage, status);
    }

    /** Streams a file from the host. The stream fails unless exactly `size` bytes arrive. */
    async send(path: string, size: number, stage: string, deadline: Deadline): Promise<Readable> {
        const task = await this.start({ kind: "send", path }, stage, deadline);
        const content = new PassThrough();
        // The stream may fail before its reader has attached a listener. The reader still sees the failure.
        content.on("error", () => undefined);
        let receivedBytes = 0;
        const counter = new Transform({
            transform: (chunk: Buffer, _encoding, done) => {
                receivedBytes += chunk.length;
                done(null, chunk);
            },
            flush: (done) => done(receivedBytes === size ? null : this.cutOff(stage)),
        });
        task.abort.promise.catch((error: unknown) => content.destroy(error as Error));
        // The failure reaches the reader through `content`.
        pipeline(task.channel, counter, content).catch(() => undefined);
        task.channel.end();
        return content;
    }

    /**
     * Uploads into a file that an earlier script has created. Fails if that file is missing, for example because a
     * different machine now responds at the address. Returns the size and SHA-256 of the data sent. `total` is the
     * expected size in bytes, for progress messages.
     */
    async take(
        path: string,
        content: Readable,
        stage: string,
        deadline: Deadline,
        total?: number,
    ): Promise<{ readonly size: number; readonly sha256: string }> {
        const task = await this.start({ kind: "take", path }, stage, deadline);
        const hash = createHash("sha256");
        let size = 0;
        const measure = new Transform({
            transform: (chunk: Buffer, _encoding, done) => {
                size += chunk.length;
                hash.update(chunk);
                deadline.reportStatus(
                    `${total === undefined ? "" : `${Math.floor((size * 100) / total)} % of `}${inMiB(total ?? size)} sent`,
                );
                done(null, chunk);
            },
        });
        task.channel.resume();
        task.abort.promise.catch((error: unknown) => measure.destroy(error as Error));
        // A command that exits early, for example on a full disk, stops reading, and the stream would wait forever.
        await this.orAbort(task, Promise.race([this.pipeContent(content, measure, task, stage), task.exit]));
        const status = await this.orAbort(task, task.exit);
        if (status.code !== 0) {
            throw new CommandError({
                stage,
                host: this.host,
                what: `cannot write ${path}, or it no longer exists`,
                exitCode: status.code,
                output: task.stderr.toString(),
            });
        }
        return { size, sha256: hash.digest("hex") };
    }

    private async pipeContent(content: Readable, measure: Transform, task: RunningTask, stage: string): Promise<void> {
        try {
            await pipeline(content, measure, task.channel);
        } catch (error) {
            if (error instanceof MkeError) throw error;
            // Unless the source failed, the remote command reports the cause when it exits.
            if (content.errored === null) return;
            throw new ConnectionError({
                stage,
                host: this.host,
                what: `the upload source ended early: ${content.errored.message}`,
                cause: error,
            });
        }
    }

    /** Other commands wait until the sudo password has been accepted once, because many hosts lock an account after three failures. */
    private async start(task: RemoteTask, stage: string, deadline: Deadline): Promise<RunningTask> {
        this.user ||= await this.endpoint.user(deadline);
        if (this.access !== "sudo-with-password") return this.startNow(task, stage, deadline);
        if (this.firstSudoTask === undefined) return (this.firstSudoTask = this.startNow(task, stage, deadline));
        await this.firstSudoTask.catch((error: unknown) => {
            if (error instanceof CommandError) throw error;
        });
        return this.startNow(task, stage, deadline);
    }

    private async startNow(task: RemoteTask, stage: string, deadline: Deadline): Promise<RunningTask> {
        const command = commandFor(task, this.access, randomBytes(8).toString("hex"));
        const abort = new Abort();
        const { channel, exit } = await this.endpoint.exec(command.line, deadline, abort.abort);
        const running = { channel, stderr: new Tail(channel.stderr, STDERR_KEPT), exit, abort };
        if (command.ready !== undefined) await this.handshake(running, command, command.ready, stage);
        return running;
    }

    /**
     * Waits for the ready line, which the task prints once it has started, and responds to sudo's prompt meanwhile. The
     * password and the script share standard input. The password is sent only after the prompt, and the script only
     * after the ready line, so neither can be mistaken for the other, even with cached credentials or NOPASSWD.
     */
    private async handshake(task: RunningTask, command: CommandLine, ready: string, stage: string): Promise<void> {
        const { channel } = task;
        let stdoutTail = Buffer.alloc(0);
        let prompts = 0;
        let stderrTail = "";
        let started: () => void = () => undefined;
        const start = new Promise<void>((resolve) => (started = resolve));
        const onOutput = (chunk: Buffer): void => {
            const all = Buffer.concat([stdoutTail, chunk]);
            const at = all.indexOf(`${ready}\n`);
            stdoutTail = all.subarray(-LINE_KEPT);
            if (at < 0) return;
            channel.pause();
            channel.off("data", onOutput);
            const rest = all.subarray(at + ready.length + 1);
            if (rest.length > 0) channel.unshift(rest);
            started();
        };
        const onError = (chunk: Buffer): void => {
            const all = stderrTail + chunk.toString("latin1");
            const at = command.prompt === undefined ? -1 : all.lastIndexOf(command.prompt);
            stderrTail = at < 0 ? all.slice(-LINE_KEPT) : "";
            if (at < 0) return;
            prompts += 1;
            if (prompts === 1) channel.write(`${this.sudoPassword ?? ""}\n`);
            else task.abort.abort(this.wrongPassword(stage));
        };
        channel.on("data", onOutput);
        channel.stderr.on("data", onError);
        try {
            const ended = task.exit.then((status) => {
                throw this.noRoot(stage, status, task.stderr.toString(), stdoutTail.toString());
            });
            await this.orAbort(task, Promise.race([start, ended]));
        } catch (error) {
            throw error instanceof TimeoutError ? this.notStarted(stage) : error;
        } finally {
            channel.stderr.off("data", onError);
        }
    }

    private async orAbort<T>(task: RunningTask, promise: Promise<T>): Promise<T> {
        promise.catch(() => undefined);
        try {
            return await Promise.race([promise, task.abort.promise]);
        } catch (error) {
            task.channel.on("error", () => undefined);
            task.channel.close();
            throw error;
        }
    }

    private noRoot(stage: string, status: ExitStatus, stderr: string, stdout: string): MkeError {
        const { code: exitCode } = status;
        if (exitCode === undefined) return this.cutOff(stage, status);
        return new CommandError({
            stage,
            host: this.host,
            exitCode,
            output: stderr.trim() === "" ? stdout : stderr,
            ...diagnoseRootFailure({ user: this.user, access: this.access, exitCode, said: stderr }),
        });
    }

    /** A shell startup file is waiting for input, or sudo is waiting for something other than the password. */
    private notStarted(stage: string): TimeoutError {
        return new TimeoutError({
            stage,
            host: this.host,
            what: `the login of ${this.user} never started the command`,
            advice: `Check for a shell startup file or forced command that waits for input. \`ssh ${this.user}@${this.host} true\` must exit without input.`,
        });
    }

    private wrongPassword(stage: string): CommandError {
        return new CommandError({
            stage,
            host: this.host,
            what: `sudo does not accept the password of ${this.user}`,
            advice: "Check connection.sudoPassword.",
        });
    }

    private cutOff(stage: string, { code, signal }: Partial<ExitStatus> = {}): ConnectionError {
        const ended = signal === undefined ? code : signal;
        const what =
            ended === undefined
                ? "the connection closed before the command completed"
                : `the command was terminated on the host before it completed (${ended})`;
        const advice =
            ended === undefined
                ? "If this recurs, check the network, and that `ChannelTimeout` in sshd_config is at least 10 s."
                : undefined;
        return new ConnectionError({ stage, host: this.host, what, advice });
    }

    private outputTooLarge(stage: string): CommandError {
        return new CommandError({ stage, host: this.host, what: "the host's output exceeds the size limit" });
    }
}
