/** The SSH server of a simulated host, which runs the provider's commands and forwards ports. */
import type { Duplex } from "node:stream";
import { type ParsedKey, utils } from "ssh2";
import { type DecodedCommand, decodeCommand, decodeScript, encodeResult } from "./command-decoder";
import type { SimHost } from "../model/host";
import { runScript } from "../scripts";
import { isUnguarded } from "../scripts/guard";
import { forwardFrom, serveRelay } from "./forwarding";
import { type Channel, serveSsh, type Sshd } from "./sshd";

const SUDO_PASSWORD_ATTEMPTS = 3;

/** Any command that the provider does not generate is logged as an invariant violation. */
export class SshServer {
    private readonly sshd: Sshd;
    private readonly streams = new Set<Duplex>();

    /** If `user` is given, only that user may log in. By default, any user with the key may log in. */
    constructor(
        private readonly host: SimHost,
        userKey: ParsedKey,
        user?: string,
    ) {
        this.sshd = {
            hostKey: parseKey(host.hostKey),
            userKey,
            allowsUser: (name) => user === undefined || name === user,
            forward: forwardFrom(host.world, host),
            exec: (line, accept, reject) => {
                host.commandLines.push(line);
                if (serveRelay(host, line, accept)) return;
                const decoded = decodeCommand(line);
                if (decoded !== undefined) return this.execute(accept(), decoded);
                host.world.events.add("problem", `unknown command: ${line}`, { host: host.name });
                reject();
            },
        };
    }

    accept(stream: Duplex): void {
        this.streams.add(stream);
        stream.once("close", () => this.streams.delete(stream));
        serveSsh(stream, this.sshd);
    }

    /** Closes all open connections. */
    disconnect(): void {
        for (const stream of this.streams) stream.destroy();
    }

    private execute(channel: Channel, command: DecodedCommand): void {
        channel.on("error", () => undefined);
        const stdin = new StandardInput(channel);
        this.authorizeRoot(channel, stdin, command)
            .then((isRoot) => (isRoot ? this.run(channel, stdin, command) : undefined))
            .catch((error: unknown) => {
                this.host.world.events.add("problem", String((error as Error).stack), { host: this.host.name });
                exit(channel, 126);
            });
    }

    /** Simulates sudo, including the password prompt. Returns true if the command may run as root. */
    private async authorizeRoot(
        channel: Channel,
        stdin: StandardInput,
        { access, prompt }: DecodedCommand,
    ): Promise<boolean> {
        const password = this.host.options.sudoPassword;
        if (access === "root" || password === undefined) return true;
        if (access === "sudo") {
            channel.stderr.write("sudo: a password is required\n");
            exit(channel, 1);
            return false;
        }
        for (let attempt = 0; attempt < SUDO_PASSWORD_ATTEMPTS; attempt += 1) {
            channel.stderr.write(prompt ?? "");
            if ((await stdin.readLine()) === password) return true;
            channel.stderr.write("Sorry, try again.\n");
        }
        exit(channel, 1);
        return false;
    }

    private async run(channel: Channel, stdin: StandardInput, { task, ready }: DecodedCommand): Promise<void> {
        const { host } = this;
        if (ready !== undefined) channel.write(`${ready}\n`);
        if (task.kind === "stream") return this.runStream(channel, stdin);
        if (task.kind === "program") {
            const text = (await stdin.readToEnd()).toString();
            // The client's deadline can expire between opening the channel and sending the script.
            if (text === "") {
                exit(channel, 1);
                return;
            }
            const script = decodeScript(text);
            if (isUnguarded(script))
                host.world.events.add("problem", `${script.name} has no machine identity check`, { host: host.name });
            const result = await this.serve(script.name, () => runScript(host, script));
            if (result === undefined) return;
            const { exitCode, stdout, stderr } = result;
            if (stderr !== "") channel.stderr.write(stderr);
            channel.write(encodeResult(exitCode, stdout));
            exit(channel, 0);
            return;
        }
        if (host.world.requests.failureOf({ type: "ssh", host: host.name, what: task.kind })) {
            this.disconnect();
            return;
        }
        host.world.events.add("stream", `${task.kind} ${task.path}`, { host: host.name });
        // `take` is an upload into a file that an earlier script has created. The remaining kind is a download.
        if (task.kind === "take") {
            const content = await stdin.readToEnd();
            const exists = host.files.isFile(task.path);
            if (exists)
                host.world.runAtomically(() => host.files.write(task.path, content, host.files.mode(task.path)));
            exit(channel, exists ? 0 : 1);
            return;
        }
        const content = host.files.read(task.path);
        if (content === undefined) channel.stderr.write(`cat: ${task.path}: No such file or directory\n`);
        else channel.write(content);
        exit(channel, content === undefined ? 1 : 0);
    }

    /** Resolves to undefined if an interceptor has ended the connection. */
    private async serve<T>(what: string, run: () => Promise<T>): Promise<T | undefined> {
        const failure = this.host.world.requests.failureOf({ type: "ssh", host: this.host.name, what });
        if (failure === undefined) return run();
        if (failure === "lost") await run();
        this.disconnect();
        return undefined;
    }

    /** A script that reads its standard input gets it in the variable `CONTENT`. */
    private async runStream(channel: Channel, stdin: StandardInput): Promise<void> {
        const { host } = this;
        const line = await stdin.readLine();
        if (line === "") {
            exit(channel, 1);
            return;
        }
        const { name, values } = decodeScript(Buffer.from(line, "base64").toString());
        if (isUnguarded({ name, values }))
            host.world.events.add("problem", `${name} has no machine identity check`, { host: host.name });
        const CONTENT = name === "volume-receive" ? (await stdin.readToEnd()).toString() : "";
        const result = await this.serve(name, () => runScript(host, { name, values: { ...values, CONTENT } }));
        if (result === undefined) return;
        const { exitCode, stdout, stderr } = result;
        if (stderr !== "") channel.stderr.write(stderr);
        if (stdout !== "") channel.write(stdout);
        exit(channel, exitCode);
    }
}

/** Reads the standard input of a command, first line by line and then to the end. */
class StandardInput {
    private buffer = Buffer.alloc(0);
    private hasEnded = false;
    private wakeReader: (() => void) | undefined;

    constructor(channel: Channel) {
        channel.on("data", (chunk: Buffer) => {
            this.buffer = Buffer.concat([this.buffer, chunk]);
            this.wakeReader?.();
        });
        const onEnd = () => {
            this.hasEnded = true;
            this.wakeReader?.();
        };
        channel.on("end", onEnd).on("close", onEnd);
    }

    async readLine(): Promise<string> {
        while (!this.buffer.includes("\n") && !this.hasEnded) await this.waitForInput();
        const length = this.buffer.includes("\n") ? this.buffer.indexOf("\n") : this.buffer.length;
        const line = this.buffer.subarray(0, length).toString();
        this.buffer = this.buffer.subarray(length + 1);
        return line;
    }

    async readToEnd(): Promise<Buffer> {
        while (!this.hasEnded) await this.waitForInput();
        return this.buffer;
    }

    private waitForInput(): Promise<void> {
        return new Promise((resolve) => (this.wakeReader = resolve));
    }
}

function exit(channel: Channel, code: number): void {
    channel.exit(code);
    channel.end();
}

export function parseKey(text: string): ParsedKey {
    const parsed = utils.parseKey(text);
    if (parsed instanceof Error) throw parsed;
    return Array.isArray(parsed) ? (parsed[0] as ParsedKey) : parsed;
}
