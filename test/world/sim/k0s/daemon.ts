/** The base class of the simulated k0s controller and worker processes. */
import type { Duplex } from "node:stream";
import type { SimTimer } from "../model/clock";
import type { SimHost } from "../model/host";
import type { Range } from "../model/random";
import type { Daemon, Unit } from "../model/units";
import type { SimWorld } from "../model/world";
import { type NodeConfig, nodeConfigOf, runtimeConfig } from "./node-config";
import { unknownEtcdFlag } from "./releases";

/** Holds the configuration, the files in `/run/k0s`, and timers that are cancelled when the process exits. */
export abstract class K0sDaemon implements Daemon {
    readonly invocationId: string;
    readonly config: NodeConfig;
    isStatusAvailable = false;
    protected ended = false;
    private readonly timers = new Set<SimTimer>();

    constructor(readonly unit: Unit) {
        this.invocationId = unit.host.world.random.hex(32);
        this.config = nodeConfigOf(unit);
    }

    get host(): SimHost {
        return this.unit.host;
    }

    get world(): SimWorld {
        return this.host.world;
    }

    abstract listener(port: number, fromItself: boolean, to: string): ((stream: Duplex) => void) | undefined;

    prepare(): void {
        this.writeRuntimeFiles();
        this.extractExecutables();
    }

    private extractExecutables(): void {
        const { dataDir, enableWorker, version } = this.config;
        const names = [
            ...(this.unit.name === "k0scontroller" ? ["etcd", "kube-apiserver"] : []),
            ...(enableWorker ? ["kubelet", "containerd"] : []),
        ];
        for (const name of names) this.host.files.write(`${dataDir}/bin/${name}`, `${name} of k0s ${version}`, 0o750);
    }

    private writeRuntimeFiles(): void {
        this.host.files.write("/run/k0s/k0s.yaml.lock", "");
        this.host.files.write("/run/k0s/k0s.yaml", runtimeConfig(this.config, this.invocationId), 0o600);
    }

    start(): void {
        this.writeRuntimeFiles();
        // If one of k0s's pre-flight checks fails, k0s exits and logs the reason only to the journal (see
        // docs/development/observed.md 1).
        const isRejected = this.host.options.cgroup === 1 && !/^v1\.3[0-4]\./.test(this.config.version);
        if (isRejected && this.config.enableWorker && !this.config.ignorePreflight) {
            return this.crashSoon("Error: pre-flight checks failed: Rejected: cgroup v1 is not supported");
        }
        if (this.rejectsDropIn())
            return this.crashSoon(
                "Error: pre-flight checks failed: unsupported configuration version: expected 3, got 2",
            );
        this.extractExecutables();
        const unknown = this.unit.name === "k0scontroller" ? unknownEtcdFlag(this.config) : undefined;
        if (unknown !== undefined) return this.crashSoon(`flag provided but not defined: -${unknown}`);
        this.run();
    }

    end(how: "clean" | "killed"): void {
        if (this.ended) return;
        this.ended = true;
        this.isStatusAvailable = false;
        for (const timer of this.timers) timer.cancel();
        this.stopped(how);
        if (how === "clean") this.host.files.remove("/run/k0s/k0s.yaml");
    }

    /** From 1.36, k0s rejects containerd drop-in files that use version 2 of the configuration format. */
    private rejectsDropIn(): boolean {
        const { files } = this.host;
        const isLegacy = (name: string): boolean =>
            files.text(`/etc/k0s/containerd.d/${name}`)?.startsWith("version = 2") === true;
        const { enableWorker, version } = this.config;
        return enableWorker && !/^v1\.3[0-5]\./.test(version) && files.list("/etc/k0s/containerd.d").some(isLegacy);
    }

    protected abstract run(): void;

    /** Stops all components of the process. */
    protected abstract stopped(how: "clean" | "killed"): void;

    /** Runs the action after `seconds`, unless the process has exited by then. */
    schedule(seconds: number, action: () => void): void {
        const timer = this.world.clock.after(seconds, () => {
            this.timers.delete(timer);
            action();
        });
        this.timers.add(timer);
    }

    /** Exits with code 1 shortly after the call. systemd then restarts the process. */
    crashSoon(line: string): void {
        this.schedule(0.1, () => this.unit.crash(line));
    }

    protected tokenText(): string | undefined {
        const { tokenFile } = this.config;
        return tokenFile === undefined ? undefined : this.host.files.text(tokenFile);
    }

    protected randomDelay(range: Range): number {
        return this.world.random.within(range);
    }

    protected discardInput(stream: Duplex): void {
        stream.on("error", () => undefined).resume();
    }
}
