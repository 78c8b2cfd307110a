/** Keeps every controller's copy of a stack complete while controllers join and change their `files` (safety.md 17). */
import { formatMessage } from "../../basics/message";
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import type { Deadline } from "../../basics/deadline";
import { formatCount, formatList } from "../../basics/text";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { createClusterFilter } from "../../decide/join/joined-nodes";
import { describeDroppedEntries, describeIncompleteCopies, findRefusal } from "../../decide/manifests/messages";
import { planOtherCopy } from "../../decide/manifests/plan-stack";
import { checksumsOf, isMereCopy } from "../../decide/manifests/stack-facts";
import { COPY_RECORD_NAME, manifestNameOf, manifestsAmong, stackOf } from "../../model/machine/manifest-files";
import type { DeclaredNode } from "../../model/program/manifest";
import { parentDirectories } from "../files/copy-files";
import { checkFiles } from "../files/managed-files";
import type { HostOperation } from "../operation";
import { recordedFiles, recordManagedFiles } from "../record-operation";
import { hostRefusal } from "../refusal";
import { loggedStage, nothingToDo, onlyIf, stage } from "../stage";
import { forgetDroppedEntries, recordOrigins } from "./entry-origins";
import { installManifests, listWrites, type ManifestChange } from "./install-manifests";
import { listPreviouslyDeclared } from "./read-manifests";
import { openOthers, type Survey, type SurveyRequest, surveyStacks } from "./survey-stacks";

const CHECK_STAGE = "checking manifests";
const UNREACHABLE_WARNING = formatMessage({
    what: "another controller is unreachable, so its manifests are not updated",
    advice: "Once it is reachable, run `pulumi refresh` to compare the controllers.",
});

interface Occasion {
    /** k0s has yet to start on the host, which then gets every stack. */
    readonly isJoin: boolean;
}

/** The stacks in which a controller's `files` input has or had a manifest. */
function listOwnStacks(operation: HostOperation): string[] {
    const { kind, inputs } = operation;
    const names = [...Object.keys(manifestsAmong(inputs.files, inputs.dataDir)), ...listPreviouslyDeclared(operation)];
    return kind === "controller" ? names.map(stackOf) : [];
}

/** Refuses, before any change, if k0s would delete live objects because of the `files` input. */
export const checkManifests = onlyIf(
    (operation: HostOperation, _: Occasion) => listOwnStacks(operation).length > 0,
    stage(
        CHECK_STAGE,
        ({ timeouts }) => timeouts.files,
        async (operation: HostOperation, occasion: Occasion, deadline: Deadline) => {
            // Unlike `operation.target`, this also shows the files that a reset before the join will erase.
            const target = operation.target.bindToMachine(machineIdentityOf(operation.hostFacts));
            // A host that still has a cluster's CA joins only after such a reset.
            const isResetFirst =
                occasion.isJoin && (await target.exists(`${operation.inputs.dataDir}/pki/ca.crt`, deadline));
            const survey = await planOrRefuse(
                { ...operation, target },
                { ...occasion, isResetFirst, stacks: listOwnStacks(operation) },
                deadline,
            );
            if (operation.isDryRun === true)
                survey?.stacks.flatMap(describeDroppedEntries).forEach((warning) => operation.log.warn(warning));
        },
    ),
);

/** Must precede `writeManagedFiles`, which writes one file at a time. That stage then only sets the owners and modes. */
export const syncManifests = onlyIf(
    (operation: HostOperation, { isJoin }: Occasion) => isJoin || listOwnStacks(operation).length > 0,
    loggedStage(
        "copying manifests",
        ({ timeouts }) => timeouts.files,
        async (operation: HostOperation, { isJoin }: Occasion, deadline: Deadline) => {
            const { inputs, log } = operation;
            const survey = await planOrRefuse(
                operation,
                { isJoin, stacks: isJoin ? undefined : listOwnStacks(operation) },
                deadline,
            );
            if (survey === undefined) return nothingToDo("no manifests");
            const isManifest = (path: string): boolean => manifestNameOf(path, inputs.dataDir) !== undefined;
            const files = Object.fromEntries(Object.entries(inputs.files).filter(([path]) => isManifest(path)));
            // `hooks.beforeAdd` may have written files since the checks.
            await checkFiles({ ...operation, inputs: { ...inputs, files } });
            for (const stack of survey.stacks)
                [...describeIncompleteCopies(stack), ...describeDroppedEntries(stack)].forEach((text) =>
                    log.warn(text),
                );
            if (survey.isIncomplete && !isJoin) log.warn(UNREACHABLE_WARNING);
            const [own, others] = listChanges(survey);
            // Read first, because one controller's change may delete the file that another one needs.
            for (const change of [own, ...others])
                for (const name of listWrites(change)) await survey.contents.read(change.files[name] ?? "");
            await operation.heldLock.assertHeld();
            await recordOrigins(operation, survey.stacks);
            await recordWrites(operation, own, isJoin, deadline);
            // The leader creates an object as soon as it has the file, so it comes last.
            const leader = survey.stacks.flatMap(({ facts }) => facts.others).find(({ isLeader }) => isLeader)?.address;
            const rankOf = (change: ManifestChange): number => Number(change.manifests.host.target.address === leader);
            const summaries: string[] = [];
            for (const change of [...others, own].sort((a, b) => rankOf(a) - rankOf(b))) {
                const count = await installManifests(change, survey.contents, deadline);
                if (count > 0)
                    summaries.push(`${formatCount(count, "file")} changed on ${change.manifests.host.target.address}`);
            }
            // A dropped manifest that is still on the host must stay, so `removeObsoleteFiles` must not find it.
            const deletedPaths = listPreviouslyDeclared(operation)
                .map((name) => `${survey.own.directory}/${name}`)
                .filter((path) => !(path in files));
            const entries = Object.entries(recordedFiles(operation)).filter(([path]) => !deletedPaths.includes(path));
            if (deletedPaths.length > 0)
                await recordManagedFiles(operation, Object.fromEntries(entries), { deletedPaths }, deadline);
            const otherHosts = survey.others.map(({ host }) => host);
            if (!survey.isIncomplete) await forgetDroppedEntries(operation, survey.stacks, otherHosts);
            return summaries.length === 0 ? nothingToDo("up to date") : formatList(summaries);
        },
    ),
);

