import { memberAt } from "../../model/addresses";
import { etcdElsewhere } from "../../decide/host/directories";
import { describeHealth } from "../../decide/plans/plan-common";
import { mayRestart } from "../../decide/plans/restart";
import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import type { HostOperation } from "../operation";
import { proveUnchanged } from "../checks/baseline";
import { restart, start } from "./install-service";
import { putContent } from "./file-content";
import type { PlannedContent, ReinstallPlan } from "./plan-reinstall";
import { milestone, nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const RESTARTING = "restarting k0s";

export function ownMember({ clusterFacts, peerAddress }: HostOperation): Member | undefined {
    return memberAt(clusterFacts.members, peerAddress);
}

/** k0s.yaml with the changed settings; k0s reads it when it starts. */
export const writeConfigAgain = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: HostOperation, config: PlannedContent, deadline: Deadline) => {
        await operation.held.prove();
        await putContent(operation, config, deadline);
        return config.path;
    },
);

/**
 * The service's own file with the changed flags: all else in it stays, its token file and its environment too, and so do
 * drop-ins and whether it is enabled. `k0s install --force` would delete the file first: a host that is cut off in between
 * would be one without a service.
 */
export const rewriteService = milestone(
    "reinstalling k0s",
    COMMAND_SECONDS,
    async (operation: HostOperation, { unit }: ReinstallPlan, deadline: Deadline) => {
        const { target, kind, held } = operation;
        await held.prove();
        if (unit !== undefined) await putContent(operation, unit, deadline);
        // Also after a run that was killed in between: systemd would start what it read before.
        await target.service("reread", kind, deadline);
        return unit === undefined ? nothingToDo("up to date") : unit.path;
    },
);

/**
 * What was there before, and k0s started with it: a node that does not come up must not be left so, least of all the only
 * controller. For a controller without a look at the lock, which was stretched for longer than this takes: there may be no API to
 * ask.
 */
export const putBack = milestone(
    "restoring the old settings",
    ({ timeouts }) => timeouts.stop,
    async (operation: HostOperation, { back }: ReinstallPlan, deadline: Deadline) => {
        const { target, kind, held } = operation;
        if (kind === "worker") await held.prove();
        for (const file of back) await putContent(operation, file, deadline);
        await target.service("reread", kind, deadline);
        await target.service("restart", kind, deadline);
    },
    { belongsTogether: true },
);

/** With what was written. `begun` hears when it is under way; `stopped`: it does not run, and is to be enabled as well. */
export const restartReinstalled = milestone(
    "restarting k0s",
    ({ timeouts }) => timeouts.stop,
    async (
        operation: HostOperation,
        { stopped }: { readonly stopped: boolean },
        begun: () => void,
        deadline: Deadline,
    ) => {
        const { withoutApi } = await requireRestartable(operation);
        if (withoutApi) operation.log.warn("the Kubernetes API is unavailable until this controller has restarted");
        begun();
        await (stopped ? start(operation, deadline) : restart(operation, deadline));
    },
);

/** Immediately before the restart: the lock is ours, the members are those of the decision, and every other one is healthy. */
export async function requireRestartable(operation: HostOperation): Promise<{ readonly withoutApi: boolean }> {
    if (operation.kind === "worker") return { withoutApi: false };
    const { members } = await proveUnchanged(operation, RESTARTING);
    const own = members.find(({ id }) => id === ownMember(operation)?.id);
    const restart = mayRestart(members, own);
    // Without its database k0s would start a new cluster with the same CA (safety.md 13).
    const { data } = operation.hostFacts;
    const why = data.etcdDatabase ? undefined : (etcdElsewhere(data) ?? "its etcd database is missing");
    if (restart.ok && why === undefined) return restart;
    throw new RefusedError({
        stage: RESTARTING,
        host: operation.target.address,
        what: why ?? (restart.ok ? "" : restart.why),
        output: members.map(describeHealth).join("\n"),
        ...(why === undefined
            ? {
                  advice: "k0s was not restarted. Repair the other controllers first, then run `pulumi up` again.",
                  topic: "quorum",
              }
            : {
                  advice: "k0s was not restarted: it could join as a new member or start a new cluster. Revert the change to its settings.",
                  topic: "broken-installation",
              }),
    });
}

/** False where one more restart could take a k0s away that etcd needs now: this one answers, and another member does not. */
export async function mayGoBack(operation: HostOperation, deadline: Deadline): Promise<boolean> {
    const { target, kind, inputs, cluster, clusterFacts } = operation;
    if (kind === "worker") return true;
    // Of one or two, the others have no quorum without it, whatever it answers.
    if (clusterFacts.members.length <= 2) return true;
    const { status } = await target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, deadline);
    if (status.state !== "answers") return true;
    const { members } = await readCluster(cluster, {}, deadline);
    const own = members.find(({ id }) => id === ownMember(operation)?.id);
    return mayRestart(members, own).ok;
}
