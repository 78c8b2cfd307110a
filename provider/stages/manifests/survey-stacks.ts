/** Gathers the facts about the controllers' stacks, and plans them for one controller, the "target". */
import type { Deadline } from "../../basics/deadline";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import { inheritedSharedFlags } from "../../decide/host/shared-flags";
import type { PlannedStack } from "../../decide/manifests/plan-handover";
import { isSettled, NO_EVIDENCE, planStack } from "../../decide/manifests/plan-stack";
import { type Checksums, checksumsOf, type StackFacts } from "../../decide/manifests/stack-facts";
import { LEADER_LEASE } from "../../decide/settings/cluster-checks";
import { haveCommonAddress } from "../../model/addresses";
import type { FileInputs } from "../../model/program/manifest";
import {
    type ComponentSettings,
    INTERNAL_STACKS,
    isAdministratorsManifest,
    isGeneratedByK0s,
    manifestsAmong,
    stackOf,
} from "../../model/machine/manifest-files";
import { desiredSha256 } from "../../model/options/files";
import type { MemberHost, OpenOptions, Operation } from "../operation";
import { readOrigins } from "./entry-origins";
import { ManifestContents } from "./manifest-contents";
import { createEvidenceReader } from "./object-evidence";
import {
    componentSettingsOf,
    copyOf,
    type HostManifests,
    listPreviouslyDeclared,
    listStackFiles,
    readManifests,
} from "./read-manifests";

export interface SurveyRequest {
    readonly target: MemberHost;
    readonly others: readonly MemberHost[];
    /** Another controller could not be read. */
    readonly isIncomplete: boolean;
    readonly isJoin: boolean;
    /** The target is erased before it joins, and hands its manifests over to another controller. */
    readonly isResetFirst?: boolean;
    /** The target is no part of the operation, and keeps those of its files that the program declares. */
    readonly isHeir?: boolean;
    /** The `files` input of the program's other controllers. Default: none. */
    readonly otherInputs?: readonly FileInputs[];
    /** See `StackFacts`. Default: true. */
    readonly knowsAllEntries?: boolean;
    /** Default: all stacks. */
    readonly stacks?: readonly string[] | undefined;
}

export interface Survey extends Pick<SurveyRequest, "isIncomplete"> {
    readonly own: HostManifests;
    readonly others: readonly HostManifests[];
    readonly stacks: readonly PlannedStack[];
    readonly contents: ManifestContents;
}

/** Connects to the other controllers. */
export async function openOthers(
    { clusterFacts, peers, peerAddress }: Operation,
    options?: OpenOptions,
): Promise<Pick<SurveyRequest, "others" | "isIncomplete">> {
    const members = clusterFacts.members.filter(({ peerHosts }) => !haveCommonAddress(peerHosts, [peerAddress]));
    const hosts = await Promise.all(members.map((member) => peers.openMember(member, options)));
    return { others: hosts.filter((host) => host !== undefined), isIncomplete: hosts.includes(undefined) };
}

/** Undefined if no controller has or declares a manifest in the requested stacks. */
export async function surveyStacks(
    operation: Operation,
    request: SurveyRequest,
    deadline: Deadline,
): Promise<Survey | undefined> {
    const { kube } = operation.cluster;
    const { target, isJoin, isIncomplete, otherInputs = [], knowsAllEntries = true } = request;
    const { names, sharedStacks } = await listManifests(operation, request, deadline);
    if (names.length === 0) return undefined;
    const [found, foundOnOthers, lease, origins] = await Promise.all([
        readManifests(target, names, deadline),
        Promise.all(request.others.map((host) => readManifests(host, names, deadline))),
        kube.lease(NODE_LEASE_NAMESPACE, LEADER_LEASE),
        readOrigins(operation, [target, ...request.others]),
    ]);
    const own = request.isResetFirst === true ? { ...found, files: {}, stacks: [] } : found;
    const others = own === found ? foundOnOthers : [...foundOnOthers, found];
    const contents = new ManifestContents([...others, own], deadline);
    const declared =
        request.isHeir === true
            ? checksumsOf(own, ({ isCurrent }) => isCurrent === true)
            : await contents.addInput(target.inputs);
    const elsewhere = await Promise.all(otherInputs.map((inputs) => contents.addInput(inputs)));
    const previouslyDeclared = Object.fromEntries(
        listPreviouslyDeclared(target).map((name) => [
            name,
            desiredSha256(target.previousFiles?.[`${own.directory}/${name}`]) ?? "",
        ]),
    );
    const readEvidence = createEvidenceReader(kube.system, contents, { here: [declared], elsewhere });
    const stacks: PlannedStack[] = [];
    for (const stack of new Set(names.map(stackOf))) {
        const inStack = (files: Checksums): Checksums =>
            Object.fromEntries(Object.entries(files).filter(([name]) => stackOf(name) === stack));
        const facts: StackFacts = {
            name: stack,
            own: copyOf(own, stack, lease?.holder),
            others: others.flatMap((manifests) => copyOf(manifests, stack, lease?.holder) ?? []),
            isJoin,
            isSharedWithK0s: sharedStacks.includes(stack),
            declared: inStack(declared),
            previouslyDeclared: inStack(previouslyDeclared),
            declaredElsewhere: elsewhere.flatMap((files) => Object.keys(files)),
            knowsAllEntries,
            origins,
        };
        const evidence = isSettled(facts) ? NO_EVIDENCE : await readEvidence(facts);
        stacks.push({ facts, evidence, plan: planStack(facts, evidence) });
    }
    return { own, others, stacks, contents, isIncomplete };
}

/** The manifests to survey, and the stacks to which k0s adds files or objects of its own on the target. */
async function listManifests(
    operation: Operation,
    { target, others, stacks, isHeir }: SurveyRequest,
    deadline: Deadline,
): Promise<Record<"names" | "sharedStacks", string[]>> {
    const listings = await Promise.all(
        [target, ...others].map(async (host) => ({
            settings: settingsOf(operation, host),
            files: await listStackFiles(host, deadline),
        })),
    );
    const names = [
        ...listings.flatMap(({ files, settings }) => files.filter((name) => isAdministratorsManifest(name, settings))),
        ...(isHeir === true ? [] : Object.keys(manifestsAmong(target.inputs.files, target.inputs.dataDir))),
        ...listPreviouslyDeclared(target),
    ].filter((name) => stacks?.includes(stackOf(name)) !== false);
    const generated = listings
        .flatMap(({ files }) => files)
        .filter((name) => isGeneratedByK0s(name, settingsOf(operation, target)) && !names.includes(name));
    return { names, sharedStacks: [...INTERNAL_STACKS, ...generated.map(stackOf)] };
}

function settingsOf({ cluster }: Operation, { hostFacts, inputs }: MemberHost): ComponentSettings {
    const inherited = inheritedSharedFlags({ ...inputs, helperArgs: cluster.helperControllerFacts.args ?? [] });
    return componentSettingsOf(hostFacts, cluster.config, [...inherited, ...inputs.installFlags]);
}
