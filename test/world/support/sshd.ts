/** A real sshd, temporary user accounts, and a TCP proxy that injects network faults. */
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Connection, DirectConnection } from "../../../provider/model/inputs";
import { freePort, listenOnLoopback } from "./server-process";
import { isOpenSshAtLeast, SSHD } from "./sshd-version";

const START_TIMEOUT_MS = 60_000;
const HOST_KEY_TYPES = ["ed25519", "rsa", "ecdsa"] as const;
type HostKeyType = (typeof HOST_KEY_TYPES)[number];

/** The prerequisites of `TestSshd` and of `TestUser`. */
export const SSHD_PREREQUISITES = ["sshd", "root"] as const;
export const USER_PREREQUISITES = ["sudo", "useradd"] as const;

export interface SshdOptions {
    /** Lines for sshd_config. They take precedence over the defaults. */
    readonly config?: readonly string[];
    /** Options that precede each key in authorized_keys. */
    readonly keyOptions?: string;
    /** The sshd binary. Default: the system's sshd. */
    readonly program?: string;
    /** The client that `connection` selects. Default: the built-in one. */
    readonly client?: Pick<Connection, "openSsh">;
}

/** An sshd process on a loopback port, with its own keys, configuration and log. */
export class TestSshd {
    private constructor(
        readonly port: number,
        private readonly directory: string,
        private readonly daemon: ChildProcess,
        private readonly client: SshdOptions["client"],
    ) {}

    static async start({ config = [], keyOptions, program = SSHD, client }: SshdOptions = {}): Promise<TestSshd> {
        const directory = mkdtempSync(join(tmpdir(), "mke-sshd-"));
        // sshd reads authorized_keys as the user who logs in.
        chmodSync(directory, 0o755);
        for (const type of HOST_KEY_TYPES) generateKey(join(directory, `host_${type}`), type);
        const options = keyOptions === undefined ? "" : `${keyOptions} `;
        const authorizedKeys = [
            options + generateKey(join(directory, "client"), "ed25519"),
            options + generateKey(join(directory, "locked"), "ed25519", "open sesame"),
            `command="echo This key is for backups" ${generateKey(join(directory, "forced"), "ed25519")}`,
        ];
        writeFileSync(join(directory, "authorized_keys"), authorizedKeys.join(""));
        writeFileSync(join(directory, "banner"), "Authorised use only!\nEverything is recorded.\n");
        mkdirSync("/run/sshd", { recursive: true });
        const port = await freePort();
        writeFileSync(join(directory, "config"), [...config, ...baseConfig(program, directory, port)].join("\n"));
        const args = ["-D", "-E", join(directory, "log"), "-f", join(directory, "config")];
        const sshd = new TestSshd(port, directory, spawn(program, args, { stdio: "ignore" }), client);
        await sshd.waitUntilListening().catch((error: unknown) => {
            sshd.stop();
            throw error;
        });
        return sshd;
    }

    /** Returns the public host key, such as `ssh-ed25519 AAAA…`. */
    hostKey(type: HostKeyType): string {
        return readFileSync(join(this.directory, `host_${type}.pub`), "utf8").trim();
    }

    hostKeyFingerprint(type: HostKeyType): string {
        const file = join(this.directory, `host_${type}.pub`);
        return execFileSync("ssh-keygen", ["-lf", file], { encoding: "utf8" }).split(" ")[1] ?? "";
    }

    /**
     * Returns a private key that is authorized for every user. `locked` has the passphrase "open sesame", and `forced`
     * is restricted to a forced command.
     */
    key(name: "client" | "locked" | "forced" = "client"): string {
        return readFileSync(join(this.directory, name), "utf8");
    }

    /** Returns the connection settings for root, with the given fields overridden. */
    connection(overrides: Partial<Connection> = {}): DirectConnection {
        return {
            user: "root",
            port: this.port,
            privateKey: this.key(),
            dialErrorLimit: 2,
            perDialTimeout: 15,
            ...this.client,
            ...overrides,
        };
    }

    /** The number of successful logins so far. */
    get logins(): number {
        return readFileSync(join(this.directory, "log"), "utf8").match(/^Accepted /gm)?.length ?? 0;
    }

    stop(): void {
        this.daemon.kill("SIGTERM");
        // The process of a new connection opens the log again, which may create it during the removal.
        rmSync(this.directory, { recursive: true, force: true, maxRetries: 10 });
    }

    /** Watches the log instead of connecting, because another process may have taken the port. */
    private async waitUntilListening(): Promise<void> {
        const file = join(this.directory, "log");
        const log = (): string => (existsSync(file) ? readFileSync(file, "utf8") : "");
        const deadline = performance.now() + START_TIMEOUT_MS;
        while (!log().includes(`Server listening on 127.0.0.1 port ${this.port}.`)) {
            if (this.daemon.exitCode !== null || performance.now() > deadline) {
                throw new Error(`sshd does not listen on port ${this.port}:\n${log()}`);
            }
            await new Promise((resolve) => setTimeout(resolve, 20));
        }
    }
}

