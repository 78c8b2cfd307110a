import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts } from "../../model/host";
import type { NodeInputs, Preflight, Role } from "../../model/inputs";
import { lastHeartbeatOf } from "../../model/membership/heartbeats";
import { isBeforeMinor } from "../../model/versions/k0s-version";

/** Distributions for MKE 4 and k0s, matched against `ID` and `ID_LIKE` of os-release. */
const SUPPORTED_OS = [
    "ubuntu",
    "debian",
    "rhel",
    "rocky",
    "almalinux",
    "ol",
    "centos",
    "fedora",
    "sles",
    "amzn",
    "flatcar",
    "opensuse",
    "suse",
    "alpine",
];

/** The API server's time before and after the host's clock was read, in Unix milliseconds. */
export interface ClockReading {
    readonly beforeProbe: number;
    readonly afterProbe: number;
    /** Tells which controller runs that API server, and what time the other controllers have. */
    readonly cluster?: ClusterFacts | undefined;
}

/**
 * The reasons why a host cannot become a node, by the thresholds in `preflight`. Clock skew is checked only if
 * `clockReading` is given.
 */
export function preflightProblems(
    host: HostFacts,
    preflight: Preflight,
    role: Role,
    clockReading?: ClockReading,
): string[] {
    return [
        ...osProblems(host, preflight),
        ...checkMinimum("CPUs", host.cpus, preflight.minCpus, ""),
        ...checkMinimum("memory", host.memoryMiB, preflight.minMemoryMiB, " MiB"),
        ...checkMinimum("free disk", host.diskFreeMiB, preflight.minDiskMiB, " MiB"),
        ...selinuxProblems(host, role),
        ...cgroupProblems(host, preflight, role),
        ...(clockReading === undefined ? [] : clockProblems(host, preflight, clockReading)),
    ];
}

/** k0s's own minimum. An upgrade unpacks new binaries and images. */
const UPGRADE_DISK_MIB = 1700;

/**
 * Runs the preflight checks before an upgrade. Only a nearly full disk is an error: the node already runs despite the
 * other findings, and its own data counts against `minDiskMiB`. The cgroup version is checked separately, against the
 * target release.
 */
export function upgradePreflight(
    host: HostFacts,
    { preflight, role }: Pick<NodeInputs, "preflight" | "role">,
    clockReading?: ClockReading,
): Readonly<Record<"problems" | "warnings", readonly string[]>> {
    const { minDiskMiB } = preflight;
    const requiredDiskMiB = minDiskMiB === false ? false : Math.min(minDiskMiB, UPGRADE_DISK_MIB);
    return {
        problems: checkMinimum("free disk", host.diskFreeMiB, requiredDiskMiB, " MiB"),
        warnings: preflightProblems(host, { ...preflight, cgroupV2: false }, role, clockReading),
    };
}

/** The checks that apply to the k0s being installed: versions before 1.35 also run on cgroup v1. */
export function preflightFor(
    { preflight, k0s }: Pick<NodeInputs, "preflight" | "k0s">,
    clusterVersion: string,
): Preflight {
    return isBeforeMinor(k0s.version ?? clusterVersion, 35) ? { ...preflight, cgroupV2: false } : preflight;
}

/**
 * Requires the tools that set the container runtime's SELinux labels. Only an enforcing host denies access without the
 * labels.
 */
function selinuxProblems({ selinux, missingSelinuxTools: missing }: HostFacts, role: Role): string[] {
    if (selinux !== "enforcing" || role === "controller" || missing === undefined) return [];
    return [
        `SELinux is enforcing, but the host lacks ${missing.join(" and ")}: install policycoreutils-python-utils and container-selinux`,
    ];
}

function osProblems(host: HostFacts, { os }: Preflight): string[] {
    const names = [host.os.id, ...host.os.idLike];
    if (!os || names.some((name) => SUPPORTED_OS.includes(name))) return [];
    return [
        `operating system ${host.os.name} is not one of ${SUPPORTED_OS.join(", ")} (preflight.os: false turns this off)`,
    ];
}

function checkMinimum(resource: string, actual: number, minimum: number | false, unit: string): string[] {
    if (minimum === false || actual >= minimum) return [];
    return [`${resource}: ${actual}${unit} found, ${minimum}${unit} required`];
}

function cgroupProblems(host: HostFacts, { cgroupV2 }: Preflight, role: Role): string[] {
    if (!cgroupV2 || role === "controller" || host.cgroupVersion === 2) return [];
    return [`cgroup v2 is required, found ${host.cgroupVersion === undefined ? "none" : "v1"}`];
}

function clockProblems(host: HostFacts, preflight: Preflight, reading: ClockReading): string[] {
    const { maxClockSkew } = preflight;
    const skew = secondsAheadOfApiServer(host, reading);
    if (maxClockSkew === false || Math.abs(skew) <= maxClockSkew) return [];
    const limit = `the limit is ${maxClockSkew} s (preflight.maxClockSkew)`;
    const controller = findSkewedController(host, preflight, reading);
    return [
        controller === undefined
            ? `its clock is ${describeSkew(skew)} the API server's; ${limit}: synchronise both, e.g. with chrony`
            : `the clock of controller ${controller} is ${describeSkew(-skew)} this host's, and disagrees with ` +
              `the other controllers; ${limit}`,
    ];
}

/**
 * The address of the controller whose API server gave the time, if most other controllers side with the host against
 * it. Each controller dates its Leases by its own clock.
 */
export function findSkewedController(
    host: HostFacts,
    { maxClockSkew }: Preflight,
    reading: ClockReading,
): string | undefined {
    const { cluster } = reading;
    const hostSkew = secondsAheadOfApiServer(host, reading);
    if (cluster === undefined || maxClockSkew === false || Math.abs(hostSkew) <= maxClockSkew) return undefined;
    const { memberId, address } = cluster.helperController;
    const skews = cluster.members
        .filter(({ id, health }) => id !== memberId && health === "healthy")
        .map((member) => (lastHeartbeatOf(member, cluster) - cluster.now) / 1000);
    const agreeing = skews.filter((skew) => Math.abs(skew - hostSkew) <= Math.min(maxClockSkew, Math.abs(skew)));
    return agreeing.length > skews.length / 2 ? address : undefined;
}

/**
 * The smallest skew that fits the readings, because both clocks report whole seconds, and the host's clock was read at
 * an unknown time between `beforeProbe` and `afterProbe`. Negative if the host is behind.
 */
function secondsAheadOfApiServer({ clock }: HostFacts, { beforeProbe, afterProbe }: ClockReading): number {
    return Math.max(0, clock - (afterProbe / 1000 + 1)) - Math.max(0, beforeProbe / 1000 - (clock + 1));
}

function describeSkew(seconds: number): string {
    return `${Math.ceil(Math.abs(seconds))} s ${seconds > 0 ? "ahead of" : "behind"}`;
}
