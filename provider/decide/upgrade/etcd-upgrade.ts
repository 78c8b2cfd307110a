import { findEtcdFlagProblem, type EtcdUpgradeStep } from "../../model/versions/etcd-upgrade";
import { isOlder } from "../../model/versions/k0s-version";

/** A controller's running etcd, and the k0s configuration that its next start will use. */
export interface ControllerEtcd {
    readonly address: string;
    /** Undefined if its etcd does not respond. */
    readonly running: { readonly memberId: bigint; readonly version: string } | undefined;
    readonly configPath: string;
    readonly config: unknown;
}

/** Lists the reasons why these controllers cannot move to the next minor version of etcd (safety.md 26). */
export function etcdUpgradeProblems(controllers: readonly ControllerEtcd[], step: EtcdUpgradeStep): string[] {
    return controllers.flatMap(({ address, running, configPath, config }) => {
        const problems = [findVersionProblem(running, step), findEtcdFlagProblem(config, configPath, step)];
        return problems
            .filter((problem) => problem !== undefined)
            .map((problem) => `controller ${address}: ${problem}`);
    });
}

function findVersionProblem(running: ControllerEtcd["running"], step: EtcdUpgradeStep): string | undefined {
    if (running === undefined || !isOlder(running.version, step.minEtcdVersion)) return undefined;
    return (
        `it runs etcd ${running.version}, and etcd ${step.etcdVersion} requires ${step.minEtcdVersion} or later on every member; ` +
        `upgrade to ${step.intermediateK0sVersion} first, or restart k0s with a newer etcd if it does not embed one`
    );
}
