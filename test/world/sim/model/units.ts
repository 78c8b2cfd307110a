/** A model of systemd and the k0s units on a simulated host. */
import type { Duplex } from "node:stream";
import { splitCommandLine } from "../../../../provider/adapters/host/unit-command";
import { TIMING } from "../timing";
import type { SimTimer } from "./clock";
import type { SimHost } from "./host";

export type UnitName = "k0scontroller" | "k0sworker";

/** A running k0s process. */
export interface Daemon {
    /** The random ID that k0s generates at each start. */
    readonly invocationId: string;
    /** Whether k0s's status socket, which `k0s status` queries, responds. */
    readonly isStatusAvailable: boolean;
    /** Returns the handler that listens on the port, if any. `to` is the connection's destination address. */
    listener(port: number, fromItself: boolean, to: string): ((stream: Duplex) => void) | undefined;
    /** Writes the files that k0s creates at every start. */
    prepare(): void;
    start(): void;
    /** Stops the process. A `clean` stop corresponds to SIGTERM and releases Leases; `killed` corresponds to SIGKILL. */
    end(how: "clean" | "killed"): void;
}

/** A systemd unit as `k0s install` writes it: Restart=always, RestartSec=10, KillMode=process. */
export class Unit {
    active: "active" | "inactive" | "activating" | "failed" = "inactive";
    enabled = true;
    restarts = 0;
    daemon: Daemon | undefined;
    readonly journal: string[] = [];
    private restartTimer: SimTimer | undefined;

    constructor(
        readonly host: SimHost,
        readonly name: UnitName,
        private loadedArgs: readonly string[],
    ) {}

    /** The command line that systemd has loaded. */
    get args(): readonly string[] {
        return this.loadedArgs;
    }

    /** The command line in the current unit file. */
    get command(): string {
        return /^ExecStart=(.*)$/m.exec(this.host.files.text(this.file) ?? "")?.[1] ?? "";
    }

    /** Simulates `systemctl daemon-reload`. */
    reload(): void {
        this.loadedArgs = splitCommandLine(this.command);
    }

    get file(): string {
        return `/etc/systemd/system/${this.name}.service`;
    }

    get subState(): string {
        return { active: "running", inactive: "dead", activating: "auto-restart", failed: "failed" }[this.active];
    }

    flag(name: string): string | undefined {
        const prefix = `--${name}=`;
        return this.args.find((arg) => arg.startsWith(prefix))?.slice(prefix.length);
    }

    start(): void {
        if (this.active === "active") return;
        this.restartTimer?.cancel();
        this.restarts = 0;
        this.run();
    }

    /** Starts the unit without the startup sequence. `initialize` puts the daemon directly into its steady state. */
    startEstablished<T>(initialize: (daemon: Daemon) => T): T {
        this.active = "active";
        this.daemon = this.newDaemon();
        this.daemon.prepare();
        return initialize(this.daemon);
    }

    stop(): void {
        this.restartTimer?.cancel();
        this.end("clean");
        this.active = "inactive";
    }

    /** Simulates a crash of the daemon, which systemd then restarts. */
    crash(line: string): void {
        if (this.active !== "active") return;
        this.log(line);
        this.end("killed");
        this.active = "activating";
        this.restartTimer = this.host.world.clock.after(TIMING.restartPause, () => {
            this.restarts += 1;
            this.run();
        });
    }

    /** Kills the daemon without a restart or a log line, as a power loss does. */
    kill(): void {
        this.restartTimer?.cancel();
        this.end("killed");
        this.active = "inactive";
    }

    log(line: string): void {
        this.journal.push(line);
    }

    private run(): void {
        this.active = "active";
        this.host.recordEvent(`${this.name} runs`);
        this.daemon = this.newDaemon();
        this.daemon.start();
    }

    private newDaemon(): Daemon {
        return this.host.world.newDaemon(this);
    }

    private end(how: "clean" | "killed"): void {
        const { daemon } = this;
        this.daemon = undefined;
        daemon?.end(how);
    }
}

export class ServiceManager {
    private readonly units = new Map<UnitName, Unit>();

    constructor(private readonly host: SimHost) {}

    get(name: UnitName): Unit | undefined {
        return this.units.get(name);
    }

    get installed(): Unit | undefined {
        return this.units.get("k0scontroller") ?? this.units.get("k0sworker");
    }

    get daemon(): Daemon | undefined {
        return this.running?.daemon;
    }

    get running(): Unit | undefined {
        return [...this.units.values()].find((unit) => unit.daemon !== undefined);
    }

    install(name: UnitName, args: readonly string[]): Unit {
        const unit = new Unit(this.host, name, args);
        this.units.set(name, unit);
        const command = args.map((arg) => `"${arg.replaceAll("%", "%%")}"`).join(" ");
        this.host.files.write(unit.file, `[Service]\nExecStart=${command}\nRestart=always\nRestartSec=10\n`, 0o644);
        return unit;
    }

    /** Kills the unit's daemon and deletes the unit file. */
    remove(name: UnitName): void {
        const unit = this.units.get(name);
        if (unit === undefined) return;
        unit.kill();
        this.units.delete(name);
        this.host.files.remove(unit.file);
    }

    powerOff(): void {
        for (const unit of this.units.values()) unit.kill();
    }

    powerOn(): void {
        for (const unit of this.units.values()) if (unit.enabled) unit.start();
    }
}
