/** The base class of the simulated k0s controller and worker processes. */
import { TimerGroup } from "../model/clock";
import type { ConnectionHandler, SimHost } from "../model/host";
import type { Range } from "../model/random";
import type { Unit } from "../model/units";
import type { SimWorld } from "../model/world";
import type { SimCluster } from "./cluster";
import type { Kubelet } from "./kubelet";
import { type NodeConfig, nodeConfigOf, RUNTIME_CONFIG_PATH, runtimeConfig } from "./node-config";
import { listRejectedChecks } from "./preflight";
import { writeReleaseFiles } from "./release-files";
import { unknownEtcdFlag } from "./releases";

/** On SIGTERM, k0s releases its Leases and deletes its runtime configuration. */
export type StopSignal = "SIGTERM" | "SIGKILL";

/** Serves a port on which clients only test whether they can connect. */
export const discardInput: ConnectionHandler = (stream) => stream.on("error", () => undefined).resume();

/** Holds the configuration, the files in `/run/k0s`, and timers that are cancelled when the process exits. */
export abstract class K0sDaemon {
    readonly host: SimHost;
    readonly world: SimWorld;
    /** The random ID that k0s generates at each start. */
    readonly invocationId: string;
    readonly pid: number;
    readonly config: NodeConfig;
    /** The content of the binary that the process runs, which outlives the file. */
    readonly executable: Buffer | undefined;
    /** Whether k0s's status socket, which `k0s status` queries, responds. */
    isStatusAvailable = false;
    kubelet: Kubelet | undefined;
    private readonly timers: TimerGroup;

    constructor(readonly unit: Unit) {
        this.host = unit.host;
        this.world = unit.host.world;
        this.invocationId = this.world.random.hex(32);
        this.pid = ++this.host.lastPid;
        this.config = nodeConfigOf(unit);
        this.executable = this.host.files.read(unit.args[0] ?? "");
        this.timers = new TimerGroup(this.world.clock);
    }

    /** See `SimHost.listener`. */
    abstract listener(port: number, isLocal: boolean, destinationAddress: string): ConnectionHandler | undefined;

    onApiServerStarted?(cluster: SimCluster): void;

    /** Begins the startup sequence of the process's components, with the delays of real k0s. */
    protected abstract startComponents(): void;

    /** Puts all components into their steady state, and returns the node's cluster. */
    protected abstract startComponentsInstantly(existing: SimCluster | undefined): SimCluster;

    /** Stops the components other than the kubelet. */
    protected abstract stopComponents(signal: StopSignal): void;

    start(): void {
        this.writeRuntimeFiles();
        // k0s logs a failed pre-flight check only to the journal (see docs/development/observed.md 1).
        const failure = this.preflightFailure();
        if (failure !== undefined) return this.crashSoon(`Error: pre-flight checks failed: ${failure}`);
        this.extractExecutables();
        writeReleaseFiles(this);
        const unknownFlag = this.unit.name === "k0scontroller" ? unknownEtcdFlag(this.config) : undefined;
        if (unknownFlag !== undefined) return this.crashSoon(`flag provided but not defined: -${unknownFlag}`);
        this.startComponents();
    }

    /** Starts the process instantly as an established node of `existing`, or of a new cluster. Used for test setup. */
    startEstablished(existing: SimCluster | undefined): SimCluster {
        this.writeRuntimeFiles();
        this.extractExecutables();
        writeReleaseFiles(this);
        return this.startComponentsInstantly(existing);
    }

    stop(signal: StopSignal): void {
        this.isStatusAvailable = false;
        this.timers.cancelAll();
        this.kubelet?.stop();
        this.stopComponents(signal);
        if (signal === "SIGTERM") this.host.files.remove(RUNTIME_CONFIG_PATH);
    }

    /** Runs the action after a delay in seconds, unless the process has exited by then. A range gives a random delay. */
    schedule(delay: Range, action: () => void): void {
        this.timers.after(this.world.random.within(delay), action);
    }

    /** Logs the line and exits with code 1 shortly after the call. systemd then restarts the process. */
    crashSoon(line: string): void {
        this.schedule(0.1, () => this.unit.crash(line));
    }

    protected readTokenFile(): string | undefined {
        const { tokenFile } = this.config;
        return tokenFile === undefined ? undefined : this.host.files.text(tokenFile);
    }

    private preflightFailure(): string | undefined {
        const { enableWorker, ignorePreflight, version } = this.config;
        const [line] = ignorePreflight ? [] : listRejectedChecks(this.host, version, enableWorker);
        return line?.replace(/.*\(rejected: (.*)\)/, "Rejected: $1");
    }

    private extractExecutables(): void {
        const { dataDir, enableWorker, version } = this.config;
        const names = this.unit.name === "k0scontroller" ? ["etcd", "kube-apiserver"] : [];
        if (enableWorker) names.push("kubelet", "containerd");
        for (const name of names) this.host.files.write(`${dataDir}/bin/${name}`, `${name} of k0s ${version}`, 0o750);
    }

    private writeRuntimeFiles(): void {
        this.host.files.write(`${RUNTIME_CONFIG_PATH}.lock`, "");
        this.host.files.write(RUNTIME_CONFIG_PATH, runtimeConfig(this.config, this.invocationId), 0o600);
    }
}
