/**
 * The containerd of k0s 1.36.3 (docs/development/observed.md 8). It restarts shortly after a drop-in changes. Without
 * its CRI plugin no pod starts, the Node becomes NotReady, and a starting k0s runs no kubelet and exits in the end.
 */
import type { FileSystem } from "../model/file-system";
import type { SimHost } from "../model/host";
import { RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import type { K0sDaemon } from "./daemon";
import { readyCondition } from "./objects";

/** With this setting in a drop-in, containerd exits at its start. */
export const UNUSABLE_SOCKET = '[ttrpc]\naddress = "/proc/containerd.sock"\n';
const DROP_INS = "/etc/k0s/containerd.d";
const PID_FILE = "/run/k0s/containerd.pid";
/** The following are seconds. */
const RELOAD_DELAY = 3;
const NOT_READY_DELAY = 30;
const START_TIMEOUT = 118;

/** `ok` and `error` are the plugin's status in `ctr plugins list`. */
export type CriStatus = "ok" | "error" | "down";

/** Of the settings that stop the plugin, only `mirrors` beside `config_path` and a missing `base_runtime_spec` are simulated. */
export function loadCriPlugin(files: FileSystem): CriStatus {
    const settings = listDropIns(files)
        .map((path) => files.text(path))
        .join("\n");
    if (settings.includes(UNUSABLE_SOCKET)) return "down";
    const spec = /base_runtime_spec = "(.*)"/.exec(settings)?.[1];
    const isInvalid = settings.includes("mirrors") && settings.includes("config_path");
    return isInvalid || (spec !== undefined && !files.exists(spec)) ? "error" : "ok";
}

export function listDropIns(files: FileSystem): string[] {
    return files.list(DROP_INS).map((name) => `${DROP_INS}/${name}`);
}

/** The state of containerd under one k0s process. */
interface Process {
    readonly daemon: K0sDaemon;
    readonly startedAt: number;
    status: CriStatus;
    /** The sizes and modification times of the drop-ins. */
    watched: string;
    stopsAt?: number | undefined;
    startsAt?: number | undefined;
    brokenSince?: number | undefined;
    hasServed: boolean;
    isNodeNotReady: boolean;
}

export class Containerd {
    /** Seconds for which containerd is down after a change to a drop-in. */
    downtime = 5;
    private process: Process | undefined;

    /** Without this, a simulated host's containerd applies a drop-in at once, and a failed plugin harms nothing. */
    constructor(
        private readonly host: SimHost,
        private readonly cluster: SimCluster,
    ) {
        host.containerd = this;
        this.tick();
    }

    get status(): CriStatus {
        return this.current()?.status ?? "down";
    }

    /** k0s starts the kubelet only once the plugin has responded. */
    get blocksStart(): boolean {
        return this.current()?.hasServed === false;
    }

    private current(): Process | undefined {
        const { daemon } = this.host.units;
        if (daemon?.config.enableWorker !== true) return undefined;
        if (this.process?.daemon !== daemon) {
            const status = this.start(daemon);
            const [startedAt, watched] = [this.host.world.clock.now, this.watch()];
            this.process = { daemon, startedAt, status, watched, hasServed: status === "ok", isNodeNotReady: false };
        }
        return this.process;
    }

    private start({ unit }: K0sDaemon): CriStatus {
        const status = loadCriPlugin(this.host.files);
        const log = (text: string): void => unit.log(`level=info msg=${JSON.stringify(text)} component=containerd`);
        this.host.files.write(PID_FILE, String(++this.host.lastPid));
        log('level=info msg="starting containerd" version=2.3.3');
        if (status === "error")
            log('level=warning msg="failed to load plugin" error="invalid config" id=io.containerd.grpc.v1.cri');
        return status;
    }

    private watch(): string {
        const { files } = this.host;
        return JSON.stringify(listDropIns(files).map((path) => [path, files.sizeAndMtime(path)]));
    }

    private tick(): void {
        const process = this.current();
        if (process !== undefined) {
            this.reload(process);
            this.affectNode(process);
        }
        this.host.world.clock.after(1, () => this.tick());
    }

    private reload(process: Process): void {
        const [{ now }, watched] = [this.host.world.clock, this.watch()];
        if (watched !== process.watched) Object.assign(process, { watched, stopsAt: now + RELOAD_DELAY });
        if (now >= (process.stopsAt ?? Infinity))
            Object.assign(process, { status: "down", stopsAt: undefined, startsAt: now + this.downtime });
        if (now >= (process.startsAt ?? Infinity))
            Object.assign(process, { status: this.start(process.daemon), startsAt: undefined });
    }

    private affectNode(process: Process): void {
        const { host, cluster } = this;
        const { now } = host.world.clock;
        const works = process.status === "ok";
        host.cniError = works ? undefined : "unknown service runtime.v1.RuntimeService";
        process.brokenSince = works ? undefined : (process.brokenSince ?? now);
        process.hasServed ||= works;
        if (!process.hasServed && now - process.startedAt >= START_TIMEOUT)
            return process.daemon.unit.crash(`Error: failed to ping containerd: ${host.cniError ?? ""}`);
        const isNotReady = now - (process.brokenSince ?? now) >= NOT_READY_DELAY;
        if (isNotReady === process.isNodeNotReady || process.daemon.kubelet?.running !== true) return;
        process.isNodeNotReady = isNotReady;
        const condition = {
            ...readyCondition(!isNotReady, cluster.now()),
            ...(isNotReady && { message: "container runtime is down" }),
        };
        const { nodeName } = process.daemon.config;
        if (cluster.store.get(RESOURCES.nodes, nodeName) !== undefined)
            cluster.store.patchStatus(RESOURCES.nodes, nodeName, { conditions: [condition] });
    }
}
