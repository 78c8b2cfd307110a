import { isDeepStrictEqual } from "node:util";
import { defined } from "../basics/defined";
import { ApiError, ConnectionError } from "../basics/errors";
import { differingFiles } from "../decide/host/file-drift";
import { lostFlags, missesEnvironment, missingFlags, withoutMissing } from "../decide/host/flag-drift";
import type { Repair } from "../decide/plans/repair";
import { markerOf } from "../decide/state/identity";
import type { KnownSettings } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { reinstallNode } from "../pipelines/reinstall-node";
import { repairNode } from "../pipelines/mend-node";
import { refuseWhileVersionsMove } from "../stages/checks/check-versions";
import { dropFiles, putFiles } from "../stages/files/program-files";
import type { HostOperation } from "../stages/operation";
import { reconcileLabels, reconcileTaints } from "../stages/node/mark-node";
import { noteSettings } from "../stages/record-operation";
import { foreseeReinstall } from "../stages/service/foresee-reinstall";
import { type ReinstallPlan, settingsOf } from "../stages/service/plan-reinstall";
import { redirectKubelet } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { changedInputs } from "../state/diff";
import { type FoundOutputs, inputsOf, type NodeOutputs } from "../state/outputs";
import { foundReady } from "./found";
import type { Node } from "./session";

/** Repairs a node, and applies what the program changed since. */
export async function repair(
    { run }: Node,
    operation: HostOperation,
    plan: Repair,
    olds: NodeOutputs,
): Promise<FoundOutputs> {
    try {
        await refuseWhileVersionsMove(operation);
        const { begunBefore } = operation;
        const hasOtherFiles = filesDiffer(operation, olds);
        // The new settings may name new files, and the old ones those that go.
        if (hasOtherFiles) await putFiles(operation);
        const reinstall = await plannedReinstall({ ...operation, begunBefore: begunBefore || hasOtherFiles }, olds);
        const rest = await redirectIfStranded(operation, plan, olds);
        if (reinstall === undefined) await repairNode(operation, rest);
        else await reinstallAndMark(operation, reinstall, rest);
        if (hasOtherFiles) await dropFiles(operation, inputsOf(olds).files);
        await applyChanges(operation, olds);
        return await foundReady(operation, run);
    } catch (error) {
        // The helper's own k0s may be restarted meanwhile; through another one, all of this can be done again.
        operation.progress.begun = !isLostOnTheWay(error);
        throw error;
    }
}

/** Returns the remaining repair. */
async function redirectIfStranded(operation: HostOperation, plan: Repair, olds: NodeOutputs): Promise<Repair> {
    if (plan.lostServer === undefined) return plan;
    const listedBefore = inputsOf(olds).cluster.controllers.map(({ host }) => host);
    return (await redirectKubelet(operation, plan.lostServer, listedBefore)) ? { ...plan, action: "start" } : plan;
}

/** An adopted node has none of the program's files until that changes them. */
function filesDiffer({ inputs, hostFacts }: HostOperation, olds: NodeOutputs): boolean {
    if (changedInputs({ ...olds }, { ...inputs }).includes("files")) return true;
    return differingFiles(markerOf(hostFacts), hostFacts.files, inputs.files).length > 0;
}

function isLostOnTheWay(error: unknown): boolean {
    return error instanceof ConnectionError || error instanceof ApiError;
}

/** Only where the program changed something that k0s was given, somebody took out a flag of it, or such a change did not end. */
async function plannedReinstall(operation: HostOperation, olds: NodeOutputs): Promise<ReinstallPlan | undefined> {
    const before = settingsBefore(operation.inputs, olds);
    const { kind, inputs, hostFacts } = operation;
    const marker = markerOf(hostFacts);
    const args = hostFacts.units[kind]?.args;
    const left = marker?.operation?.kind === "reinstall" ? marker.operation : undefined;
    // One that was to be given back when that was killed is missing still, and nothing else tells.
    const missing = (left === undefined ? lostFlags : missingFlags)(marker, args, inputs.installFlags);
    const isBare = missesEnvironment(marker, hostFacts.environment, inputs.environment);
    if (before === undefined && left === undefined && missing.length === 0 && !isBare) return undefined;
    const given = [inputs, ...(left?.settings ?? [])].map(({ installFlags }) => installFlags);
    const { environment, ...others } = withoutMissing(before ?? knownSettings(inputs), given, missing);
    const plan = await foreseeReinstall(operation, { ...others, ...(!isBare && defined({ environment })) });
    if (plan === undefined) await noteSettings(operation, commandDeadline());
    return plan;
}

/** The settings come before any repair: they may be what keeps the service from running. */
async function reinstallAndMark(operation: HostOperation, reinstall: ReinstallPlan, plan: Repair): Promise<void> {
    await reinstallNode(operation, reinstall, { stopped: plan.action === "start" });
    const isReady = reinstall.restart || plan.action === "start";
    const action = isReady || plan.action === "nothing" ? "adopt" : plan.action;
    await repairNode(operation, { ...plan, action });
}

async function applyChanges(operation: HostOperation, olds: NodeOutputs): Promise<void> {
    const before = inputsOf(olds);
    const { role, labels, taints } = operation.inputs;
    if (role === "controller") return;
    if (!isDeepStrictEqual(before.labels, labels)) await reconcileLabels(operation, before.labels);
    if (!isDeepStrictEqual(before.taints, taints)) await reconcileTaints(operation, before.taints);
}

/** What k0s was given, where the program says something else now. */
export function settingsBefore(inputs: NodeInputs, olds: NodeOutputs): KnownSettings | undefined {
    const changed = changedInputs({ ...olds }, { ...inputs });
    return changed.some((property) => GIVEN_TO_K0S.includes(property)) ? knownSettings(inputsOf(olds)) : undefined;
}

function knownSettings(inputs: NodeInputs): KnownSettings {
    return { ...settingsOf(inputs), variables: inputs.environment };
}

const GIVEN_TO_K0S = ["installFlags", "taints", "k0sConfig", "environment"];
