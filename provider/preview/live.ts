/**
 * The live preview (`PULUMI_MKE_PREVIEW=live`): dry-runs each planned change against the real hosts and cluster,
 * without writing to them.
 */
import { ConnectionError } from "../basics/errors";
import { FINDING_HELPER } from "../cluster/agreement";
import { withLogins } from "../inputs/controllers";
import { type Bag, holdsUnknown } from "../model/bag";
import { kindOf, type NodeInputs, type NodeKind } from "../model/inputs";
import { namedBy } from "../run/program";
import type { Run } from "../run/run";
import { inputsOf, type NodeOutputs, diagnosticRowOf } from "../state/outputs";
import { checkAfterReset, checkBootstrap, checkCreate, JOIN } from "./live-create";
import { checkDelete } from "./live-delete";
import { knownControllers, knownInputs, missingInputs } from "./live-inputs";
import { checkRemoval, removalOf } from "./live-removal";
import { type LiveCheck, Report } from "./live-report";
import { EarlierSteps } from "./live-steps";
import { checkUpdate, UPDATE } from "./live-update";
import type { PlannedChange } from "./planned-change";

type Change<Action> = Extract<PlannedChange, { readonly action: Action }>;

const stepsOfRuns = new WeakMap<Run, EarlierSteps>();

/**
 * Call once per change, in Pulumi's order. Rejects only if the change is certain to be refused, regardless of what the
 * other steps of the run do.
 */
export async function previewLive(run: Run, change: PlannedChange): Promise<void> {
    const steps = stepsOfRuns.get(run) ?? new EarlierSteps();
    stepsOfRuns.set(run, steps);
    const report = new Report(
        diagnosticRowOf(change.action === "delete" ? { ...change, role: change.kind } : change.inputs),
    );
    const given = change.action === "delete" ? {} : change.inputs;
    const check = { run, steps, report, unknown: Object.keys(given).filter((name) => holdsUnknown(given[name])) };
    if (change.action === "create") await previewCreate(check, change.kind, change.inputs);
    else if (change.action === "update") await previewUpdate(check, change);
    else if (change.action === "replace") await previewReplace(check, change);
    else await previewDelete(check, change);
    if (report.failure !== undefined) throw report.failure;
}

/** `old` is the node that is being replaced, if any. */
async function previewCreate(check: LiveCheck, kind: NodeKind, given: Bag, old?: NodeOutputs): Promise<void> {
    const { run, steps, report } = check;
    const component = run.program.lifecycleOf(namedBy(given)).component;
    const isBootstrapNode = old === undefined && !steps.bootstraps.has(component) && mayBootstrap(run, given);
    if (isBootstrapNode) steps.bootstraps.set(component, true);
    const isAssumed = knownControllers(given).length === 0;
    const inputs = knownInputs(kind, given, old ? { ...inputsOf(old) } : isAssumed ? onlyCluster(check) : {});
    const isPredicted = await attempt(check, { subject: JOIN, given, inputs }, async () => {
        if (isBootstrapNode && (await checkBootstrap(check, inputs))) return false;
        if (isBootstrapNode) steps.bootstraps.set(component, false);
        if (steps.removedFrom(inputs.host) !== undefined) return checkAfterReset(check, inputs, old);
        return checkCreate(check, inputs, isAssumed);
    });
    // A new worker cannot unblock another node's operation, so later checks need not know about it.
    if (isPredicted || (kind === "worker" && old === undefined)) return;
    const { host } = given;
    const joins = typeof host === "string" && !holdsUnknown(host) ? host : `the successor of ${report.name}`;
    steps.add({ clusterId: old?.clusterId, changes: report.name, ...(old && kind === "controller" && { joins }) });
}

function mayBootstrap({ program, controllers }: Run, given: Bag): boolean {
    const listed = knownControllers(given).map(({ host }) => host);
    return program.bootstraps(namedBy(given)) && controllers.clusterOf(listed) === undefined;
}

async function previewUpdate(check: LiveCheck, { kind, inputs: given, old }: Change<"update">): Promise<void> {
    const inputs = knownInputs(kind, given, { ...inputsOf(old) });
    rememberCluster(check, old);
    const isPredicted = await attempt(check, { subject: UPDATE, given, inputs }, () => checkUpdate(check, inputs, old));
    if (!isPredicted) check.steps.add({ clusterId: old.clusterId, changes: check.report.name });
}

