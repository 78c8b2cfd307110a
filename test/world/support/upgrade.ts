/** Set-up and invariant checks for tests of in-place k0s upgrades in the simulation. */
import { fakeK0sBinary, RESOURCES, type SimEvent, type SimHost, type Simulation } from "../sim";
import { K0sDaemon } from "../sim/k0s/daemon";

/** A patch release after the simulation's default version. */
export const NEXT_PATCH = "v1.36.4+k0s.0";
export const DROP_IN = "/etc/k0s/containerd.d/runtime.toml";
/** The content of a containerd drop-in in the format of containerd 1. */
export const LEGACY_DROP_IN = "version = 2\n";

/** Publishes the version in the simulation, and returns the inputs that upgrade to it. */
export function upgradeTo(
    sim: Simulation,
    version: string,
): { upgrade: "in-place"; k0s: { version: string; downloadUrl: string } } {
    const downloadUrl = `https://downloads.example.com/k0s-${version}`;
    sim.world.downloads.set(downloadUrl, fakeK0sBinary(version));
    return { upgrade: "in-place", k0s: { version, downloadUrl } };
}

export function runningVersion({ units: { daemon } }: SimHost): string | undefined {
    return daemon instanceof K0sDaemon && daemon.isStatusAvailable ? daemon.config.version : undefined;
}

export function isRestart({ kind, detail, values }: SimEvent): boolean {
    return kind === "program" && detail === "service" && values?.["ACTION"] === "restart";
}

export function upgradeBackups(sim: Simulation): string[] {
    return sim.hosts
        .flatMap(({ files }) => files.list("/var/lib/pulumi-mke/backups"))
        .filter((name) => name.includes("before-upgrade"));
}

/** Returns the upgrade rules that a restart of this host would violate now. */
export function restartViolations(sim: Simulation, name: string, target: string, maxUnavailable = 1): string[] {
    const { etcd, store } = sim.cluster;
    const host = sim.getHost(name);
    if (runningVersion(host) === undefined) return [];
    const controllers = sim.hosts.filter(({ address }) =>
        etcd.members.some(({ peerAddress }) => peerAddress === address),
    );
    const member = etcd.members.find(({ peerAddress }) => peerAddress === host.address);
    const workers = store.list(RESOURCES.nodes).filter(({ metadata }) => metadata.name.startsWith("w"));
    const cordoned = workers.filter(({ spec }) => spec?.["unschedulable"] === true);
    const hasPods = store.list(RESOURCES.pods).some(({ spec }) => spec?.["nodeName"] === name);
    const checks: Record<string, boolean> =
        member === undefined
            ? {
                  "before all controllers were upgraded": controllers.some(
                      (controller) => (runningVersion(controller) ?? target) !== target,
                  ),
                  "with too many workers cordoned": cordoned.length > maxUnavailable,
                  "without a drain": hasPods && workers.length > 1,
              }
            : {
                  "while another member was down": etcd.members.some(({ id }) => id !== member.id && !etcd.isAlive(id)),
                  "while it was the etcd leader": etcd.members.length > 1 && etcd.leaderId === member.id,
                  "without a backup": upgradeBackups(sim).length === 0,
              };
    return Object.keys(checks)
        .filter((rule) => checks[rule])
        .map((rule) => `${name} was restarted ${rule}`);
}

/** Annotations and binaries that a finished upgrade must not leave behind. */
export function upgradeLeftovers({ cluster: { store }, hosts }: Simulation): string[] {
    const objects = [
        ...store.list(RESOURCES.namespaces),
        ...store.list(RESOURCES.nodes),
        ...store.list(RESOURCES.etcdMembers),
    ];
    return [
        ...objects
            .flatMap(({ metadata }) => Object.keys(metadata.annotations ?? {}))
            .filter((key) => key.startsWith("pulumi-mke/upgrad")),
        ...hosts
            .filter(({ powered }) => powered)
            .flatMap(({ files }) => files.list("/usr/local/bin"))
            .filter((name) => name !== "k0s"),
    ];
}