export interface TestUserOptions {
    readonly shell?: string;
    /** `none` leaves the user out of sudoers. */
    readonly sudo: "nopasswd" | "password" | "none";
    /** The complete sudoers file. It overrides `sudo`. */
    readonly sudoers?: string;
    /** Shell start-up files, by path relative to the home directory. */
    readonly profile?: Readonly<Record<string, string>>;
    /** Additional `Defaults` for sudoers. */
    readonly defaults?: string;
}

/** A real user account on this machine. `remove` deletes it. */
export class TestUser {
    readonly password = "correct horse 'battery' $staple";
    private readonly home = mkdtempSync(join(tmpdir(), "mke-home-"));
    private readonly sudoersFile: string;

    constructor(
        readonly name: string,
        { shell = "/bin/sh", sudo, sudoers, profile = {}, defaults = "!lecture" }: TestUserOptions,
    ) {
        this.sudoersFile = `/etc/sudoers.d/${name}`;
        execFileSync("useradd", ["--no-create-home", "--home-dir", this.home, "--shell", shell, name]);
        execFileSync("chpasswd", { input: `${name}:${this.password}\n` });
        for (const [file, text] of Object.entries(profile)) {
            mkdirSync(join(this.home, file, ".."), { recursive: true });
            writeFileSync(join(this.home, file), text);
        }
        execFileSync("chown", ["-R", name, this.home]);
        const rule = `${name} ALL=(ALL) ${sudo === "nopasswd" ? "NOPASSWD: " : ""}ALL\n`;
        const defaultRules = `Defaults:${name} ${defaults}, timestamp_timeout=5, timestamp_type=global\n${rule}`;
        if (sudoers !== undefined || sudo !== "none")
            writeFileSync(this.sudoersFile, sudoers ?? defaultRules, { mode: 0o440 });
    }

    remove(): void {
        rmSync(this.sudoersFile, { force: true });
        execFileSync("userdel", ["--force", this.name], { stdio: "ignore" });
        rmSync(this.home, { recursive: true, force: true });
        rmSync(`/run/sudo/ts/${this.name}`, { force: true });
    }
}

/** A TCP proxy to a loopback port. A test can drop its connections or discard the responses. */
export class FaultyProxy {
    port = 0;
    /** Both sockets of each open connection. */
    private readonly sockets = new Set<Socket>();
    /** The socket to the target of each connection, including closed connections. */
    private readonly upstreams = new Set<Socket>();
    private readonly server = createServer((client) => this.forward(client));

    private constructor(private targetPort: number) {}

    static async to(targetPort: number): Promise<FaultyProxy> {
        const proxy = new FaultyProxy(targetPort);
        proxy.port = await listenOnLoopback(proxy.server);
        return proxy;
    }

    /** Sends new connections to another port. */
    redirectTo(targetPort: number): void {
        this.targetPort = targetPort;
    }

    private forward(client: Socket): void {
        const upstream = connect(this.targetPort, "127.0.0.1");
        this.upstreams.add(upstream);
        for (const socket of [client, upstream]) {
            this.sockets.add(socket);
            socket.on("error", () => undefined);
            socket.on("close", () => {
                this.sockets.delete(socket);
                client.destroy();
                upstream.destroy();
            });
        }
        client.pipe(upstream).pipe(client);
    }

    get totalConnections(): number {
        return this.upstreams.size;
    }

    get openConnections(): number {
        return this.sockets.size / 2;
    }

    /** Silently discards all further data from the server on the existing connections. */
    dropResponses(): void {
        for (const upstream of this.upstreams) upstream.unpipe().resume();
    }

    dropConnections(): void {
        for (const socket of this.sockets) socket.destroy();
    }

    close(): void {
        this.dropConnections();
        this.server.close();
    }
}

function baseConfig(binary: string, directory: string, port: number): string[] {
    return [
        `Port ${port}`,
        "ListenAddress 127.0.0.1",
        ...HOST_KEY_TYPES.map((type) => `HostKey ${join(directory, `host_${type}`)}`),
        `AuthorizedKeysFile ${join(directory, "authorized_keys")}`,
        `Banner ${join(directory, "banner")}`,
        "StrictModes no",
        "PidFile none",
        "PermitRootLogin yes",
        "PasswordAuthentication yes",
        "UseDNS no",
        "LogLevel INFO",
        // sshd would block an address after repeated failed logins, which tests cause on purpose.
        ...(isOpenSshAtLeast(binary, 9, 8) ? ["PerSourcePenalties no"] : []),
        // SHLVL=2 makes bash skip root's ~/.bashrc, which differs between machines and may be slow.
        "Match User root",
        "SetEnv SHLVL=2",
        "",
    ];
}

/** Writes a key pair, and returns the public key as a line of text. */
function generateKey(file: string, type: string, passphrase = ""): string {
    const bits = type === "rsa" ? ["-b", "2048"] : [];
    execFileSync("ssh-keygen", ["-q", "-t", type, "-N", passphrase, "-f", file, ...bits]);
    return readFileSync(`${file}.pub`, "utf8");
}
