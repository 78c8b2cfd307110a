/**
 * Builds the inspection report for one host from a dry run. A dry run probes the host and plans a create, an update and
 * a delete, without applying any of the plans.
 */
import { classify } from "../basics/concerns";
import { describeDrift, reportedSentence } from "../model/drift-sentences";
import { omitUndefined } from "../basics/omit-undefined";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { verdictOf } from "../decide/plans/plan-common";
import { classifyHostScenario } from "../decide/identity/scenario";
import type { Scenario } from "../decide/tables/matrix-steps";
import type { Verdict } from "../decide/tables/verdicts";
import { certificateAndEtcdDrift, certificateAndEtcdWarnings } from "../decide/health/warnings";
import { needsVerdict } from "../decide/tables/matrix";
import { memberIdToHex } from "../model/cluster";
import { nodeKindOf, type Role } from "../model/inputs";
import type { Topic } from "../basics/topics";
import type { DryRun } from "../operations/dry-run";
import { type Owner, toOwnerReport } from "./report";
import type { ServiceState } from "./service-state";

export { etcdDrift } from "../decide/repair/repair-plan";
export { HOST_CONDITIONS } from "../decide/tables/host-conditions";

/** What an operation would do now: its steps, or why it would be refused. */
export type DryRunResult =
    | {
          /**
           * The action:
           * - `bootstrap`: creates a new cluster on the host.
           * - `join`: adds the host to the cluster.
           * - `finish`: completes an interrupted join.
           * - `adopt`: records ownership of an existing node, and corrects its metadata.
           * - `wait-ready`: waits for the Node to become Ready by itself.
           * - `start`, `restart`: starts or restarts the k0s service.
           * - `rebuild`: removes the node and joins the host again.
           * - `upgrade`: installs another k0s version.
           * - `maintain`: runs the commands and the reboot of the `maintenance` input.
           * - `remove`: removes the node from the cluster.
           * - `end-cluster`: deletes the last controller, which destroys the cluster.
           * - `nothing`: none of these is needed.
           */
          readonly does: string;
          /** The titles of the steps, as they appear in the log. */
          readonly steps: readonly string[];
          readonly notes: readonly string[];
      }
    | {
          readonly refused: string;
          /** The observations that led to the refusal. */
          readonly evidence: readonly string[];
          readonly advice?: string;
          /** Section of the runbook. */
          readonly topic?: Topic;
      };

/**
 * The overall result for a host.
 * - `as-described`: the node matches its inputs and needs no repair.
 * - `drift`: `pulumi up` would change something.
 * - `refused`: `pulumi up` would refuse the operation.
 * - `unknown`: the inspection failed.
 */
export type HostState = "as-described" | "drift" | "refused" | "unknown";

/** The state of a host, and what a create, update or delete would do to it. Contains no secrets. */
export interface HostReport {
    /** The name of the node's resource. */
    readonly name: string;
    readonly host: string;
    /** The role that the hosts file or the program specifies. */
    readonly role: Role;
    readonly state: HostState;
    /** Why the inspection failed. If set, the details of the node below are absent. */
    readonly error?: string;
    /** True if the inspection failed because no controller could be used. */
    readonly clusterUnavailable?: true;
    /** The state of k0s on the host. Reported only with `clusterUnavailable`. */
    readonly service?: ServiceState;
    readonly nodeName?: string;
    /** The stack and resource that manage the node; absent if it is unmanaged. */
    readonly owner?: Owner;
    readonly k0sVersion?: string;
    readonly machineId?: string;
    /** The etcd member ID, in hexadecimal. */
    readonly memberId?: string;
    /** The combination of host and Kubernetes state, as numbered in node-matrix.md. */
    readonly scenario?: { readonly number: Scenario; readonly title: string };
    /** The state of the node's etcd membership, if the scenario depends on it. */
    readonly verdict?: Verdict;
    /** The differences from the desired state, one sentence each. */
    readonly drift?: readonly string[];
    /** Conditions that will make operations fail. They do not affect `state`. Absent if there are none. */
    readonly warnings?: readonly string[];
    readonly create?: DryRunResult;
    readonly update?: DryRunResult;
    readonly delete?: DryRunResult;
}

type ReportIdentity = Pick<HostReport, "name" | "host" | "role">;

export function failedHostReport(identity: ReportIdentity, error: string): HostReport {
    return { ...identity, state: "unknown", error };
}

/** Converts the facts and plans of a dry run into a report. */
export function buildHostReport(identity: ReportIdentity, result: DryRun): HostReport {
    // `existingNodePlans` has the update and delete plans, made on behalf of the resource that owns the node or would
    // adopt it. It is undefined if the host is not a node.
    const { facts, existingNodePlans } = result;
    const { host, nodeName } = facts;
    const { drift: repairable = [], reported = [] } = existingNodePlans?.repair ?? {};
    const outageDrift = existingNodePlans ? certificateAndEtcdDrift(identity.role, host, facts.cluster) : [];
    const unrepaired = [...reported, ...outageDrift].map(describeDrift).map(reportedSentence);
    const drift = [...repairable.map(describeDrift), ...unrepaired];
    const warnings = [...certificateAndEtcdWarnings(host, facts.cluster), ...(result.warnings ?? [])];
    const dryRunReports = describeDryRuns(result);
    // `pulumi up` would update a node that a resource owns, and create a resource for any other host.
    const nextOperation = existingNodePlans?.owner === undefined ? dryRunReports.create : dryRunReports.update;
    return {
        ...identity,
        state: deriveHostState(nextOperation, drift),
        nodeName,
        ...omitUndefined({
            owner: existingNodePlans?.owner === undefined ? undefined : toOwnerReport(existingNodePlans.owner),
            // Prefer the running version, which is known if `k0s status` responds.
            k0sVersion: host?.status.state === "responding" ? host.status.version : host?.binary?.version,
            machineId: host?.machineId,
        }),
        ...classifyHost(identity.role, result),
        drift: host === undefined ? [`the host is unreachable: ${facts.unreachableReason ?? ""}`] : drift,
        ...(warnings.length > 0 && { warnings }),
        ...dryRunReports,
    };
}

