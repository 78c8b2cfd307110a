/** The live preview's warning of the settings that a successor would not get (safety.md 43). */
import { formatMessage } from "../basics/message";
import { checkOrWarn } from "../basics/best-effort";
import { describeSettings, keepAdvice } from "../decide/undeclared/describe";
import { withNeeds } from "../decide/undeclared/needs";
import { findLacking } from "../decide/undeclared/undeclared";
import { isServing } from "../decide/dead-nodes/dead-nodes";
import { recordedControllers } from "../decide/identity/recorded-nodes";
import type { DeclaredNode } from "../model/program/manifest";
import { type Facts, ownHostOf } from "../decide/tasks/facts";
import { predictSuccessors } from "../decide/workloads/successors";
import { NO_LOCK } from "../lock/no-lock";
import type { ClusterFacts } from "../model/cluster";
import { type NodeKind, nodeKindOf } from "../model/inputs";
import { containsCiphertext } from "../model/program/stack-state";
import type { Run } from "../run/run";
import { INPUT_BY_KIND, type LocalSetting } from "../model/machine/local-settings";
import { containsUnknown, type RawObject } from "../model/raw-object";
import { operationOf, withHostAccess } from "../operations/reconcile/operation";
import type { Session } from "../operations/reconcile/session";
import { commandDeadline } from "../stages/timing";
import { readJoinPredictor, readUndeclared, readUsage } from "../stages/undeclared/survey";
import { resolvePreviewInputs } from "./live-inputs";
import type { LivePreviewContext } from "./live-report";

export interface PlannedSuccessors {
    /** The inputs of the nodes that may take over. Undefined until Pulumi has shown them all. */
    readonly listInputs: () => readonly RawObject[] | undefined;
    /** The old node's inputs that the preview cannot read, because they are secrets. */
    readonly hiddenInputs?: readonly string[];
}

/** A setting of these inputs is printed with its value. */
const PRINTED_INPUTS = ["labels", "annotations", "taints", "installFlags", "dataDir", "kubeletRootDir"];

/** The nodes that take over from a node whose resource the program has dropped. `stored` has that node's outputs. */
export function successorsOfDropped(
    run: Run,
    kind: NodeKind,
    stored: RawObject,
    cluster: ClusterFacts,
): PlannedSuccessors {
    const { program } = run;
    const node = { nodeName: String(stored["nodeName"]), owner: String(stored["owner"]) };
    const listInputs = (): RawObject[] | undefined => {
        if (program.nodes().some(({ progress }) => progress === "declared")) return undefined;
        const departures = run.departures(cluster.helperController.clusterId);
        // A controller without a kubelet has no Node, so only its record shows that it is not new.
        const isBystander = ({ owner, hasKubelet }: DeclaredNode): boolean =>
            hasKubelet === false &&
            owner !== node.owner &&
            recordedControllers(cluster, []).some((recorded) => recorded.owner === owner);
        const owners = predictSuccessors(kind, node, cluster, departures)
            .filter((candidate) => !isBystander(candidate))
            .map(({ owner }) => owner);
        return program
            .checkedInputs()
            .filter(({ role, owner }) => nodeKindOf(role) === kind && owners.includes(String(owner)));
    };
    return { listInputs, hiddenInputs: PRINTED_INPUTS.filter((name) => containsCiphertext(stored[name])) };
}

/** Only warns, because an image, user data or a hook may still supply a setting. */
export async function previewUndeclared(
    { report }: LivePreviewContext,
    round: { readonly session: Session; readonly facts: Facts },
    successors: PlannedSuccessors,
): Promise<void> {
    const findWarning = await checkOrWarn(report, "what its successor would lack", readComparison(round, successors));
    if (findWarning === undefined) return;
    report.warnWhenKnown(() => {
        const inputs = successors.listInputs();
        return inputs && findWarning(inputs);
    });
}

/** Reads everything while the connections are open. The result returns the warnings for the successors' inputs. */
async function readComparison(
    round: { readonly session: Session; readonly facts: Facts },
    { hiddenInputs = [] }: PlannedSuccessors,
): Promise<((successors: readonly RawObject[]) => string[]) | undefined> {
    const operation = operationOf({ ...round, held: NO_LOCK });
    const hostFacts = ownHostOf(round.facts);
    const host = hostFacts && withHostAccess(operation, round.session, hostFacts);
    const all = await readUndeclared(operation, host, commandDeadline());
    const undeclared = all.filter(({ kind }) => !hiddenInputs.includes(INPUT_BY_KIND[kind]));
    if (undeclared.length === 0) return undefined;
    const [predictJoin, currentUsage] = await Promise.all([
        readJoinPredictor(operation, undeclared, commandDeadline()),
        readUsage(operation),
    ]);
    const usage = currentUsage && { ...currentUsage, remaining: undefined };
    const mayBeRefused =
        operation.inputs.drain.protection === "strict" && isServing(round.facts.state, round.facts.cluster);
    const lackingFor = (settings: readonly LocalSetting[], raw: RawObject): readonly LocalSetting[] => {
        const supply = predictJoin(resolvePreviewInputs(nodeKindOf(raw["role"]), raw, { ...operation.inputs }));
        return findLacking(settings, supply).filter(({ kind }) => !containsUnknown(raw[INPUT_BY_KIND[kind]]));
    };
    return (successors) => {
        const lacking = successors.length === 0 ? [] : withNeeds(successors.reduce(lackingFor, undeclared), usage);
        if (lacking.length === 0) return [];
        const isNeeded = lacking.some(({ neededBy }) => neededBy !== undefined);
        const outcome =
            isNeeded && mayBeRefused
                ? "If that is still needed once the new node has joined, the old node's removal is refused."
                : undefined;
        return [
            formatMessage({
                what: `the successor of ${operation.nodeName} would not get what the program does not declare`,
                evidence: [describeSettings(lacking), outcome],
                advice: keepAdvice(lacking, "the new node"),
            }),
        ];
    };
}
