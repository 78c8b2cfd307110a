import { createHash, randomBytes } from "node:crypto";
import { PassThrough, Transform, type Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { reportedElsewhere } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { CommandError, ConnectionError, isDropped, MkeError, TimeoutError } from "../../basics/errors";
import { retrying } from "../../basics/retry";
import { formatMiB } from "../../basics/text";
import type { SshEndpoint } from "../ssh/endpoint";
import { AbortPromise, StreamTail, type ExitStatus, type RemoteCommand } from "../ssh/remote-command";
import { buildCommandLine, type CommandLine, type RemoteTask, type RootAccess } from "./command-line";
import type { ScriptStream } from "./relay";
import { diagnoseRootFailure } from "./root-failure";
import {
    decodeResult,
    encodeScript,
    encodeStreamScript,
    hasScriptStarted,
    type ScriptName,
    type ScriptResult,
    type ScriptVariables,
} from "./script-protocol";
import { isRepeatableScript } from "./script-retries";
import { buildScriptBody } from "./scripts";

export interface ExpectedContent {
    readonly size?: number;
    readonly sha256?: string;
}

/** No script prints this much, so more output indicates a broken host. */
const MAX_OUTPUT_BYTES = 16 * 1024 * 1024;

const STDERR_TAIL_BYTES = 64 * 1024;
/**
 * Bytes of output that `handshake` retains, because the text that it waits for may be split across chunks. Must exceed
 * the length of that text.
 */
const HANDSHAKE_TAIL_BYTES = 1024;

/** Removes the NUL bytes that scripts write to keep the SSH channel open (`HEARTBEAT` in script-protocol.ts). */
const withoutHeartbeats = (stderr: string): string => stderr.replaceAll("\0", "");

export interface ScriptOutcome extends ScriptResult {
    readonly stderr: string;
}

/** A task that has started, as root. */
interface RunningTask extends RemoteCommand {
    readonly stderr: StreamTail;
    readonly abort: AbortPromise;
}

/**
 * Runs tasks as root on one host: directly, or through sudo with or without a password. A task is one SSH command. Its
 * `kind` is named from the host's point of view: "program" runs a script, "send" sends a file to this process, and
 * "take" receives a file from this process.
 */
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
        if (this.user === "root") return "root";
        return this.sudoPassword === undefined ? "sudo" : "sudo-with-password";
    }

    /**
     * Runs a script from `scripts/`. A non-zero exit code is returned, not thrown. Throws a ConnectionError
     * if completion was not observed, in which case the script may or may not have run.
     */
    run(name: ScriptName, values: ScriptVariables, stage: string, deadline: Deadline): Promise<ScriptOutcome> {
        const attempt = (): Promise<ScriptOutcome> => this.runOnce(name, values, stage, deadline);
        if (!isRepeatableScript(name, values)) return attempt();
        return retrying(attempt, { waits: true, isSlow: true, deadline, mayRepeat: isDropped });
    }

    private async runOnce(
        name: ScriptName,
        values: ScriptVariables,
        stage: string,
        deadline: Deadline,
    ): Promise<ScriptOutcome> {
        const task = await this.start({ kind: "program" }, stage, deadline);
        const stdout: Buffer[] = [];
        let length = 0;
        task.channel.on("data", (chunk: Buffer) => {
            length += chunk.length;
            if (length <= MAX_OUTPUT_BYTES) stdout.push(chunk);
            else
                task.abort.abort(
                    new CommandError({ stage, host: this.host, what: "the host's output exceeds the size limit" }),
                );
        });
        task.channel.resume();
        task.channel.end(encodeScript(name, values, buildScriptBody(name), deadline.remaining / 1000));
        const status = await this.awaitUnlessAborted(task, task.exit);
        const output = Buffer.concat(stdout);
        const result = decodeResult(output);
        if (result !== undefined) return { ...result, stderr: withoutHeartbeats(task.stderr.toString()) };
        if (!hasScriptStarted(output) && status.code !== undefined) {
            throw this.rootFailureError(stage, status, task.stderr.toString(), output.toString());
        }
        throw this.interruptedError(stage, status);
    }

    /** Starts a script from `scripts/` whose standard input and output carry data. */
    async open(name: ScriptName, values: ScriptVariables, stage: string, deadline: Deadline): Promise<ScriptStream> {
        const task = await this.start({ kind: "stream" }, stage, deadline);
        const { channel } = task;
        channel.write(encodeStreamScript(name, values, buildScriptBody(name)));
        const success = this.awaitUnlessAborted(task, task.exit).then((status) => {
            if (status.code === 0) return;
            if (status.code === undefined) throw this.interruptedError(stage, status);
            const evidence = withoutHeartbeats(task.stderr.toString());
            throw new CommandError({ stage, host: this.host, what: "failed", exitCode: status.code, evidence });
        });
        // The script may fail before the caller awaits it.
        void reportedElsewhere(success);
        // A channel closes only once all of its output has been read.
        return { channel, success, close: () => channel.unpipe().resume().close() };
    }

    /** Streams a file from the host. The stream fails unless exactly `size` bytes arrive. */
    async download(path: string, size: number, stage: string, deadline: Deadline): Promise<Readable> {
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
            flush: (done) => done(receivedBytes === size ? null : this.interruptedError(stage)),
        });
        task.abort.promise.catch((error: unknown) => content.destroy(error as Error));
        // The failure reaches the reader through `content`.
        void reportedElsewhere(pipeline(task.channel, counter, content));
        task.channel.end();
        return content;
    }

    /**
     * Uploads into a file that an earlier script has created. Fails if that file is missing, for example because a
     * different machine now responds at the address. Returns the size of the data sent, and the SHA-256 that the
     * host must verify. The data is hashed only if `expected` has no checksum, because many hosts receive the same file.
     */
    async upload(
        path: string,
        content: Readable,
        stage: string,
        deadline: Deadline,
        expected: ExpectedContent,
    ): Promise<{ readonly size: number; readonly sha256: string }> {
        const task = await this.start({ kind: "take", path }, stage, deadline);
        const hash = createHash("sha256");
        let size = 0;
        const hashingStream = new Transform({
            transform: (chunk: Buffer, _encoding, done) => {
                size += chunk.length;
                if (expected.sha256 === undefined) hash.update(chunk);
                deadline.reportStatus(describeUploadProgress(size, expected.size));
                done(null, chunk);
            },
        });
        task.channel.resume();
        task.abort.promise.catch((error: unknown) => hashingStream.destroy(error as Error));
        // A command that exits early, for example on a full disk, stops reading, and the stream would wait forever.
        await this.awaitUnlessAborted(
            task,
            Promise.race([this.pipeContent(content, hashingStream, task, stage), task.exit]),
        );
        const status = await this.awaitUnlessAborted(task, task.exit);
        if (status.code !== 0) {
            throw new CommandError({
                stage,
                host: this.host,
                what: `cannot write ${path}, or it no longer exists`,
                exitCode: status.code,
                evidence: task.stderr.toString(),
            });
        }
        return { size, sha256: expected.sha256?.toLowerCase() ?? hash.digest("hex") };
    }

    private async pipeContent(
        content: Readable,
        hashingStream: Transform,
        task: RunningTask,
        stage: string,
    ): Promise<void> {
        try {
            await pipeline(content, hashingStream, task.channel);
        } catch (error) {
            if (error instanceof MkeError) throw error;
            // Unless the source failed, the remote command reports the cause when it exits.
            if (content.errored === null) return;
            throw new ConnectionError({
                stage,
                host: this.host,
                what: `the upload source ended early: ${content.errored.message}`,
                kind: isDropped(content.errored) ? "dropped" : "no-response",
                cause: error,
            });
        }
    }

    /**
     * Other commands wait until the sudo password has been accepted once, because many hosts lock an account after
     * three failures.
     */
    private async start(task: RemoteTask, stage: string, deadline: Deadline): Promise<RunningTask> {
        this.user ||= await this.endpoint.user(deadline);
        if (this.access !== "sudo-with-password") return this.startNow(task, stage, deadline);
        if (this.firstSudoTask === undefined) {
            this.firstSudoTask = this.startNow(task, stage, deadline);
            return this.firstSudoTask;
        }
        await this.firstSudoTask.catch((error: unknown) => {
            // A CommandError may mean that sudo rejected the password, so do not send the password again.
            if (error instanceof CommandError) throw error;
        });
        return this.startNow(task, stage, deadline);
    }

    private async startNow(task: RemoteTask, stage: string, deadline: Deadline): Promise<RunningTask> {
        const command = buildCommandLine(task, this.access, randomBytes(8).toString("hex"));
        const abort = new AbortPromise();
        const { channel, exit } = await this.endpoint.exec(command.line, deadline, abort.abort);
        const runningTask = { channel, stderr: new StreamTail(channel.stderr, STDERR_TAIL_BYTES), exit, abort };
        if (command.readyLine !== undefined) await this.handshake(runningTask, command, command.readyLine, stage);
        return runningTask;
    }

    /**
     * Waits for `readyLine`, which the task prints once it is running as root. Responds to sudo's prompt meanwhile.
     *
     * The password and the script share standard input, and sudo may not prompt at all (cached credentials or
     * NOPASSWD). To keep the two apart, the password is sent only after the prompt, and the script only after
     * `readyLine`.
     */
    private async handshake(task: RunningTask, command: CommandLine, readyLine: string, stage: string): Promise<void> {
        const { channel } = task;
        let stdoutTail = Buffer.alloc(0);
        let promptCount = 0;
        let stderrTail = "";
        const { promise: ready, resolve: resolveReady }: PromiseWithResolvers<void> = Promise.withResolvers();
        const onStdout = (chunk: Buffer): void => {
            const buffered = Buffer.concat([stdoutTail, chunk]);
            const matchIndex = buffered.indexOf(`${readyLine}\n`);
            stdoutTail = buffered.subarray(-HANDSHAKE_TAIL_BYTES);
            if (matchIndex < 0) return;
            channel.pause();
            channel.off("data", onStdout);
            const rest = buffered.subarray(matchIndex + readyLine.length + 1);
            if (rest.length > 0) channel.unshift(rest);
            resolveReady();
        };
        const onStderr = (chunk: Buffer): void => {
            const buffered = stderrTail + chunk.toString("latin1");
            const matchIndex = command.sudoPrompt === undefined ? -1 : buffered.lastIndexOf(command.sudoPrompt);
            stderrTail = matchIndex < 0 ? buffered.slice(-HANDSHAKE_TAIL_BYTES) : "";
            if (matchIndex < 0) return;
            promptCount += 1;
            if (promptCount === 1) channel.write(`${this.sudoPassword ?? ""}\n`);
            else task.abort.abort(this.wrongPasswordError(stage));
        };
        channel.on("data", onStdout);
        channel.stderr.on("data", onStderr);
        try {
            const earlyExit = task.exit.then((status) => {
                throw this.rootFailureError(stage, status, task.stderr.toString(), stdoutTail.toString());
            });
            await this.awaitUnlessAborted(task, Promise.race([ready, earlyExit]));
        } catch (error) {
            throw error instanceof TimeoutError ? this.startTimeoutError(stage) : error;
        } finally {
            channel.stderr.off("data", onStderr);
        }
    }

    private async awaitUnlessAborted<T>(task: RunningTask, promise: Promise<T>): Promise<T> {
        try {
            return await Promise.race([promise, task.abort.promise]);
        } catch (error) {
            task.channel.on("error", () => undefined);
            task.channel.close();
            throw error;
        }
    }

    private rootFailureError(stage: string, status: ExitStatus, stderr: string, stdout: string): MkeError {
        const { code: exitCode } = status;
        if (exitCode === undefined) return this.interruptedError(stage, status);
        return new CommandError({
            stage,
            host: this.host,
            exitCode,
            evidence: stderr.trim() === "" ? stdout : stderr,
            ...diagnoseRootFailure({ user: this.user, access: this.access, exitCode, stderr }),
        });
    }

    /** A shell startup file is waiting for input, or sudo is waiting for something other than the password. */
    private startTimeoutError(stage: string): TimeoutError {
        return new TimeoutError({
            stage,
            host: this.host,
            what: `the login of ${this.user} never started the command`,
            advice: `Check for a shell startup file or forced command that waits for input. \`ssh ${this.user}@${this.host} true\` must exit without input.`,
        });
    }

    private wrongPasswordError(stage: string): CommandError {
        return new CommandError({
            stage,
            host: this.host,
            what: `sudo does not accept the password of ${this.user}`,
            advice: "Check connection.sudoPassword.",
        });
    }

    private interruptedError(stage: string, { code, signal }: Partial<ExitStatus> = {}): ConnectionError {
        const termination = signal === undefined ? code : signal;
        const what =
            termination === undefined
                ? "the connection closed before the command completed"
                : `the command was terminated on the host before it completed (${termination})`;
        const advice =
            termination === undefined
                ? "If this recurs, check the network, and that `ChannelTimeout` in sshd_config is at least 10 s."
                : undefined;
        return new ConnectionError({
            stage,
            host: this.host,
            what,
            advice,
            kind: termination === undefined ? "dropped" : "no-response",
        });
    }
}

function describeUploadProgress(sentBytes: number, totalBytes: number | undefined): string {
    if (totalBytes === undefined) return `${formatMiB(sentBytes)} sent`;
    return `${Math.floor((sentBytes * 100) / totalBytes)} % of ${formatMiB(totalBytes)} sent`;
}
