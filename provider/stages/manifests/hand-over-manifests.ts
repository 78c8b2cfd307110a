/** Keeps the election that follows a controller's removal or restart from deleting or creating objects (safety.md 17). */
import { checkOrWarn } from "../../basics/best-effort";
import type { Deadline } from "../../basics/deadline";
import { formatList } from "../../basics/text";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { isK0sLeader } from "../../decide/dead-nodes/controller-lease";
import { describeElectionRisks, describeRelease, describeRetired } from "../../decide/manifests/messages";
import { isReplicated, listInheritedEdits, planInheritance } from "../../decide/manifests/plan-handover";
import { LEADER_LEASE } from "../../decide/settings/cluster-checks";
import { manifestsAmong, stackOf } from "../../model/machine/manifest-files";
import type { HostOperation, MemberHost } from "../operation";
import { onlyIf, stage } from "../stage";
import { recordAsAdopted } from "./entry-origins";
import { installManifests } from "./install-manifests";
import { listPreviouslyDeclared, listProbedManifests } from "./read-manifests";
import { openOthers, type Survey, surveyStacks } from "./survey-stacks";

const UNREACHABLE_WARNING =
    "another controller is unreachable, so its manifests were not compared with those of this one, which is k0s's leader";

/**
 * Completes the other controllers' copies of a departing controller's stacks, and copies a stack that only it has. An
 * administrator may have edited it after its successor joined. A failure stops only the removal of a healthy leader.
 */
export const handOverManifests = stage(
    "handing over manifests",
    ({ timeouts }) => timeouts.files,
    async (operation: HostOperation, { isHealthy }: { readonly isHealthy: boolean }, deadline: Deadline) => {
        const subject = "that the other controllers have its manifests";
        const isLeader = await (isHealthy ? leads(operation) : checkOrWarn(operation.log, subject, leads(operation)));
        const handover = handOver(operation, isLeader === true, deadline);
        await (isHealthy && isLeader === true ? handover : checkOrWarn(operation.log, subject, handover));
    },
);

/** A restart changes no other controller, because a rollback must not depend on them. */
export const warnOfElection = onlyIf(
    ({ hostFacts, cluster }: HostOperation) => listProbedManifests(hostFacts, cluster.config).length > 0,
    stage(
        "comparing manifests",
        ({ timeouts }) => timeouts.files,
        async (operation: HostOperation, deadline: Deadline) => {
            const compare = async (): Promise<Survey | undefined> => {
                if (!(await leads(operation))) return undefined;
                const target = { ...operation, programFiles: operation.inputs.files };
                return surveyStacks(operation, { target, ...(await openOthers(operation)), isJoin: false }, deadline);
            };
            const survey = await checkOrWarn(operation.log, "the other controllers' manifests", compare());
            survey?.stacks.flatMap(describeElectionRisks).forEach((warning) => operation.log.warn(warning));
        },
    ),
);

async function leads({ cluster, hostFacts }: HostOperation): Promise<boolean> {
    return isK0sLeader(hostFacts, (await cluster.kube.lease(NODE_LEASE_NAMESPACE, LEADER_LEASE))?.holder);
}

async function handOver(operation: HostOperation, isLeader: boolean, deadline: Deadline): Promise<void> {
    const { hostFacts, cluster, log } = operation;
    const ownStacks = listProbedManifests(hostFacts, cluster.config).map(stackOf);
    if (ownStacks.length === 0 && !isLeader) return;
    // A controller that misses the leader's manifests would delete their objects once it leads.
    const { others: heirs, isIncomplete } = await openOthers(operation, { waits: isLeader && ownStacks.length > 0 });
    if (isIncomplete && isLeader && ownStacks.length > 0) log.warn(UNREACHABLE_WARNING);
    if (!isIncomplete)
        for (const name of listLastEntries(operation, heirs))
            log.warn(describeRelease(name, "its last entry leaves with this controller"));
    // The next leader also applies the stacks that this one lacks.
    const otherStacks = heirs.flatMap((heir) => listProbedManifests(heir.hostFacts, cluster.config).map(stackOf));
    const stacks = isLeader ? [...ownStacks, ...otherStacks] : ownStacks;
    const warnings = new Set<string>();
    for (const heir of stacks.length === 0 ? [] : heirs) {
        // The heir is planned as a joining controller, which replaces its outdated copies.
        const others = [operation, ...heirs.filter((other) => other !== heir)];
        const request = { target: heir, others, isIncomplete, isJoin: true, isHeir: true, stacks };
        const survey = await surveyStacks(operation, request, deadline);
        if (survey === undefined || survey.stacks.every(isReplicated)) break;
        for (const warning of survey.stacks.flatMap((stack) => describeRetired(stack, "so it is only preserved")))
            warnings.add(warning);
        await bequeath(operation, survey, isLeader, deadline);
    }
    warnings.forEach((warning) => log.warn(warning));
}

/** The manifests that only the departing controller declares. In a replacement, the successor's join decides on them. */
function listLastEntries(operation: HostOperation, heirs: readonly MemberHost[]): string[] {
    const { hostFacts, cluster, inputs, handover, departures } = operation;
    const isReplaced = departures().declaredNodes.some(({ owner }) => owner === inputs.owner);
    if (isReplaced || handover?.kind === "destroy") return [];
    const remaining = heirs.flatMap((heir) =>
        heir.programFiles === undefined
            ? listPreviouslyDeclared(heir)
            : Object.keys(manifestsAmong(heir.programFiles, heir.inputs.dataDir)),
    );
    const present = listProbedManifests(hostFacts, cluster.config);
    return listPreviouslyDeclared(operation).filter((name) => present.includes(name) && !remaining.includes(name));
}

async function bequeath(
    operation: HostOperation,
    { own: manifests, stacks, contents }: Survey,
    isLeader: boolean,
    deadline: Deadline,
): Promise<void> {
    const inherited = stacks.flatMap((stack) => {
        const files = planInheritance(stack, isLeader);
        return files === undefined ? [] : { name: stack.facts.name, files, edits: listInheritedEdits(stack, files) };
    });
    const change = {
        manifests,
        stacks: inherited.map(({ name }) => name),
        files: Object.fromEntries(inherited.flatMap(({ files }) => Object.entries(files))),
        preservesAll: true,
    };
    const edits = inherited.flatMap((stack) => stack.edits);
    await operation.heldLock.assertHeld();
    await recordAsAdopted(operation, edits);
    if ((await installManifests(change, contents, deadline)) > 0)
        operation.log.line(`updated the manifests in ${formatList(change.stacks)} on ${manifests.host.target.address}`);
}
