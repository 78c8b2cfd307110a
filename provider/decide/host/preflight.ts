import type { HostFacts } from "../../model/host";
import type { NodeInputs, Preflight, Role } from "../../model/inputs";
import { isBeforeMinor } from "../../model/k0s-version";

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
    readonly asked: number;
    readonly answered: number;
}

/**
 * The reasons why a host cannot become a node, by the thresholds in `preflight`. Clock skew is checked only if
 * `apiTime` is given.
 */
export function preflightProblems(host: HostFacts, preflight: Preflight, role: Role, apiTime?: ClockReading): string[] {
    return [
        ...osProblems(host, preflight),
        ...tooSmall("CPUs", host.cpus, preflight.minCpus, ""),
        ...tooSmall("memory", host.memoryMiB, preflight.minMemoryMiB, " MiB"),
        ...tooSmall("free disk", host.diskFreeMiB, preflight.minDiskMiB, " MiB"),
        ...selinuxProblems(host, role),
        ...cgroupProblems(host, preflight, role),
        ...(apiTime === undefined ? [] : clockProblems(host, preflight, apiTime)),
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
    apiTime?: ClockReading,
): Readonly<Record<"problems" | "warnings", readonly string[]>> {
    const { minDiskMiB } = preflight;
    const needed = minDiskMiB === false ? false : Math.min(minDiskMiB, UPGRADE_DISK_MIB);
    return {
        problems: tooSmall("free disk", host.diskFreeMiB, needed, " MiB"),
        warnings: preflightProblems(host, { ...preflight, cgroupV2: false }, role, apiTime),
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
    return [`SELinux is enforcing, but the host lacks ${missing.join(" and ")}: install policycoreutils-python-utils`];
}

function osProblems(host: HostFacts, { os }: Preflight): string[] {
    const names = [host.os.id, ...host.os.idLike];
    if (!os || names.some((name) => SUPPORTED_OS.includes(name))) return [];
    return [
        `operating system ${host.os.name} is not one of ${SUPPORTED_OS.join(", ")} (preflight.os: false turns this off)`,
    ];
}

function tooSmall(what: string, found: number, wanted: number | false, unit: string): string[] {
    if (wanted === false || found >= wanted) return [];
    return [`${what}: ${found}${unit} found, ${wanted}${unit} required`];
}

function cgroupProblems(host: HostFacts, { cgroupV2 }: Preflight, role: Role): string[] {
    if (!cgroupV2 || role === "controller" || host.cgroupVersion === 2) return [];
    return [`cgroup v2 is required, found ${host.cgroupVersion === undefined ? "none" : "v1"}`];
}

/**
 * Reports only the smallest skew that fits the readings, because both clocks report whole seconds, and the host's clock
 * was read at an unknown time between `asked` and `answered`.
 */
function clockProblems({ clock }: HostFacts, { maxClockSkew }: Preflight, { asked, answered }: ClockReading): string[] {
    const behind = asked / 1000 - (clock + 1);
    const ahead = clock - (answered / 1000 + 1);
    if (maxClockSkew === false || Math.max(behind, ahead) <= maxClockSkew) return [];
    const skew = ahead > behind ? `${Math.ceil(ahead)} s ahead of` : `${Math.ceil(behind)} s behind`;
    return [
        `its clock is ${skew} the API server's; the limit is ${maxClockSkew} s (preflight.maxClockSkew): ` +
            "synchronise both, e.g. with chrony",
    ];
}
