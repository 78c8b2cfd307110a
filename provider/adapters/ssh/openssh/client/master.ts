/**
 * One master `ssh` process, from its start to its exit.
 *
 * Its standard input and output carry the encrypted connection (`ProxyCommand=-`), over a stream that dial.ts has
 * opened. So both clients share the proxies, the pinned address and the diagnosis of a host that does not respond.
 */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { messageOf } from "../../../../basics/errors";
import { StreamTail } from "../../remote-command";
import type { LoginRequest } from "../../login";
import { serveAgent } from "./agent";
import { AGENT_SOCKET, CONTROL_SOCKET, type MasterSettings, prepareCommand } from "./command";
import { ControlConnection } from "./control-connection";
import { explainFailure, localFault } from "./failure";
import { readPresentedKey } from "./host-keys";
import { endWithThisProcess } from "./watchdog";

const STDERR_TAIL_BYTES = 8192;
/** Milliseconds between checks for the control socket, which `ssh` creates once it has logged in. */
const POLL_INTERVAL = 5;
/** A socket's path has at most 104 bytes, and `ssh` expands or splits most other characters. */
const USABLE_DIRECTORY = /^\/[\w./-]{1,55}$/;

export class Master {
    /** Private to the user, and needed only until the login has completed. */
    private directory: string | undefined;
    private child: ChildProcessWithoutNullStreams | undefined;
    private control: Socket | undefined;
    /** Set once the login has completed. */
    private connection: ControlConnection | undefined;
    private poller: NodeJS.Timeout | undefined;
    private stopAgent: (() => void) | undefined;
    private socketError: Error | undefined;
    private hasSent = false;
    private isStopped = false;

    constructor(
        private readonly settings: MasterSettings,
        private readonly request: LoginRequest,
    ) {}

    start(): void {
        this.request.socket.on("error", (error) => (this.socketError ??= error));
        try {
            const parent = USABLE_DIRECTORY.test(tmpdir()) ? tmpdir() : "/tmp";
            this.directory = mkdtempSync(join(parent, "pulumi-mke-"));
            this.spawn(this.directory);
        } catch (error) {
            this.stop();
            throw localFault(this.settings.config.alias, `cannot start \`ssh\`: ${messageOf(error)}`);
        }
    }

    stop(): void {
        this.isStopped = true;
        this.releaseLoginResources();
        this.control?.destroy();
        this.child?.stdin.destroy();
        this.child?.kill();
        this.request.socket.destroy();
    }

    private spawn(directory: string): void {
        const { settings, request } = this;
        const { args, env } = prepareCommand(directory, settings, request);
        const onError = (error: Error): void => this.failLocally(`cannot start \`ssh\`: ${error.message}`);
        if (settings.keys.length > 0) this.stopAgent = serveAgent(join(directory, AGENT_SOCKET), settings, onError);
        // Detached from the terminal, so that it cannot prompt, and so that Ctrl-C leaves the connection for the rollback.
        const child = spawn("ssh", args, { env, detached: true }).on("error", onError);
        if (child.pid === undefined) return;
        this.child = child;
        endWithThisProcess(child, directory);
        this.relay(child);
        const stderr = new StreamTail(child.stderr, STDERR_TAIL_BYTES);
        child.once("close", () => this.onExit(directory, stderr.toString()));
        this.poller = setInterval(() => {
            if (existsSync(join(directory, CONTROL_SOCKET))) this.attach(directory);
        }, POLL_INTERVAL);
    }

    /** When the stream ends, `ssh` still reads what has arrived, which may be the reason. */
    private relay({ stdin, stdout }: ChildProcessWithoutNullStreams): void {
        const { socket } = this.request;
        for (const stream of [stdin, stdout]) stream.on("error", () => undefined);
        stdout.once("data", () => (this.hasSent = true));
        socket.pipe(stdin);
        stdout.pipe(socket, { end: false });
        const onClose = (): void => {
            stdin.end();
            stdout.unpipe().resume();
        };
        if (socket.destroyed) onClose();
        else socket.once("close", onClose);
    }

    private attach(directory: string): void {
        clearInterval(this.poller);
        const key = readPresentedKey(directory);
        if (key === undefined || !this.request.onHostKey(key))
            return this.failLocally("`ssh` logged in without checking the host key through KnownHostsCommand");
        this.control = connect(join(directory, CONTROL_SOCKET));
        const connection = new ControlConnection(this.control, () => {
            this.connection = connection;
            this.releaseLoginResources();
            this.request.onReady(connection);
        });
        this.control.on("error", (error: NodeJS.ErrnoException) => {
            // A system error means that `ssh` is exiting, and `onExit` will know why.
            if (error.syscall !== undefined) return;
            if (this.connection === undefined) return this.failLocally(`cannot use \`ssh\`: ${error.message}`);
            this.socketError ??= error;
        });
        this.control.once("close", () => this.child?.stdin.destroy());
    }

    private onExit(directory: string, stderr: string): void {
        const { connection, control, request, hasSent, socketError } = this;
        if (connection !== undefined) {
            const isSilent = /^Timeout, server .* not responding/m.test(stderr);
            const report = (): void => {
                connection.onMasterExit(isSilent ? new Error("the host stopped responding") : socketError);
                this.stop();
            };
            // Output that the master has relayed must be delivered first.
            if (control === undefined || control.closed) report();
            else control.once("close", report);
            return;
        }
        if (this.isStopped) return;
        const presentedKey = readPresentedKey(directory);
        if (presentedKey !== undefined && !request.onHostKey(presentedKey))
            return request.onFailure(request.diagnoser.connectionError("host key mismatch", { kind: "no-access" }));
        const wasKilled = this.child?.signalCode !== null;
        const failure = { stderr, hasSent, wasKilled, presentedKey, socketError };
        request.onFailure(explainFailure(failure, this.settings, request));
    }

    private failLocally(what: string): void {
        this.request.onFailure(localFault(this.settings.config.alias, what));
    }

    /** Without the control socket's name, no other process can use the login. */
    private releaseLoginResources(): void {
        clearInterval(this.poller);
        this.stopAgent?.();
        if (this.directory !== undefined) rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
        this.directory = this.stopAgent = undefined;
    }
}
