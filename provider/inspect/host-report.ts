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
export type Foresight =
    | {
          /** In a word: `bootstrap`, `join`, `adopt`, `wait-ready`, `restart`, `start`, `rebuild`, `upgrade`, `finish`, `remove`, `end-cluster`, `nothing`. */
          readonly does: string;
          /** By the names that the log shows. */
          readonly steps: readonly string[];
          readonly notes: readonly string[];
      }
    | {
          readonly refused: string;
          /** What was seen where, a clause each. */
          readonly evidence: readonly string[];
          readonly advice?: string;
          /** Section of the runbook. */
          readonly topic?: Topic;
      };

/**
 * `as-described`: a node with nothing to mend. `drift`: an `up` would change something, `refused`: or would be refused.
 * `unknown`: it could not be looked at.
 */
export type HostState = "as-described" | "drift" | "refused" | "unknown";

/** What one look at a host found, and what would be done to it. It holds no secrets. */
export interface HostReport {
    /** Of its resource. */
    readonly name: string;
    readonly host: string;
    /** As the file or the program has it. */
    readonly role: Role;
    readonly state: HostState;
    /** Why it could not be looked at; all below is absent then. */
    readonly error?: string;
    /** True if `error` is that no controller can be used. */
    readonly clusterUnavailable?: true;
    readonly nodeName?: string;
    /** The program that has the node; absent where none does. */
    readonly owner?: Owner;
    readonly k0sVersion?: string;
    readonly machineId?: string;
    /** etcd's, hexadecimal. */
    readonly memberId?: string;
    /** Row of the table of node scenarios. */
    readonly scenario?: { readonly number: number; readonly title: string };
    /** On its member of etcd, where the scenario asks for one. */
    readonly verdict?: string;
    /** What differs from what it should be, a sentence each. */
    readonly drift?: readonly string[];
    /** Conditions that will make operations fail. They do not affect `state`. Absent if there are none. */
    readonly warnings?: readonly string[];
    readonly create?: Foresight;
    readonly update?: Foresight;
    readonly delete?: Foresight;
}

type Described = Pick<HostReport, "name" | "host" | "role">;

export function unknownHost(described: Described, error: string): HostReport {
    return { ...described, state: "unknown", error };
}

/** Puts facts and decisions into words. */
export function hostReportOf(described: Described, result: DryRun): HostReport {
    const { facts, known } = result;
    const { host, nodeName } = facts;
    const drift = known?.repair?.drift ?? [];
    const warnings = [...warningsFor(host, facts.cluster), ...(result.warnings ?? [])];
    const foresights = foresightsOf(result);
    const next = known?.owner === undefined ? foresights.create : foresights.update;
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
        ...foresights,
    };
}

function stateAfter(next: Foresight, drift: readonly string[]): HostState {
    if ("refused" in next) return "refused";
    const isThere = next.does === "adopt" || next.does === "nothing";
    return isThere && drift.length === 0 ? "as-described" : "drift";
}

/** Where the host is in the table, whatever comes of it. */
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

function foresightsOf({ create, known, stepsOf }: DryRun): Required<Pick<HostReport, "create" | "update" | "delete">> {
    const adding = (plan: Exclude<DryRun["create"], Refusal>): Foresight => ({
        does: plan.steps.kind.replace(/^continue-.*/, "finish"),
        steps: stepsOf(plan),
        notes: plan.notes,
    });
    return {
        create: isRefusal(create) ? refusal(create) : adding(create),
        update: known === undefined ? NO_NODE : updating(known.update, adding, stepsOf),
        delete: known === undefined ? NO_NODE : removing(known.remove, stepsOf),
    };
}

const NO_NODE: Foresight = { does: "nothing", steps: [], notes: ["the host is not a node yet"] };

type Known = NonNullable<DryRun["known"]>;

function updating(
    plan: Known["update"],
    adding: (plan: Exclude<DryRun["create"], Refusal>) => Foresight,
    stepsOf: DryRun["stepsOf"],
): Foresight {
    switch (plan.kind) {
        case "refuse":
            return refusal(plan);
        case "add":
            return adding(plan);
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

function removing(plan: Known["remove"], stepsOf: DryRun["stepsOf"]): Foresight {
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

export function refusal({ what, evidence, advice, topic }: Refusal): Foresight {
    return { refused: what, evidence, ...defined({ advice, topic }) };
}