async function previewReplace(
    check: LiveCheck,
    { kind, inputs: given, old, deletesFirst }: Change<"replace">,
): Promise<void> {
    const { run, steps } = check;
    const { clusterId } = old;
    rememberCluster(check, old);
    // A replacement controller joins the old controller's cluster, even if the program lists only new hosts.
    if (kind === "controller") run.controllers.remember(withLogins({ ...given, clusterId }));
    if (!deletesFirst) await previewCreate(check, kind, given, old);
    const isRetained =
        (run.program.lifecycleOf(namedBy(given)).retainOnDelete ?? old.lifecycle?.retainOnDelete) === true;
    const isRemoved = steps
        .before(clusterId)
        .removed.some(({ token, memberId }) => (kind === "worker" ? token === old.token : memberId === old.memberId));
    if (!isRetained && !isRemoved) {
        const inputs = run.removalInputs(old);
        // Once its unknown inputs are resolved, the resource may not be replaced after all.
        const isTentative = missingInputs(given) !== undefined;
        const removal = { inputs, clusterId, state: old, drain: inputs.drain, runsLast: !deletesFirst, isTentative };
        await attempt(check, { subject: removalOf(old.host), given: {}, inputs }, () =>
            checkRemoval(check, { ...removal, component: run.program.componentOf(namedBy(given)) }),
        );
        steps.add({ clusterId, removes: old, runsLast: !deletesFirst });
    }
    if (deletesFirst) await previewCreate(check, kind, given, old);
}

async function previewDelete(check: LiveCheck, change: Change<"delete">): Promise<void> {
    // Pulumi passes no inputs for a delete in a preview, so reach the cluster with another node's inputs (`seenBy`).
    const { seenBy, host } = change;
    const subject = removalOf(host);
    const other = knownInputs(kindOf(seenBy["role"]), seenBy, onlyCluster(check));
    if (other.cluster.controllers.length === 0) {
        check.report.notChecked(subject, "its `cluster` is not known");
        return;
    }
    await attempt(check, { subject, given: { connection: seenBy["connection"] }, inputs: other }, async () => {
        await checkDelete(check, change, other);
        return true;
    });
}

function rememberCluster({ steps }: LiveCheck, old: NodeOutputs): void {
    if (old.role !== "worker" && old.clusterId !== undefined)
        steps.clusters.set(old.clusterId, inputsOf(old).cluster.controllers);
}

/**
 * Guesses a pool's `cluster` input, which is unknown while its control plane changes. Returns `{}` unless the stack has
 * exactly one cluster.
 */
function onlyCluster({ run, steps }: LiveCheck): Bag {
    const stored = run.program.hosts().flatMap((host) => run.controllers.clusterOf([host]) ?? []);
    const [id, ...others] = new Set([...steps.clusters.keys(), ...stored]);
    if (id === undefined || others.length > 0 || steps.mayBootstrap()) return {};
    return { cluster: { id, controllers: steps.clusters.get(id) ?? run.controllers.of(id, []) } };
}

interface Attempt {
    readonly subject: string;
    /** The inputs that must be known. */
    readonly given: Bag;
    readonly inputs: NodeInputs;
}

/** Runs a check, or reports why that is impossible and returns false. */
async function attempt(
    { steps, report }: LiveCheck,
    { subject, given, inputs }: Attempt,
    action: () => Promise<boolean>,
): Promise<boolean> {
    const hosts = inputs.cluster.controllers.map(({ host }) => host).join();
    const skipped =
        missingInputs(given)?.skipped ??
        (steps.unreachable.has(hosts) ? "none of the controllers can be used" : undefined);
    try {
        if (skipped === undefined) return await action();
        report.notChecked(subject, skipped);
    } catch (error) {
        const isClusterDown = error instanceof ConnectionError && error.details.stage === FINDING_HELPER;
        // Only a worker tries every listed controller. A controller skips itself, so its failure does not prove that
        // all are unreachable.
        if (isClusterDown && inputs.role === "worker") steps.unreachable.add(hosts);
        report.failed(subject, error);
    }
    return false;
}
