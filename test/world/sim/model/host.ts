/** A simulated machine with files, services, power state, a firewall and injectable faults. */
import type { Duplex } from "node:stream";
import { newSshKey } from "../../support/ssh-key";
import type { Containerd } from "../k0s/containerd";
import { PORTS } from "./address";
import { FileSystem } from "./file-system";
import { installK0sBinary } from "./k0s-binary";
import { ServiceManager } from "./units";
import type { SimWorld } from "./world";

export interface HostOptions {
    /** The primary address, which tests pass to the provider as `host`. */
    readonly address: string;
    /** Additional addresses of the machine. */
    readonly addresses?: readonly string[];
    /** The kernel's host name. Default: the host's name in the simulation. */
    readonly hostName?: string;
    readonly machineId?: string;
    /** The architecture as Go names it. Default: `amd64`. */
    readonly arch?: "amd64" | "arm64" | "arm";
    /** The content of `/etc/os-release`. Default: Debian 12. */
    readonly osRelease?: string;
    /** The CPU count that both the host and its Node report. Default: 2. */
    readonly cpus?: number;
    readonly memoryMiB?: number;
    readonly diskFreeMiB?: number;
    readonly cgroup?: 1 | 2;
    /** The version that etcd reports. Default: the version that the host's k0s embeds. */
    readonly etcd?: string;
    readonly selinux?: "enforcing" | "permissive" | "disabled";
    /** What is installed for SELinux: `tools` are semanage and restorecon, and `policy` adds container-selinux. Default: nothing. */
    readonly selinuxPackages?: "tools" | "policy";
    readonly init?: "systemd" | "openrc" | "other";
    /** The seconds by which the host's clock is ahead. */
    readonly clockSkew?: number;
    /** Additional mount points at or below the data directory. */
    readonly mounts?: readonly string[];
    /** The version of a preinstalled `/usr/local/bin/k0s`. Default: no binary. */
    readonly k0s?: string;
    /** The password that sudo requires from users other than root. Default: no password. */
    readonly sudoPassword?: string;
}

/** Selects packets that a host drops. An omitted field matches every packet. */
interface FirewallRule {
    readonly port?: number;
    /** The sender's address, or `outside` for any client that is not a simulated host. */
    readonly from?: string;
}

/** Accepts a connection to one of the host's ports. */
export type ConnectionHandler = (stream: Duplex) => void;

const DEBIAN_OS_RELEASE = 'ID=debian\nVERSION_ID="12"\nPRETTY_NAME="Debian GNU/Linux 12 (bookworm)"\n';

export class SimHost {
    readonly options: HostOptions;
    files: FileSystem = new FileSystem((pid) => this.executableOf(pid));
    units: ServiceManager = new ServiceManager(this);
    powered = true;
    lastPid = 699;
    /** The number of reboots, from which the boot ID is derived. */
    bootCount = 0;
    private bootIds: string[] = [];
    /** The downtime during a reboot. */
    bootSeconds = 45;
    /** The command lines of all SSH commands, as a process list would show them. */
    readonly commandLines: string[] = [];
    /** The user accounts. Each user has a group with the same name. */
    readonly users = new Set(["root"]);
    machineId: string;
    hostName: string;
    /** The private SSH host key in OpenSSH format. */
    hostKey = newSshKey();
    /** The Node name in the kubelet's certificate. The first registration sets the name, and a reset clears it. */
    kubeletName: string | undefined;
    /**
     * If true, k0s is killed during its next leave (the removal of its etcd member that `spec.leave` of its EtcdMember
     * requests). The restarted k0s clears that request, so the member stays (k0s issue 8141).
     */
    crashesDuringNextLeave = false;
    /** A controller that joins neither contacts the cluster nor exits while this is true, as on a disk that stalls. */
    stallsBeforeJoin = false;
    /**
     * If true, k0s creates its EtcdMember, but the second API call, which writes the status, fails. k0s before 1.34.4
     * only logs that failure, so the status stays empty (see docs/development/observed.md 3).
     */
    losesMemberStatus = false;
    /** If true, etcd does not respond, as after SIGSTOP. */
    etcdHung = false;
    /** The extra seconds that the API server needs after a restart of k0s. */
    apiStartDelay = 0;
    /** Maps the name of each script that must fail to its stderr output. */
    readonly failingScripts = new Map<string, string>();
    /**
     * The pods whose image is missing and cannot be pulled: `nllb` (k0s's node-local load balancer), or the name of a
     * DaemonSet or application.
     */
    readonly missingImages = new Set<string>();
    /** The time that an application's image takes to pull. */
    pullSeconds = 0;
    /** The applications whose containers exit at once on this host. */
    readonly crashingImages = new Set<string>();
    /** If set, mounting an application's volume fails with this message. */
    mountError: string | undefined;
    containerd: Containerd | undefined;
    /** If set, the CNI plugin fails with this message. */
    cniError: string | undefined;
    /** The addresses of the pod network's bridge `kube-bridge`, which a reboot deletes. */
    bridgeAddresses: string[] = [];
    /** The pod CIDRs that kube-router still routes to deleted nodes. A reboot deletes these routes. */
    routes: string[] = [];
    /** The direction in which the host drops pod traffic between nodes. */
    dropsPodTraffic: "inbound" | "outbound" | undefined;
    /** If true, the kubelet rejects new pods. */
    hasDiskPressure = false;
    /** Whether the host has a tool that reports whether a reboot is required. */
    canReportRebootRequired = true;
    /**
     * The simulated time until which a user's hook command is still running. Until then, the script `run-command`
     * reports `busy`, because the real script holds a lock file while its command runs.
     */
    commandRunsUntil = 0;
    /** The ports on which the host rejects new connections from other hosts. */
    rejectedPorts: readonly number[] = [];
    /** The checks of `/readyz` that an API server on this host fails although its etcd works. */
    failingReadyChecks: readonly string[] = [];
    runsCloudInit = false;
    hasCloudInitFailed = false;
    /** The mount points of network file systems. */
    readonly networkMounts: string[] = [];
    /** The free space of mounted volumes in MiB, by mount point. */
    readonly volumes = new Map<string, number>();
    /** If true, sshd_config has `AllowTcpForwarding no`. */
    forbidsForwarding = false;
    /** If true, sshd does not listen. */
    refusesSsh = false;
    private firewallRules: FirewallRule[] = [];

