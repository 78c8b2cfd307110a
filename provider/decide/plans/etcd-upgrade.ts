import { etcdArgumentsProblem, type EtcdStep } from "../../model/etcd-upgrade";
import { isOlder } from "../../model/k0s-version";

/** What a controller's etcd runs now, and what it will start with. */
export interface ControllerEtcd {
    readonly address: string;
    /** Undefined if its etcd does not respond. */
    readonly running: { readonly memberId: bigint; readonly version: string } | undefined;
    readonly configPath: string;
    readonly config: unknown;
}

/** What keeps these controllers from moving to the next minor version of etcd (safety.md 26). */
export function etcdUpgradeProblems(controllers: readonly ControllerEtcd[], step: EtcdStep): string[] {
    return controllers.flatMap(({ address, running, configPath, config }) => {
        const isTooOld = running !== undefined && isOlder(running.version, step.oldestEtcd);
        const version = isTooOld
            ? `it runs etcd ${running.version}, and etcd ${step.etcd} requires ${step.oldestEtcd} or later on every member; ` +
              `upgrade to ${step.through} first, or restart k0s with a newer etcd if it does not embed one`
            : undefined;
        return [version, etcdArgumentsProblem(config, configPath, step)].flatMap((problem) =>
            problem === undefined ? [] : `controller ${address}: ${problem}`,
        );
    });
}
