/** Keeps every controller's copy of a stack complete while controllers join, leave and change their `files` (safety.md 17). */
import { machineIdentityOf } from "../../adapters/host/machine-guard";
import { checkOrWarn } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { formatCount, shortList } from "../../basics/text";
import {
    isReplicated,
    listDifferences,
    mustRefuse,
    planInheritance,
    planOtherCopy,
} from "../../decide/manifests/plan-stack";
import {
    COPY_RECORD_NAME,
    manifestNameOf,
    manifestsAmong,
    type ObjectId,
    stackOf,
} from "../../model/machine/manifest-files";
import { parentDirectories } from "../files/copy-files";
import { checkFiles } from "../files/managed-files";
import type { HostOperation, MemberHost } from "../operation";
import { recordedFiles, recordManagedFiles } from "../record-operation";
import { hostRefusal } from "../refusal";
import { loggedStage, nothingToDo, onlyIf, stage } from "../stage";
import { installManifests, listWrites, type ManifestChange } from "./install-manifests";
import { isAdministratorsManifest, listStackFiles } from "./read-manifests";
import { listPreviouslyDeclared, openOthers, type Survey, type SurveyRequest, surveyStacks } from "./survey-stacks";
import { differenceWarning } from "./stack-warnings";

const CHECK_STAGE = "checking manifests";
const UNREACHABLE_WARNING =
    "another controller is unreachable, so its manifests are not updated, and a manifest that `files` has dropped stays in effect. " +
    "Once it is reachable, run `pulumi refresh` to compare the controllers, and declare and drop such a manifest again";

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
            await planOrRefuse(
                { ...operation, target },
                { ...occasion, isResetFirst, stacks: listOwnStacks(operation) },
                deadline,
            );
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
            listWarnings(survey).forEach((warning) => log.warn(warning));
            if (survey.isIncomplete && !isJoin) log.warn(UNREACHABLE_WARNING);
            const [own, others] = listChanges(survey);
            // Read first, because one controller's change may delete the file that another one needs.
            for (const change of [own, ...others])
                for (const name of listWrites(change)) await survey.contentOf(change.files[name] ?? "");
            await operation.heldLock.assertHeld();
            await recordWrites(operation, own, isJoin, deadline);
            // The leader creates an object as soon as it has the file, so it comes last.
            const leader = survey.stacks.flatMap(({ facts }) => facts.others).find(({ isLeader }) => isLeader)?.address;
            const rankOf = (change: ManifestChange): number => Number(change.manifests.host.target.address === leader);
            const summaries: string[] = [];
            for (const change of [...others, own].sort((a, b) => rankOf(a) - rankOf(b))) {
                const count = await installManifests(change, survey, deadline);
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
            return summaries.length === 0 ? nothingToDo("up to date") : summaries.join(", ");
        },
    ),
);

/**
 * Completes the other controllers' copies of a departing controller's stacks, and copies a stack that only it has. An
 * administrator may have edited it after its successor joined. A failure does not stop the removal.
 */
export const handOverManifests = stage(
    "handing over manifests",
    ({ timeouts }) => timeouts.files,
    async (operation: HostOperation, deadline: Deadline) => {
        await checkOrWarn(
            operation.log,
            "that the other controllers have its manifests",
            handOver(operation, deadline),
        );
    },
);

async function handOver(operation: HostOperation, deadline: Deadline): Promise<void> {
    const stacks = (await listStackFiles(operation, deadline)).filter(isAdministratorsManifest).map(stackOf);
    const heirs = stacks.length === 0 ? [] : (await openOthers(operation)).others;
    for (const heir of heirs) {
        // The heir is planned as a joining controller without `files`, which replaces its outdated copies.
        const target: MemberHost = { ...heir, inputs: { ...heir.inputs, files: {} } };
        const others = [operation, ...heirs.filter((other) => other !== heir)];
        const survey = await surveyStacks(
            operation,
            { target, others, isIncomplete: false, isJoin: true, stacks },
            deadline,
        );
        if (survey === undefined || survey.stacks.every(({ facts }) => isReplicated(facts))) return;
        const inherited = survey.stacks.flatMap(({ name, facts, plan }) => {
            const files = planInheritance(facts, plan);
            return files === undefined ? [] : { name, files };
        });
        const change = {
            manifests: survey.own,
            stacks: inherited.map(({ name }) => name),
            files: Object.fromEntries(inherited.flatMap(({ files }) => Object.entries(files))),
        };
        if ((await installManifests(change, survey, deadline)) > 0)
            operation.log.line(`copied the manifests in ${change.stacks.join(", ")} to ${heir.target.address}`);
    }
}

async function planOrRefuse(
    operation: HostOperation,
    scope: Occasion & Pick<SurveyRequest, "stacks" | "isResetFirst">,
    deadline: Deadline,
): Promise<Survey | undefined> {
    const target = { ...operation, programFiles: operation.inputs.files };
    const request = { target, ...scope, ...(await openOthers(operation)) };
    const survey = await surveyStacks(operation, request, deadline);
    const refused = survey?.stacks.find(({ facts, plan }) => mustRefuse(facts, plan));
    if (refused === undefined) return survey;
    throw hostRefusal(operation, {
        stage: CHECK_STAGE,
        what: `k0s would delete ${describeObjects(refused.plan.lacking)}, which this controller's manifests in the stack ${refused.name} would lack`,
        advice:
            "Add those objects to a manifest of that stack in `files`. To keep an object without a manifest, " +
            "run `kubectl label <kind> <name> k0s.k0sproject.io/stack-`.",
        topic: "configuration-files",
    });
}

function describeObjects(objects: readonly ObjectId[]): string {
    return shortList(objects.map(({ kind, namespace, name }) => `${kind} ${namespace}${namespace && "/"}${name}`));
}

function listWarnings({ stacks }: Survey): string[] {
    return stacks.flatMap(({ name, facts: { own, others, isJoin, declared }, plan: { lacking, deleted } }) => {
        const outcome = own === undefined ? "so it is not copied" : "which k0s may delete";
        if (lacking.length > 0)
            return `no controller's copy of the stack ${name} has ${describeObjects(lacking)}, ${outcome}`;
        // The program's own edits reach the controllers one by one.
        const differences = listDifferences(others).filter((file) => !(file in declared) && !deleted.includes(file));
        return isJoin ? differenceWarning(others, differences) : [];
    });
}

function listChanges({ own, others, stacks }: Survey): [ManifestChange, ManifestChange[]] {
    const ownChange = {
        manifests: own,
        stacks: stacks.map(({ name }) => name),
        files: Object.fromEntries(stacks.flatMap(({ plan }) => Object.entries(plan.files))),
        declared: stacks.flatMap(({ facts }) => Object.keys(facts.declared)),
    };
    const otherChanges = others.map((manifests) => {
        const held = stacks.flatMap(({ name, facts, plan }) =>
            facts.others
                .filter(({ address }) => address === manifests.host.target.address)
                .map((copy) => ({ name, files: planOtherCopy(facts, plan, copy) })),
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
    const { directory, files } = change.manifests;
    const pathOf = (name: string): string => `${directory}/${name}`;
    const writes = listWrites(change);
    const claimed = (change.declared ?? []).filter((name) => writes.includes(name) || files[name]?.origin === "copy");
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