    constructor(
        readonly world: SimWorld,
        readonly name: string,
        options: HostOptions,
        private readonly acceptSsh: ConnectionHandler,
    ) {
        this.options = { cpus: 2, ...options };
        this.machineId = options.machineId ?? world.random.hex(32);
        this.hostName = options.hostName ?? name;
        this.createBaseFiles();
    }

    get address(): string {
        return this.options.address;
    }

    get addresses(): readonly string[] {
        return [this.address, ...(this.options.addresses ?? [])];
    }

    get mounts(): readonly string[] {
        return this.options.mounts ?? [];
    }

    /** Returns the handler that listens on the port, if any. A local connection is one that this host opened. */
    listener(port: number, isLocal: boolean, destinationAddress: string): ConnectionHandler | undefined {
        if (port === PORTS.ssh) return this.refusesSsh ? undefined : this.acceptSsh;
        if (!isLocal && this.rejectedPorts.includes(port)) return undefined;
        return this.units.daemon?.listener(port, isLocal, destinationAddress);
    }

    dropsPackets(sender: SimHost | undefined, port: number): boolean {
        if (sender === this) return false;
        const senderAddresses = sender?.addresses ?? ["outside"];
        const rulesForPort = this.firewallRules.filter((rule) => rule.port === undefined || rule.port === port);
        return rulesForPort.some(({ from }) => from === undefined || senderAddresses.includes(from));
    }

    /** Silently drops all packets that match the rule. */
    addFirewallRule(rule: FirewallRule): void {
        this.changeConnectivity(`firewall ${JSON.stringify(rule)}`, () => this.firewallRules.push(rule));
    }

    clearFirewall(): void {
        this.changeConnectivity("firewall off", () => (this.firewallRules = []));
    }

    hangEtcd(isHung = true): void {
        this.changeConnectivity(isHung ? "etcd hangs" : "etcd resumes", () => (this.etcdHung = isHung));
    }

    /** Cuts the power, so that the host stops responding. */
    powerOff(): void {
        this.world.runAtomically(() => {
            this.powered = false;
            this.rejectedPorts = [];
            this.bridgeAddresses = [];
            this.routes = [];
            this.recordEvent("power off");
            this.units.powerOff();
            this.world.disconnect(this);
        });
    }

    powerOn(): void {
        this.world.runAtomically(() => {
            this.powered = true;
            this.bootCount += 1;
            this.recordEvent("power on");
            this.files.removeTree("/run/k0s");
            this.units.powerOn();
        });
    }

    /** Stops the k0s service as an administrator would. */
    stopService(): void {
        this.recordAndRun("service stopped by hand", () => this.units.installed?.stop());
    }

    startService(): void {
        this.recordAndRun("service started by hand", () => this.units.installed?.start());
    }

    /** Kills the k0s process with SIGKILL. systemd restarts the process after 10 s. */
    killK0s(): void {
        this.recordAndRun("k0s killed", () => this.units.installed?.crash("killed"));
    }

    /** Replaces the machine. The address and name stay the same; the machine ID and host key change, and the disk is empty. An image may include the key. */
    replaceWithBlankMachine({ keepsHostKey = false } = {}): void {
        this.recordAndRun("replaced by a blank machine", () => {
            this.units.powerOff();
            this.world.disconnect(this);
            this.files = new FileSystem((pid) => this.executableOf(pid));
            this.units = new ServiceManager(this);
            this.bootIds = [];
            this.machineId = this.world.random.hex(32);
            if (!keepsHostKey) this.hostKey = newSshKey();
            this.kubeletName = undefined;
            this.bridgeAddresses = [];
            this.routes = [];
            this.powered = true;
            this.createBaseFiles();
        });
    }

    /** Keeps its value if only the machine ID changes. The recorded states have this format. */
    get bootId(): string {
        return (this.bootIds[this.bootCount] ??= `${this.machineId}-${this.bootCount}`);
    }

    recordEvent(description: string): void {
        this.world.events.add("host", description, { host: this.name });
    }

    private executableOf(pid: number): Buffer | undefined {
        const { daemon } = this.units;
        return daemon?.pid === pid ? daemon.executable : undefined;
    }

    private recordAndRun(event: string, action: () => void): void {
        this.world.runAtomically(() => {
            this.recordEvent(event);
            action();
        });
    }

    /** Applies a change that can separate etcd members, and lets each cluster check its quorum. */
    private changeConnectivity(event: string, change: () => void): void {
        this.world.runAtomically(() => {
            change();
            this.recordEvent(event);
            for (const { etcd } of this.world.clusters) etcd.checkLeader();
        });
    }

    private createBaseFiles(): void {
        this.files.write("/etc/os-release", this.options.osRelease ?? DEBIAN_OS_RELEASE);
        for (const directory of ["/usr/local/bin", "/var/lib", "/var/log", "/run", "/tmp"]) this.files.mkdir(directory);
        for (const mount of this.mounts) this.files.mkdir(mount);
        if (this.options.k0s !== undefined) installK0sBinary(this.files, this.options.k0s);
    }
}
