import type { ClusterFacts } from "../../model/cluster";
import type { HostFacts, UnitFacts } from "../../model/host";
import type { NodeKind, Role } from "../../model/inputs";
import { addressesOf, shareAddress } from "../../model/addresses";
import { defined } from "../../basics/defined";
import { describeMember } from "./cluster-health";

export type RoleVerdict =
    | { readonly ok: true }
    | {
          readonly ok: false;
          readonly why: string;
          readonly evidence: readonly string[];
          /** Names the resource class and role that match the host, if any. */
          readonly advice?: string;
      };

/**
 * Compares the host's role with the resource's, before any other check (safety.md 3). Treating a controller as a worker
 * would leave an etcd member without a controller, and treating a worker as a controller would erase its workloads.
 */
export function checkRole(wanted: Role, host: HostFacts, cluster: Pick<ClusterFacts, "members">): RoleVerdict {
    const evidence = wanted === "worker" ? controllerEvidence(host, cluster) : workerEvidence(host, wanted);
    if (evidence.length === 0) return { ok: true };
    const advice = adviceFor(wanted, host);
    return { ok: false, why: `the resource is a ${wanted}, the host is not`, evidence, ...defined({ advice }) };
}

/** Uses only the service and k0s's status, because leftover etcd data does not make a host a node. */
function adviceFor(wanted: Role, { units, status }: HostFacts): string | undefined {
    const found = roleOf(units, status);
    if (found === undefined) return undefined;
    if (found === "single")
        return "A single-node installation (`k0s controller --single`) cannot be part of a multi-node cluster.";
    if (found === "worker")
        return `The host is a worker: use MkeWorkerNode for it. ${changeRole("worker", "controller")}`;
    const role = `role: ${JSON.stringify(found)}`;
    if (wanted !== "worker") return `The host is a controller: use ${role} for it.`;
    return `The host is a controller: use MkeControllerNode with ${role} for it. ${changeRole("controller", "worker")}`;
}

/** Pulumi creates before it deletes, so one run cannot hand a host from one resource to another. */
function changeRole(from: NodeKind, to: NodeKind): string {
    return (
        `Making it a ${to} takes two runs. First remove the host from the program in both roles and run \`pulumi up\`, which ` +
        `drains and resets the ${from}. Then add it as a ${to} and run \`pulumi up\` again.`
    );
}

function roleOf(units: HostFacts["units"], status: HostFacts["status"]): Role | "single" | undefined {
    if (status.state === "answers" && status.role === "controller") {
        if (status.singleNode) return "single";
        return status.workloads ? "controller+worker" : "controller";
    }
    if (units.controller !== undefined) return runsWorker(units.controller) ? "controller+worker" : "controller";
    const isWorker = units.worker !== undefined || status.state === "answers";
    return isWorker ? "worker" : undefined;
}

function controllerEvidence(host: HostFacts, { members }: Pick<ClusterFacts, "members">): string[] {
    const { units, status, data } = host;
    const addresses = addressesOf(host);
    return [
        ...when(units.controller !== undefined, "the service k0scontroller is installed"),
        ...when(status.state === "answers" && status.role === "controller", "k0s status reports controller"),
        ...when(data.etcdMember || data.etcdDatabase, `${data.dir}/etcd/member exists`),
        ...members
            .filter((member) => shareAddress(member.peerHosts, addresses))
            .map((member) => `etcd lists member ${describeMember(member)}`),
    ];
}

function workerEvidence({ units, status }: HostFacts, wanted: Exclude<Role, "worker">): string[] {
    return [
        ...when(units.worker !== undefined, "the service k0sworker is installed"),
        ...when(status.state === "answers" && status.role === "worker", "k0s status reports worker"),
        ...workloadEvidence(units.controller, status, wanted),
    ];
}

/** `controller` and `controller+worker` are different roles, and a single-node installation can never join a cluster. */
function workloadEvidence(
    unit: UnitFacts | undefined,
    status: HostFacts["status"],
    wanted: Exclude<Role, "worker">,
): string[] {
    const workloads = wanted === "controller+worker";
    const isRunning = status.state === "answers" && status.role === "controller";
    return [
        ...when(isRunning && status.singleNode, "k0s status reports single node"),
        ...when(isRunning && status.workloads !== workloads, `k0s status reports workloads=${!workloads}`),
        ...when(
            unit !== undefined && runsWorker(unit) !== workloads,
            `the service k0scontroller is installed ${workloads ? "without" : "with"} --enable-worker`,
        ),
    ];
}

/** `--single` implies a worker. */
export function runsWorker({ args }: UnitFacts): boolean {
    return args.some((arg) => /^--(enable-worker|single)(=true)?$/.test(arg));
}

function when(found: boolean, evidence: string): string[] {
    return found ? [evidence] : [];
}
