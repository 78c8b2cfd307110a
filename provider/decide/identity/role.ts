import { adviceText } from "../../basics/errors";
import type { ClusterFacts } from "../../model/cluster";
import { isFlagEnabled } from "../../model/machine/flags";
import type { HostFacts, UnitFacts } from "../../model/host";
import type { NodeKind, Role } from "../../model/inputs";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import { omitUndefined } from "../../basics/omit-undefined";
import { describeMember } from "../health/cluster-health";
import { refuse, type Refusal } from "../plans/refusal";

/**
 * Compares the host's role with the resource's, before any other check (safety.md 3). Treating a controller as a worker
 * would leave an etcd member without a controller, and treating a worker as a controller would erase its workloads.
 */
export function checkRole(
    declaredRole: Role,
    host: HostFacts,
    cluster: Pick<ClusterFacts, "members">,
): Refusal | undefined {
    const evidence = declaredRole === "worker" ? controllerEvidence(host, cluster) : workerEvidence(host, declaredRole);
    if (evidence.length === 0) return undefined;
    const advice = roleMismatchAdvice(declaredRole, host);
    return {
        ...refuse(`the resource is a ${declaredRole}, the host is not`, evidence, "wrong-role"),
        ...omitUndefined({ advice }),
    };
}

/** Uses only the service and k0s's status, because leftover etcd data does not make a host a node. */
function roleMismatchAdvice(declaredRole: Role, { units, status }: HostFacts): string | undefined {
    const actualRole = detectRole(units, status);
    if (actualRole === undefined) return undefined;
    if (actualRole === "single")
        return "A single-node installation (`k0s controller --single`) cannot be part of a multi-node cluster.";
    if (actualRole === "worker")
        return `The host is a worker: use MkeWorkerNode for it.\n${roleChangeAdvice("worker", "controller")}`;
    const role = `role: ${JSON.stringify(actualRole)}`;
    if (declaredRole !== "worker") return `The host is a controller: use ${role} for it.`;
    return `The host is a controller: use MkeControllerNode with ${role} for it.\n${roleChangeAdvice("controller", "worker")}`;
}

/** Pulumi creates before it deletes, so one run cannot hand a host from one resource to another. */
function roleChangeAdvice(from: NodeKind, to: NodeKind): string {
    return adviceText([
        `Making it a ${to} takes two runs.`,
        "First remove the host from the program in both roles and run `pulumi up`, which drains and resets " +
            `the ${from}.`,
        `Then add it as a ${to} and run \`pulumi up\` again.`,
    ]);
}

function detectRole(units: HostFacts["units"], status: HostFacts["status"]): Role | "single" | undefined {
    if (status.state === "responding" && status.role === "controller") {
        if (status.singleNode) return "single";
        return status.workloads ? "controller+worker" : "controller";
    }
    if (units.controller !== undefined) return runsWorker(units.controller) ? "controller+worker" : "controller";
    const isWorker = units.worker !== undefined || status.state === "responding";
    return isWorker ? "worker" : undefined;
}

function controllerEvidence(host: HostFacts, { members }: Pick<ClusterFacts, "members">): string[] {
    const { units, status, data } = host;
    const addresses = addressesOf(host);
    return [
        ...evidenceIf(units.controller !== undefined, "the service k0scontroller is installed"),
        ...evidenceIf(status.state === "responding" && status.role === "controller", "k0s status reports controller"),
        ...evidenceIf(data.etcdMember || data.etcdDatabase, `${data.dir}/etcd/member exists`),
        ...members
            .filter((member) => haveCommonAddress(member.peerHosts, addresses))
            .map((member) => `etcd lists member ${describeMember(member)}`),
    ];
}

function workerEvidence({ units, status }: HostFacts, declaredRole: Exclude<Role, "worker">): string[] {
    return [
        ...evidenceIf(units.worker !== undefined, "the service k0sworker is installed"),
        ...evidenceIf(status.state === "responding" && status.role === "worker", "k0s status reports worker"),
        ...workloadEvidence(units.controller, status, declaredRole),
    ];
}

/**
 * Detects a mismatch between the roles `controller` and `controller+worker`. Also reports a single-node installation,
 * which can never join a cluster.
 */
function workloadEvidence(
    unit: UnitFacts | undefined,
    status: HostFacts["status"],
    declaredRole: Exclude<Role, "worker">,
): string[] {
    const expectsWorkloads = declaredRole === "controller+worker";
    const isRunning = status.state === "responding" && status.role === "controller";
    return [
        ...evidenceIf(isRunning && status.singleNode, "k0s status reports single node"),
        ...evidenceIf(
            isRunning && status.workloads !== expectsWorkloads,
            `k0s status reports workloads=${!expectsWorkloads}`,
        ),
        ...evidenceIf(
            unit !== undefined && unit.args.length > 0 && runsWorker(unit) !== expectsWorkloads,
            `the service k0scontroller is installed ${expectsWorkloads ? "without" : "with"} --enable-worker`,
        ),
    ];
}

/** `--single` implies a worker. */
export function runsWorker({ args }: UnitFacts): boolean {
    return isFlagEnabled(args, "--enable-worker") || isFlagEnabled(args, "--single");
}

function evidenceIf(condition: boolean, evidence: string): string[] {
    return condition ? [evidence] : [];
}
