/** Gathers the facts about the controllers' stacks, and plans them for one controller, the "target". */
import { readFile } from "node:fs/promises";
import { parseManifestObjects } from "../../adapters/k0s/manifest-objects";
import type { Deadline } from "../../basics/deadline";
import { NODE_LEASE_NAMESPACE } from "../../cluster/heartbeats";
import {
    type Checksums,
    checksumsOf,
    type ObjectEvidence,
    planStack,
    type StackFacts,
    type StackPlan,
} from "../../decide/manifests/plan-stack";
import { LEADER_LEASE } from "../../decide/settings/cluster-checks";
import { haveCommonAddress } from "../../model/addresses";
import {
    INTERNAL_STACKS,
    isGeneratedByK0s,
    manifestsAmong,
    type ObjectId,
    type StackObject,
    stackOf,
} from "../../model/machine/manifest-files";
import { sha256OfInput } from "../files/managed-files";
import type { MemberHost, Operation } from "../operation";
import { currentMarker } from "../record-operation";
import {
    copyOf,
    type HostManifests,
    isAdministratorsManifest,
    listStackFiles,
    readManifest,
    readManifests,
} from "./read-manifests";
import { desiredSha256 } from "../../model/options/files";

export interface SurveyRequest {
    readonly target: MemberHost;
    readonly others: readonly MemberHost[];
    /** Another controller could not be read. */
    readonly isIncomplete: boolean;
    readonly isJoin: boolean;
    /** The target is erased before it joins, and hands its manifests over to another controller. */
    readonly isResetFirst?: boolean;
    /** Default: all stacks. */
    readonly stacks?: readonly string[] | undefined;
}

export interface Survey extends Pick<SurveyRequest, "isIncomplete"> {
    readonly own: HostManifests;
    readonly others: readonly HostManifests[];
    readonly stacks: readonly { readonly name: string; readonly facts: StackFacts; readonly plan: StackPlan }[];
    readonly contentOf: (sha256: string) => Promise<Buffer>;
}

/** Connects to the other controllers. */
export async function openOthers({
    clusterFacts,
    peers,
    peerAddress,
}: Operation): Promise<Pick<SurveyRequest, "others" | "isIncomplete">> {
    const members = clusterFacts.members.filter(({ peerHosts }) => !haveCommonAddress(peerHosts, [peerAddress]));
    const hosts = await Promise.all(members.map((member) => peers.openMember(member)));
    return { others: hosts.filter((host) => host !== undefined), isIncomplete: hosts.includes(undefined) };
}

/** The manifests that the host's `files` input has had, by name. */
export function listPreviouslyDeclared(host: MemberHost): string[] {
    return Object.keys(manifestsAmong({ ...host.previousFiles, ...currentMarker(host).files }, host.inputs.dataDir));
}

export async function surveyStacks(
    { cluster: { kube } }: Operation,
    request: SurveyRequest,
    deadline: Deadline,
): Promise<Survey | undefined> {
    const { target, isJoin, isIncomplete } = request;
    const inputFiles = manifestsAmong(target.inputs.files, target.inputs.dataDir);
    const previousNames = listPreviouslyDeclared(target);
    const listed = (
        await Promise.all([target, ...request.others].map((host) => listStackFiles(host, deadline)))
    ).flat();
    const names = [...listed.filter(isAdministratorsManifest), ...Object.keys(inputFiles), ...previousNames].filter(
        (name) => request.stacks?.includes(stackOf(name)) !== false,
    );
    if (names.length === 0) return undefined;
    const [found, foundOnOthers, lease] = await Promise.all([
        readManifests(target, names, deadline),
        Promise.all(request.others.map((host) => readManifests(host, names, deadline))),
        kube.lease(NODE_LEASE_NAMESPACE, LEADER_LEASE),
    ]);
    const own = request.isResetFirst === true ? { ...found, files: {}, stacks: [] } : found;
    const others = own === found ? foundOnOthers : [...foundOnOthers, found];
    const declared: Record<string, string> = {};
    const readers = new Map<string, () => Promise<Buffer>>();
    for (const manifests of [...others, own])
        for (const [name, { sha256 }] of Object.entries(manifests.files))
            readers.set(sha256, () => readManifest(manifests, name, deadline));
    for (const [name, file] of Object.entries(inputFiles)) {
        const sha256 = (declared[name] = await sha256OfInput(`${own.directory}/${name}`, file));
        const { source, content = "" } = file;
        if (!readers.has(sha256))
            readers.set(sha256, async () => (source === undefined ? Buffer.from(content) : readFile(source)));
    }
    const contentOf = cacheContents(readers);
    const isDeclaredElsewhere = (name: string): boolean =>
        // An unreachable controller must not keep its successor from dropping a manifest.
        (isIncomplete && !isJoin) ||
        others.some(({ host, directory }) => host.programFiles?.[`${directory}/${name}`] !== undefined);
    let live: readonly StackObject[] | undefined;
    const stacks: Survey["stacks"][number][] = [];
    for (const stack of new Set(names.map(stackOf))) {
        const isInStack = (name: string): boolean => stackOf(name) === stack;
        const facts: StackFacts = {
            own: copyOf(own, stack, lease?.holder),
            others: others.flatMap((manifests) => copyOf(manifests, stack, lease?.holder) ?? []),
            isJoin,
            isSharedWithK0s:
                INTERNAL_STACKS.includes(stack) ||
                listed.some((name) => isInStack(name) && isGeneratedByK0s(name) && !names.includes(name)),
            declared: Object.fromEntries(Object.entries(declared).filter(([name]) => isInStack(name))),
            previouslyDeclared: Object.fromEntries(
                previousNames
                    .filter(isInStack)
                    .map((name) => [name, desiredSha256(target.previousFiles?.[`${own.directory}/${name}`]) ?? ""]),
            ),
            isDeclaredElsewhere,
        };
        let plan = planStack(facts);
        if (plan === undefined) {
            live ??= await kube.system.stackObjects();
            const bySha256 = await parseFiles(facts, contentOf);
            plan = planStack(facts, { live: live.filter((object) => object.stack === stack), bySha256 });
        }
        if (plan !== undefined) stacks.push({ name: stack, facts, plan });
    }
    return { own, others, stacks, contentOf, isIncomplete };
}

/** Throws for an unknown checksum: k0s would take empty content as the order to delete the manifest's objects. */
export function cacheContents(readers: ReadonlyMap<string, () => Promise<Buffer>>): Survey["contentOf"] {
    const contents = new Map<string, Buffer>();
    return async (sha256) => {
        const read = readers.get(sha256);
        if (read === undefined)
            throw new Error(`no controller and no input has a manifest with the checksum "${sha256}"`);
        const content = contents.get(sha256) ?? (await read());
        contents.set(sha256, content);
        return content;
    };
}

async function parseFiles(
    { own, others, declared }: StackFacts,
    contentOf: Survey["contentOf"],
): Promise<ObjectEvidence["bySha256"]> {
    const lists: Checksums[] = [declared, ...[own, ...others].map((copy) => checksumsOf(copy))];
    const bySha256 = new Map<string, ObjectId[] | undefined>();
    for (const sha256 of new Set(lists.flatMap((list) => Object.values(list))))
        bySha256.set(sha256, parseManifestObjects(await contentOf(sha256)));
    return bySha256;
}
