import type { Duplex } from "node:stream";
import { type ParsedKey, utils } from "ssh2";
import { type DecodedCommand, decodeCommand, decodeProgram, encodeResult } from "./wire";
import type { SimHost } from "../model/host";
import { runProgram } from "../programs";
import { isUnguarded } from "../programs/guard";
import { forwardFrom } from "./forwarding";
import { type Channel, serveSsh, type Sshd } from "./sshd";

const WRONG_PASSWORD = "Sorry, try again.\n";

/** sshd of one simulated host: commands of the provider's vocabulary, and port forwarding. */
export class SshServer {
    private readonly sshd: Sshd;
    private readonly streams = new Set<Duplex>();

    /** `user`: the only user who may log in. By default, any user with the key may. */
    constructor(
        private readonly host: SimHost,
        userKey: ParsedKey,
        user?: string,
    ) {
        this.sshd = {
            hostKey: parseKey(host.hostKey),
            userKey,
            admits: (name) => user === undefined || name === user,
            forward: forwardFrom(host.world, host),
            exec: (line, accept, reject) => {
                host.commandLines.push(line);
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

    /** All its connections break. */
    disconnect(): void {
        for (const stream of this.streams) stream.destroy();
    }

    private execute(channel: Channel, command: DecodedCommand): void {
        channel.on("error", () => undefined);
        const input = new Input(channel);
        this.become(channel, input, command)
            .then((isRoot) => (isRoot ? this.run(channel, input, command) : undefined))
            .catch((error: unknown) => {
                this.host.world.events.add("problem", String((error as Error).stack), { host: this.host.name });
                exit(channel, 126);
            });
    }

    /** sudo, where the host wants a password for it. */
    private async become(channel: Channel, input: Input, { access, prompt }: DecodedCommand): Promise<boolean> {
        const wanted = this.host.options.sudoPassword;
        if (access === "root" || wanted === undefined) return true;
        if (access === "sudo") {
            channel.stderr.write("sudo: a password is required\n");
            exit(channel, 1);
            return false;
        }
        for (let tries = 0; tries < 3; tries += 1) {
            channel.stderr.write(prompt ?? "");
            if ((await input.line()) === wanted) return true;
            channel.stderr.write(WRONG_PASSWORD);
        }
        exit(channel, 1);
        return false;
    }

    private async run(channel: Channel, input: Input, { task, ready }: DecodedCommand): Promise<void> {
        const { host } = this;
        if (ready !== undefined) channel.write(`${ready}\n`);
        if (task.kind === "program") {
            const text = (await input.rest()).toString();
            // The client's deadline can expire between opening the channel and sending the script.
            if (text === "") {
                exit(channel, 1);
                return;
            }
            const program = decodeProgram(text);
            if (isUnguarded(program))
                host.world.events.add("problem", `${program.name} runs on any machine`, { host: host.name });
            const { exitCode, stdout, stderr } = await runProgram(host, program);
            if (stderr !== "") channel.stderr.write(stderr);
            channel.write(encodeResult(exitCode, stdout));
            exit(channel, 0);
            return;
        }
        host.world.events.add("stream", `${task.kind} ${task.path}`, { host: host.name });
        if (task.kind === "take") {
            const content = await input.rest();
            const isBegun = host.files.isFile(task.path);
            if (isBegun) {
                host.world.act(() => host.files.write(task.path, content, host.files.mode(task.path) ?? 0o644));
            }
            exit(channel, isBegun ? 0 : 1);
            return;
        }
        const content = host.files.read(task.path);
        if (content === undefined) channel.stderr.write(`cat: ${task.path}: No such file or directory\n`);
        else channel.write(content);
        exit(channel, content === undefined ? 1 : 0);
    }
}

/** Standard input of a command: line by line at first, then all of the rest. */
class Input {
    private buffer = Buffer.alloc(0);
    private ended = false;
    private waiting: (() => void)[] = [];

    constructor(channel: Channel) {
        channel.on("data", (chunk: Buffer) => this.wake(() => (this.buffer = Buffer.concat([this.buffer, chunk]))));
        channel.on("end", () => this.wake(() => (this.ended = true)));
        channel.on("close", () => this.wake(() => (this.ended = true)));
    }

    async line(): Promise<string> {
        while (!this.buffer.includes("\n") && !this.ended) await this.more();
        const end = this.buffer.indexOf("\n");
        const line = this.buffer.subarray(0, end < 0 ? this.buffer.length : end).toString();
        this.buffer = this.buffer.subarray(end < 0 ? this.buffer.length : end + 1);
        return line;
    }

    async rest(): Promise<Buffer> {
        while (!this.ended) await this.more();
        return this.buffer;
    }

    private more(): Promise<void> {
        return new Promise((resolve) => this.waiting.push(resolve));
    }

    private wake(change: () => void): void {
        change();
        const { waiting } = this;
        this.waiting = [];
        for (const resolve of waiting) resolve();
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
