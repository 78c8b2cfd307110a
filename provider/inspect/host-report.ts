import { defined } from "../basics/defined";
import { isRefusal, type Refusal } from "../decide/plans/refusal";
import { verdictOf } from "../decide/plans/plan-common";
import { scenarioOf } from "../decide/state/scenario";
import { warningsFor } from "../decide/state/warnings";
import { needsVerdict } from "../decide/tables/matrix";
import { memberIdToHex } from "../model/cluster";
import { kindOf, type Role } from "../model/inputs";
import type { Topic } from "../basics/topics";
import type { DryRun } from "../operations/dry-run";
import { type Owner, ownerIn } from "./report";

/** What an operation would do now: its steps, or why it would be refused. */
export type DryRunResult =
    | {
          /**
           * The action: `bootstrap`, `join`, `adopt`, `wait-ready`, `restart`, `start`, `rebuild`, `upgrade`,
           * `maintain`, `finish`, `remove`, `end-cluster` or `nothing`.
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
    readonly nodeName?: string;
    /** The stack and resource that manage the node; absent if it is unmanaged. */
    readonly owner?: Owner;
    readonly k0sVersion?: string;
    readonly machineId?: string;
    /** The etcd member ID, in hexadecimal. */
    readonly memberId?: string;
    /** The combination of host and Kubernetes state, as numbered in docs/node-matrix.md. */
    readonly scenario?: { readonly number: number; readonly title: string };
    /** The state of the node's etcd membership, if the scenario depends on it. */
    readonly verdict?: string;
    /** The differences from the desired state, one sentence each. */
    readonly drift?: readonly string[];
    /** Conditions that will make operations fail. They do not affect `state`. Absent if there are none. */
    readonly warnings?: readonly string[];
    readonly create?: DryRunResult;
    readonly update?: DryRunResult;
    readonly delete?: DryRunResult;
}

type Described = Pick<HostReport, "name" | "host" | "role">;

export function unknownHost(described: Described, error: string): HostReport {
    return { ...described, state: "unknown", error };
}

/** Converts the facts and plans of a dry run into a report. */
export function hostReportOf(described: Described, result: DryRun): HostReport {
    const { facts, known } = result;
    const { host, nodeName } = facts;
    const drift = known?.repair?.drift ?? [];
    const warnings = [...warningsFor(host, facts.cluster), ...(result.warnings ?? [])];
    const dryRunReports = describeDryRuns(result);
    const next = known?.owner === undefined ? dryRunReports.create : dryRunReports.update;
    return {
        ...described,
        state: stateAfter(next, drift),
        nodeName,
        ...defined({
            owner: known?.owner === undefined ? undefined : ownerIn(known.owner),
            k0sVersion: host?.status.state === "answers" ? host.status.version : host?.binary?.version,
            machineId: host?.machineId,
        }),
        ...matrixRow(described.role, result),
        drift: host === undefined ? [`the host is unreachable: ${facts.unreachable ?? ""}`] : drift,
        ...(warnings.length > 0 && { warnings }),
        ...dryRunReports,
    };
}

function stateAfter(next: DryRunResult, drift: readonly string[]): HostState {
    if ("refused" in next) return "refused";
    const isUpToDate = next.does === "adopt" || next.does === "nothing";
    return isUpToDate && drift.length === 0 ? "as-described" : "drift";
}

/** Classifies the host by the decision table in docs/node-matrix.md, even if its operations would be refused. */
function matrixRow(role: Role, { facts }: DryRun): Pick<HostReport, "scenario" | "verdict" | "memberId"> {
    const { host, cluster, nodeName } = facts;
    if (host === undefined) return {};
    const seen = scenarioOf(host, cluster, nodeName);
    if (seen.kind === "refuse") return {};
    const { verdict, member } = verdictOf({ ...facts, host });
    return {
        scenario: { number: seen.scenario, title: seen.title },
        ...(needsVerdict(seen.scenario, kindOf(role)) && { verdict }),
        ...defined({ memberId: member && memberIdToHex(member.id) }),
    };
}

function describeDryRuns({
    create,
    known,
    stepsOf,
}: DryRun): Required<Pick<HostReport, "create" | "update" | "delete">> {
    const describeAdd = (plan: Exclude<DryRun["create"], Refusal>): DryRunResult => ({
        does: plan.steps.kind.replace(/^continue-.*/, "finish"),
        steps: stepsOf(plan),
        notes: plan.notes,
    });
    return {
        create: isRefusal(create) ? refusal(create) : describeAdd(create),
        update: known === undefined ? NO_NODE : describeUpdate(known.update, describeAdd, stepsOf),
        delete: known === undefined ? NO_NODE : describeRemoval(known.remove, stepsOf),
    };
}

const NO_NODE: DryRunResult = { does: "nothing", steps: [], notes: ["the host is not a node yet"] };

/** The plans for a host that is already a node. */
type Known = NonNullable<DryRun["known"]>;

function describeUpdate(
    plan: Known["update"],
    describeAdd: (plan: Exclude<DryRun["create"], Refusal>) => DryRunResult,
    stepsOf: DryRun["stepsOf"],
): DryRunResult {
    switch (plan.kind) {
        case "refuse":
            return refusal(plan);
        case "add":
            return describeAdd(plan);
        case "finish":
            return { does: "finish", steps: stepsOf(plan), notes: ["completes an interrupted join"] };
        case "rebuild":
            return { does: "rebuild", steps: stepsOf(plan), notes: plan.removal.notes };
        case "repair": {
            const {
                upgrade,
                maintenance,
                repair: { action, lostServer },
            } = plan;
            const deferrals = plan.blockers.map(({ what }) => `must wait: ${what}`);
            if (upgrade)
                return {
                    does: "upgrade",
                    steps: stepsOf(plan),
                    notes: [`k0s ${upgrade.from} to ${upgrade.to}`, ...deferrals],
                };
            if (maintenance) return { does: "maintain", steps: stepsOf(plan), notes: deferrals };
            if (lostServer !== undefined) {
                const notes = [`the kubelet is redirected only if ${lostServer.host} is or was a controller`];
                return { does: "start", steps: stepsOf(plan), notes };
            }
            return { does: action, steps: action === "nothing" ? [] : stepsOf(plan), notes: deferrals };
        }
    }
}

function describeRemoval(plan: Known["remove"], stepsOf: DryRun["stepsOf"]): DryRunResult {
    switch (plan.kind) {
        case "refuse":
            return refusal(plan);
        case "leave-alone":
            return { does: "nothing", steps: [], notes: [plan.why] };
        case "end-cluster":
            return {
                does: "end-cluster",
                steps: stepsOf(plan),
                notes: ["this is the last controller: deleting it destroys the cluster"],
            };
        case "remove":
            return { does: "remove", steps: stepsOf(plan), notes: plan.notes };
    }
}

export function refusal({ what, evidence, advice, topic }: Refusal): DryRunResult {
    return { refused: what, evidence, ...defined({ advice, topic }) };
}
