/** The processes that a simulated controller supervises besides etcd and its API server. */
import type { ControllerDaemon } from "./controller";

/** k0s starts a process again this long after it has exited. */
const RESPAWN_SECONDS = 5;
/** The simulated processes reject every flag with this prefix. */
const UNKNOWN_FLAG = /^no-such/;

/** Each process with its name for `--disable-components`, and its section in k0s.yaml. */
const PROCESSES: readonly { name: string; component?: string; section?: "controllerManager" | "scheduler" }[] = [
    { name: "kube-controller-manager", section: "controllerManager" },
    { name: "kube-scheduler", section: "scheduler" },
    { name: "konnectivity", component: "konnectivity-server" },
    { name: "k0s-control-api", component: "control-api" },
];

export function supervisedBy({ config }: ControllerDaemon) {
    const disabled = config.args.flatMap((arg) => /^--disable-components=(.*)/.exec(arg)?.[1]?.split(",") ?? []);
    return PROCESSES.map(({ name, component = name, section }) => {
        // k0s passes an argument whose value is null as an empty string.
        const flags = Object.keys((section && config.raw.spec?.[section]?.extraArgs) ?? {});
        return {
            name,
            isDisabled: disabled.includes(component),
            unknownFlag: flags.find((flag) => UNKNOWN_FLAG.test(flag)),
        };
    });
}

export function runsProcess(daemon: ControllerDaemon, processName: string): boolean {
    return (
        daemon.isApiRunning &&
        supervisedBy(daemon).some(
            ({ name, isDisabled, unknownFlag }) => name === processName && !isDisabled && !unknownFlag,
        )
    );
}

export function logRejectedFlags(daemon: ControllerDaemon): void {
    for (const { name, unknownFlag } of supervisedBy(daemon))
        if (unknownFlag)
            daemon.unit.log(`level=info msg="Error: unknown flag: --${unknownFlag}" component=${name} stream=stderr`);
}

/** The values of the probe's `process` lines. A process that rejects a flag runs for the first second of each attempt. */
export function describeProcesses(daemon: ControllerDaemon): string[] {
    if (!daemon.isApiRunning || !daemon.isStatusAvailable) return [];
    const age = Math.floor(daemon.world.clock.now - daemon.apiStartedAt);
    return supervisedBy(daemon).map(({ name, isDisabled, unknownFlag }) => {
        if (!isDisabled && !unknownFlag) return `${name} running ${age}`;
        return !isDisabled && age % (RESPAWN_SECONDS + 1) === 0 ? `${name} running 0` : `${name} exited 0`;
    });
}