function deriveHostState(nextOperation: DryRunResult, drift: readonly string[]): HostState {
    if ("refused" in nextOperation) return "refused";
    // A node that only needs to be adopted is already in the cluster, so the adoption does not count as drift.
    const isUpToDate = nextOperation.does === "adopt" || nextOperation.does === "nothing";
    return isUpToDate && drift.length === 0 ? "as-described" : "drift";
}

/**
 * Locates the host in the decision table (node-matrix.md), even if its operations would be refused. The "scenario"
 * classifies the state of k0s and of the Node. The "verdict" classifies the etcd membership.
 */
function classifyHost(role: Role, { facts }: DryRun): Pick<HostReport, "scenario" | "verdict" | "memberId"> {
    const { host, cluster, nodeName } = facts;
    if (host === undefined) return {};
    const classification = classifyHostScenario(host, cluster, nodeName);
    if (classification.kind === "refuse") return {};
    const { verdict, member } = verdictOf({ ...facts, host });
    return {
        scenario: { number: classification.scenario, title: classification.title },
        ...(needsVerdict(classification.scenario, nodeKindOf(role)) && { verdict }),
        ...omitUndefined({ memberId: member && memberIdToHex(member.id) }),
    };
}

function describeDryRuns({
    create,
    existingNodePlans,
    listStepTitles,
}: DryRun): Required<Pick<HostReport, "create" | "update" | "delete">> {
    const createResult = describeAdd(create, listStepTitles);
    if (existingNodePlans === undefined)
        return { create: createResult, update: NOT_A_NODE_RESULT, delete: NOT_A_NODE_RESULT };
    return {
        create: createResult,
        update: describeUpdate(existingNodePlans.update, listStepTitles),
        delete: describeRemoval(existingNodePlans.remove, listStepTitles),
    };
}

function describeAdd(plan: DryRun["create"], listStepTitles: DryRun["listStepTitles"]): DryRunResult {
    if (isRefusal(plan)) return toRefusedResult(plan);
    return {
        // The "continue-…" kinds resume an interrupted join.
        does: plan.steps.kind.replace(/^continue-.*/, "finish"),
        steps: listStepTitles(plan),
        notes: plan.notes,
    };
}

const NOT_A_NODE_RESULT: DryRunResult = { does: "nothing", steps: [], notes: ["the host is not a node yet"] };

/** The plans for a host that is already a node. */
type ExistingNodePlans = NonNullable<DryRun["existingNodePlans"]>;

function describeUpdate(plan: ExistingNodePlans["update"], listStepTitles: DryRun["listStepTitles"]): DryRunResult {
    switch (plan.kind) {
        case "refuse":
            return toRefusedResult(plan);
        case "add":
            return describeAdd(plan, listStepTitles);
        case "finish":
            return { does: "finish", steps: listStepTitles(plan), notes: ["completes an interrupted join"] };
        case "rebuild":
            return { does: "rebuild", steps: listStepTitles(plan), notes: plan.removal.notes };
        case "update-in-place": {
            const { upgrade, maintenance } = plan;
            const { action, staleApiServer } = plan.repair;
            // Blockers are reasons to postpone the node's restart, upgrade or maintenance.
            const deferrals = plan.blockers.map(({ what }) => `must wait: ${what}`);
            if (upgrade)
                return {
                    does: "upgrade",
                    steps: listStepTitles(plan),
                    notes: [`k0s ${upgrade.from} to ${upgrade.to}`, ...deferrals],
                };
            if (maintenance) return { does: "maintain", steps: listStepTitles(plan), notes: deferrals };
            // The worker's kubelet uses an API server that is unavailable or is being removed. Pointing the kubelet at
            // another server leaves k0s stopped, so the update then starts k0s, whichever `action` was planned.
            if (staleApiServer !== undefined) {
                const notes = [`the kubelet is redirected only if ${staleApiServer.host} is or was a controller`];
                return { does: "start", steps: listStepTitles(plan), notes };
            }
            return { does: action, steps: action === "nothing" ? [] : listStepTitles(plan), notes: deferrals };
        }
    }
}

function describeRemoval(plan: ExistingNodePlans["remove"], listStepTitles: DryRun["listStepTitles"]): DryRunResult {
    switch (plan.kind) {
        case "refuse":
            return toRefusedResult(plan);
        case "leave-alone":
            return { does: "nothing", steps: [], notes: [plan.why] };
        case "end-cluster":
            return {
                does: "end-cluster",
                steps: listStepTitles(plan),
                notes: ["this is the last controller: deleting it destroys the cluster"],
            };
        case "remove":
            return { does: "remove", steps: listStepTitles(plan), notes: plan.notes };
    }
}

export function toRefusedResult(refusal: Refusal): DryRunResult {
    const { what, evidence, advice } = refusal;
    const { topic } = classify(refusal);
    return { refused: what, evidence, ...omitUndefined({ advice, topic }) };
}