async function planOrRefuse(
    operation: HostOperation,
    scope: Occasion & Pick<SurveyRequest, "stacks" | "isResetFirst">,
    deadline: Deadline,
): Promise<Survey | undefined> {
    const target = { ...operation, programFiles: operation.inputs.files };
    const { others, isIncomplete } = await openOthers(operation);
    const controllers = listOtherDeclaredControllers(operation);
    const otherInputs = controllers.flatMap(({ fileInputs }) => fileInputs ?? []);
    // The marker of a controller shows its entries, unless it has yet to join.
    const owners = others.map(({ hostFacts }) => ownershipMarkerOf(hostFacts)?.owner);
    const hasUnseenJoiner = controllers.some(
        ({ owner, fileInputs }) => fileInputs === undefined && !owners.includes(owner),
    );
    // An unreachable controller must not keep its successor from dropping a manifest. A preview assumes the worst.
    const knowsAllEntries = scope.isJoin || !(isIncomplete || (hasUnseenJoiner && operation.isDryRun !== true));
    const request = { target, others, isIncomplete, otherInputs, knowsAllEntries, ...scope };
    const survey = await surveyStacks(operation, request, deadline);
    const refusal = survey && findRefusal(survey.stacks);
    if (refusal !== undefined) throw hostRefusal(operation, { stage: CHECK_STAGE, ...refusal });
    return survey;
}

/** Includes those that have yet to join. */
function listOtherDeclaredControllers({ inputs, cluster, clusterFacts, departures }: HostOperation): DeclaredNode[] {
    const declared = departures().declaredNodes;
    const isInCluster = createClusterFilter({
        cluster: clusterFacts,
        clusterId: cluster.helperControllerFacts.clusterId,
        controllers: inputs.cluster.controllers.map(({ host }) => host),
        declared,
    });
    return declared.filter((node) => node.kind === "controller" && node.owner !== inputs.owner && isInCluster(node));
}

function listChanges({ own, others, stacks }: Survey): [ManifestChange, ManifestChange[]] {
    const ownChange = {
        manifests: own,
        stacks: stacks.map(({ facts }) => facts.name),
        files: Object.fromEntries(stacks.flatMap(({ plan }) => Object.entries(plan.files))),
        declared: stacks.flatMap(({ facts }) => Object.keys(facts.declared)),
    };
    const otherChanges = others.map((manifests) => {
        const held = stacks.flatMap(({ facts, plan }) =>
            facts.others
                .filter(({ address }) => address === manifests.host.target.address)
                .map((copy) => ({ name: facts.name, files: planOtherCopy(facts, plan, copy) })),
        );
        const files = Object.fromEntries(held.flatMap((stack) => Object.entries(stack.files)));
        return { manifests, stacks: held.map(({ name }) => name), files };
    });
    return [ownChange, otherChanges];
}

/** Records the declared manifests as managed. A join's copies are recorded too, for the cleanup of a failed join. */
async function recordWrites(
    operation: HostOperation,
    change: ManifestChange,
    isJoin: boolean,
    deadline: Deadline,
): Promise<void> {
    const { directory } = change.manifests;
    const pathOf = (name: string): string => `${directory}/${name}`;
    const writes = listWrites(change);
    const mereCopies = checksumsOf(change.manifests, isMereCopy);
    const claimed = (change.declared ?? []).filter((name) => writes.includes(name) || name in mereCopies);
    const copies = isJoin ? writes.filter((name) => !claimed.includes(name)) : [];
    const paths = [...claimed, ...copies, ...(isJoin && writes.length > 0 ? [COPY_RECORD_NAME] : [])].map(pathOf);
    if (paths.length === 0) return;
    const parents = await operation.target.assets.statFiles([...new Set(paths.flatMap(parentDirectories))], deadline);
    const directories = parents.filter(({ kind }) => kind === "absent").map(({ path }) => path);
    // "0 0" stands in for the size and mtime, which are not known yet.
    const entries = Object.fromEntries(claimed.map((name) => [pathOf(name), `${change.files[name] ?? ""} 0 0`]));
    await recordManagedFiles(
        operation,
        { ...recordedFiles(operation), ...entries },
        { files: paths, directories },
        deadline,
    );
}
