/** Set-up and invariant checks for tests of in-place k0s upgrades in the simulation. */
import { isBeforeMinor, minorsBehind } from "../../../provider/model/versions/k0s-version";
import { NODE_UPGRADING_ANNOTATION } from "../../../provider/model/versions/upgrade";
import { fakeK0sBinary, RESOURCES, type SimEvent, type SimHost, type Simulation } from "../sim";
import { K0sDaemon } from "../sim/k0s/daemon";

/** A patch release after the simulation's default version. */
export const NEXT_PATCH = "v1.36.4+k0s.0";
/** The path of a containerd configuration snippet. */
export const DROP_IN = "/etc/k0s/containerd.d/runtime.toml";
/** The content of a containerd drop-in in the format of containerd 1. */
export const LEGACY_DROP_IN = "version = 2\n";

/** Publishes the version in the simulation, and returns the inputs that upgrade to it. */
export function upgradeTo(sim: Simulation, version: string) {
    const downloadUrl = `https://downloads.example.com/k0s-${version}`;
    sim.world.downloads.set(downloadUrl, fakeK0sBinary(version));
    return { upgrade: "in-place" as const, k0s: { version, downloadUrl } };
}

export function runningVersion({ units: { daemon } }: SimHost): string | undefined {
    return daemon instanceof K0sDaemon && daemon.isStatusAvailable ? daemon.config.version : undefined;
}

/** Returns whether the event is the provider's "service" script restarting k0s on a host. */
export function isRestart({ kind, detail, values }: SimEvent): boolean {
    return kind === "program" && detail === "service" && values?.["ACTION"] === "restart";
}

export function upgradeBackups(sim: Simulation): string[] {
    return sim.hosts
        .flatMap(({ files }) => files.list("/var/lib/pulumi-mke/backups"))
        .filter((name) => name.includes("before-upgrade"));
}

/** Returns the upgrade rules that a restart of this host would violate now, during an upgrade to `version`. */
export function restartViolations(sim: Simulation, name: string, version: string, maxUnavailable = 1): string[] {
    const { etcd, store } = sim.cluster;
    const host = sim.getHost(name);
    if (runningVersion(host) === undefined) return [];
    const violations: string[] = [];
    const report = (rule: string) => violations.push(`${name} was restarted ${rule}`);
    const memberOn = ({ address }: SimHost) => etcd.members.find(({ peerAddress }) => peerAddress === address);
    const member = memberOn(host);
    if (member === undefined) {
        const controllerVersions = sim.hosts.filter(memberOn).flatMap((controller) => runningVersion(controller) ?? []);
        const workers = store.list(RESOURCES.nodes).filter(({ metadata }) => metadata.name.startsWith("w"));
        const cordoned = workers.filter(({ spec }) => spec?.["unschedulable"] === true);
        const upgrading = workers.filter(
            ({ metadata }) =>
                NODE_UPGRADING_ANNOTATION in (metadata.annotations ?? {}) && sim.getHost(metadata.name).powered,
        );
        const hasPods = store.list(RESOURCES.pods).some(({ spec }) => spec?.["nodeName"] === name);
        if (controllerVersions.some((running) => running !== version)) report("before all controllers were upgraded");
        if (cordoned.length > maxUnavailable) report("with too many workers cordoned");
        if (upgrading.length > maxUnavailable) report("with too many workers upgrading");
        const from = runningVersion(host) ?? "";
        const needsDrain = isBeforeMinor(from, 35) || minorsBehind(from, version) > 0;
        if (needsDrain && hasPods && workers.length > 1) report("without a drain");
    } else {
        if (etcd.members.some(({ id }) => id !== member.id && !etcd.isAlive(id)))
            report("while another member was down");
        if (etcd.members.length > 1 && etcd.leaderId === member.id) report("while it was the etcd leader");
        if (upgradeBackups(sim).length === 0) report("without a backup");
    }
    return violations;
}

/** Returns the annotations and binaries that a finished upgrade must not leave behind. */
export function upgradeLeftovers({ cluster: { store }, hosts }: Simulation): string[] {
    const objects = [RESOURCES.namespaces, RESOURCES.nodes, RESOURCES.etcdMembers].flatMap((type) => store.list(type));
    const annotations = objects.flatMap(({ metadata }) => Object.keys(metadata.annotations ?? {}));
    const binaries = hosts.filter(({ powered }) => powered).flatMap(({ files }) => files.list("/usr/local/bin"));
    // The prefix matches both "upgrade" and "upgrading".
    const upgradeAnnotations = annotations.filter((key) => key.startsWith("pulumi-mke/upgrad"));
    return [...upgradeAnnotations, ...binaries.filter((name) => name !== "k0s")];
}
