/** Restores a backup as a cluster of one controller (safety.md 33). It is never part of a resource, which could replay it. */
import { type Archive, readArchive } from "../adapters/backup/archive";
import { machineOf } from "../adapters/host/machine";
import { externalHostOf } from "../adapters/k0s/api-address";
import { etcdDirectoriesIn } from "../adapters/k0s/host-parts";
import { newHosts } from "../adapters/ssh/pool";
import { RefusedError } from "../basics/errors";
import { prefixedLog } from "../basics/log";
import type { OpenHost } from "../cluster/shared-controller";
import { planRestore, type ProbedNode, type RestorePlan, restoreToken } from "../decide/plans/plan-restore";
import { isRefusal, type Refusal, refuse } from "../decide/plans/refusal";
import { MARKER_AS_LOCK } from "../lock/no-lock";
import { kindOf } from "../model/inputs";
import type { BackupFacts } from "../model/restore";
import { fenceController, prepareTarget, redirectWorkers, restoreController } from "../pipelines/restore-cluster";
import { type Machine, newProgress } from "../stages/operation";
import { claimHost } from "../stages/restore/hosts";
import type { Restoration } from "../stages/restore/restoration";
import { type StackNode, restoreHosts } from "./hosts";
import { survey } from "./survey";

export interface RestoreRequest {
    readonly nodes: readonly StackNode[];
    /** Path of the archive. */
    readonly from: string;
    readonly passphrase: string | undefined;
    /** The host to restore on. */
    readonly on: string;
    readonly gone: readonly string[];
    readonly k0sVersion?: string | undefined;
    readonly k0sBinary?: string | undefined;
    /** The backup's cluster ID. Without it, nothing is changed. */
    readonly confirm?: string | undefined;
}

export interface RestorePreview {
    readonly backup: BackupFacts;
    readonly plan: RestorePlan;
    /** `spec.api.externalAddress`, which the user has to point at the restored controller. */
    readonly externalAddress: string | undefined;
}

/** `show` receives the plan before the first change. A refusal is a `RefusedError`. */
export async function restore(request: RestoreRequest, show: (preview: RestorePreview) => void): Promise<void> {
    const { gone, k0sVersion, confirm } = request;
    const archive = await readArchive(request.from, request.passphrase);
    const hosts = restoreHosts(request.nodes, request.on, archive, request.k0sBinary);
    const { openHost, closeAll } = newHosts();
    const decide = async (outcome: string): Promise<RestorePlan> => {
        const plan =
            refuseRequest(request, archive) ??
            planRestore({ ...(await survey(hosts, archive, openHost)), gone, k0sVersion, archived: archive });
        if (!isRefusal(plan)) return plan;
        const { what, evidence, advice = "" } = plan;
        throw new RefusedError({
            stage: "planning the restore",
            what,
            output: evidence.join("\n"),
            advice: `${outcome} ${advice}`.trim(),
        });
    };
    try {
        const plan = await decide("Nothing was changed.");
        show({ backup: archive.facts, plan, externalAddress: externalHostOf(archive.config) });
        if (confirm !== undefined) await apply(plan, () => decide("The restore has not finished."), archive, openHost);
    } finally {
        closeAll();
    }
}

function refuseRequest({ confirm }: RestoreRequest, { facts, config }: Archive): Refusal | undefined {
    if (confirm !== undefined && confirm !== facts.clusterId)
        return {
            ...refuse(`the backup is of cluster ${facts.clusterId}, not ${confirm}`, []),
            advice: "Check --from and --confirm.",
        };
    const directories = etcdDirectoriesIn(config);
    if (directories.length === 0) return undefined;
    return refuse(
        `the backup's k0s.yaml moves etcd's data to ${directories.join(", ")}, where \`k0s restore\` does not write`,
        [],
    );
}

/** Each phase acts on fresh facts, so an interrupted restore and an uninterrupted one take the same path. */
async function apply(
    first: RestorePlan,
    decide: () => Promise<RestorePlan>,
    archive: Archive,
    openHost: OpenHost,
): Promise<void> {
    const machineFor = ({ inputs, host }: ProbedNode): Machine => ({
        kind: kindOf(inputs.role),
        inputs,
        log: prefixedLog(inputs.host),
        progress: newProgress(),
        target: openHost(inputs.host, inputs.connection).onMachine(machineOf(host)),
        hostFacts: host,
    });
    const restorationFor = (plan: RestorePlan): Restoration => ({
        ...machineFor(plan.target),
        ...{ archive, plan, openHost, nodeName: plan.nodeName, peerAddress: plan.peerAddress },
        token: restoreToken(archive.facts),
        begunBefore: true,
        held: MARKER_AS_LOCK,
        cluster: { config: archive.config, helperFacts: archive.facts },
    });
    const fence = async (nodes: readonly ProbedNode[]): Promise<void> => {
        // As on a last controller, the encryption key is preserved: the kept etcd data may need it.
        for (const node of nodes)
            await fenceController({ ...machineFor(node), kind: "controller", isLastController: true });
    };

    let plan = first;
    if (plan.progress !== "serving") {
        // Of two concurrent restores, at least one sees the other's claim when it decides again.
        for (const node of [...plan.fence, ...plan.workers]) await claimHost(machineFor(node), restorationFor(plan));
        if (plan.fence.includes(plan.target)) {
            await fence((await decide()).fence);
            plan = await decide();
        }
        await prepareTarget(restorationFor(plan));
        plan = await decide();
    }
    await fence(plan.fence);
    const restoration = restorationFor(plan);
    if (plan.progress !== "serving") await restoreController(restoration);
    await redirectWorkers(restoration, plan.workers.map(machineFor));
}
