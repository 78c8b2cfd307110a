/** A model of systemd and the k0s units on a simulated host. */
import { splitCommandLine } from "../../../../provider/adapters/host/unit-command";
import type { K0sDaemon, StopSignal } from "../k0s/daemon";
import { readConfig } from "../k0s/node-config";
import { TIMING } from "../timing";
import type { SimTimer } from "./clock";
import type { SimHost } from "./host";

export type UnitName = "k0scontroller" | "k0sworker";

export function commandLineOf(args: readonly string[]): string {
    return args.map((arg) => `"${arg.replaceAll("%", "%%")}"`).join(" ");
}

/** A systemd unit as `k0s install` writes it: Restart=always, RestartSec=10, KillMode=process. */
export class Unit {
    active: "active" | "inactive" | "activating" | "failed" = "inactive";
    enabled = true;
    /** The number of automatic restarts since the last explicit start. */
    restarts = 0;
    daemon: K0sDaemon | undefined;
    readonly journal: string[] = [];
    private restartTimer: SimTimer | undefined;

    constructor(
        readonly host: SimHost,
        readonly name: UnitName,
        /** The command line that systemd has loaded. */
        public args: readonly string[],
    ) {}

    /** The command line in the current unit file. */
    get command(): string {
        return /^ExecStart=(.*)$/m.exec(this.host.files.text(this.file) ?? "")?.[1] ?? "";
    }

    writeFile(args: readonly string[]): void {
        const content = `[Service]\nExecStart=${commandLineOf(args)}\nRestart=always\nRestartSec=10\n`;
        this.host.files.write(this.file, content, 0o644);
    }

    /** Simulates `systemctl daemon-reload`. */
    reload(): void {
        this.args = splitCommandLine(this.command);
    }

    get file(): string {
        return `/etc/systemd/system/${this.name}.service`;
    }

    get configPath(): string {
        return this.flag("config") ?? "/etc/k0s/k0s.yaml";
    }

    get hasInvalidConfig(): boolean {
        try {
            if (this.name === "k0scontroller") readConfig(this.host, this.configPath);
            return false;
        } catch {
            return true;
        }
    }

    get subState(): string {
        return { active: "running", inactive: "dead", activating: "auto-restart", failed: "failed" }[this.active];
    }

    /** Returns the value of `--<name>=<value>` on the command line. */
    flag(name: string): string | undefined {
        const prefix = `--${name}=`;
        return this.args.find((arg) => arg.startsWith(prefix))?.slice(prefix.length);
    }

    /** A join token that is passed as the command's operand. */
    get tokenArgument(): string | undefined {
        return this.args.slice(2).find((arg) => /^[\w+/=]{200,}$/.test(arg));
    }

    /** `K0S_TOKEN`, from the unit, its drop-ins or their environment files. */
    get tokenVariable(): string | undefined {
        const read = (paths: string[]): string => paths.map((path) => this.host.files.text(path) ?? "").join("\n");
        const unit = read([
            this.file,
            ...this.host.files.list(`${this.file}.d`).map((name) => `${this.file}.d/${name}`),
        ]);
        const files = read([...unit.matchAll(/^EnvironmentFile=-?(\S+)$/gm)].map(([, path = ""]) => path));
        return /^(?:Environment="?)?K0S_TOKEN=["']?([^"'\s]+)/m.exec(`${unit}\n${files}`)?.[1];
    }

    start(): void {
        if (this.active === "active") return;
        this.restartTimer?.cancel();
        this.restarts = 0;
        this.run();
    }

    /** Activates the unit and returns a new daemon, which the caller must start. */
    spawnDaemon(): K0sDaemon {
        this.active = "active";
        this.daemon = this.host.world.newDaemon(this);
        return this.daemon;
    }

    /** Stops the daemon without a restart or a log line. A power loss corresponds to SIGKILL. */
    stop(signal: StopSignal = "SIGTERM"): void {
        this.restartTimer?.cancel();
        this.stopDaemon(signal);
        this.active = "inactive";
    }

    /** Simulates a crash of the daemon, which systemd then restarts. */
    crash(line: string): void {
        if (this.active !== "active") return;
        this.log(line);
        this.stopDaemon("SIGKILL");
        this.active = "activating";
        this.restartTimer = this.host.world.clock.after(TIMING.systemdRestartDelay, () => {
            this.restarts += 1;
            this.run();
        });
    }

    log(line: string): void {
        this.journal.push(line);
    }

    private run(): void {
        this.active = "active";
        const failure = this.startFailure();
        if (failure !== undefined) return this.crash(failure);
        this.host.recordEvent(`${this.name} runs`);
        this.spawnDaemon().start();
    }

    /** Why the process exits before k0s starts any component. */
    private startFailure(): string | undefined {
        const [binary = ""] = this.args;
        if (!this.host.files.isExecutable(binary)) return `Failed at step EXEC spawning ${binary}`;
        return this.hasInvalidConfig ? "Error: failed to load node config" : undefined;
    }

    private stopDaemon(signal: StopSignal): void {
        const { daemon } = this;
        this.daemon = undefined;
        daemon?.stop(signal);
    }
}

/** The k0s units of one host. */
export class ServiceManager {
    private readonly units = new Map<UnitName, Unit>();

    constructor(private readonly host: SimHost) {}

    get(name: UnitName): Unit | undefined {
        return this.units.get(name);
    }

    get installed(): Unit | undefined {
        return this.units.get("k0scontroller") ?? this.units.get("k0sworker");
    }

    get daemon(): K0sDaemon | undefined {
        return this.running?.daemon;
    }

    get running(): Unit | undefined {
        return [...this.units.values()].find((unit) => unit.daemon !== undefined);
    }

    install(name: UnitName, args: readonly string[]): Unit {
        const unit = new Unit(this.host, name, args);
        this.units.set(name, unit);
        unit.writeFile(args);
        return unit;
    }

    /** Kills the unit's daemon and deletes the unit file. */
    remove(name: UnitName): void {
        const unit = this.units.get(name);
        if (unit === undefined) return;
        unit.stop("SIGKILL");
        this.units.delete(name);
        this.host.files.remove(unit.file);
    }

    powerOff(): void {
        for (const unit of this.units.values()) unit.stop("SIGKILL");
    }

    powerOn(): void {
        for (const unit of this.units.values()) {
            unit.reload();
            if (!this.host.files.exists(unit.file)) this.units.delete(unit.name);
            else if (unit.enabled && unit.args.length > 0) unit.start();
        }
    }
}
