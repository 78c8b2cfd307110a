/** Finds which objects a stack's files describe, and which of them exist. That takes a request for every kind. */
import type { KubeSystem } from "../../adapters/kube";
import {
    type Checksums,
    checksumsOf,
    copiesOf,
    except,
    type ObjectEvidence,
    type StackFacts,
} from "../../decide/manifests/stack-facts";
import { type ObjectId, type StackObject, stackOf } from "../../model/machine/manifest-files";
import type { ManifestContents } from "./manifest-contents";

/** `inputs` has the manifests in the `files` input of the target, and of the other controllers. */
export function createEvidenceReader(
    system: Pick<KubeSystem, "stackObjects" | "findObjects">,
    contents: ManifestContents,
    inputs: Readonly<Record<"here" | "elsewhere", readonly Checksums[]>>,
): (facts: StackFacts) => Promise<ObjectEvidence> {
    let labelled: readonly StackObject[] | undefined;
    return async (facts) => {
        labelled ??= await system.stackObjects();
        const live = labelled.filter(({ stack }) => stack === facts.name);
        const files = [facts.declared, ...copiesOf(facts).map((copy) => checksumsOf(copy))];
        const bySha256 = new Map<string, readonly ObjectId[] | undefined>();
        for (const sha256 of files.flatMap((checksums) => Object.values(checksums)))
            bySha256.set(sha256, await contents.objectsIn(sha256));
        const described = [...bySha256.values()].flatMap((objects) => objects ?? []);
        return {
            live,
            existing: await system.findObjects(except(described, live)),
            bySha256,
            declared: {
                here: await listObjects(contents, inputs.here),
                elsewhere: await listObjects(contents, inputs.elsewhere),
            },
            mentioned: await listMentioned(contents, [...inputs.here, ...inputs.elsewhere], facts.name, live),
        };
    };
}

async function listMentioned(
    contents: ManifestContents,
    inputs: readonly Checksums[],
    stack: string,
    live: readonly ObjectId[],
): Promise<ObjectId[]> {
    const unreadable: Buffer[] = [];
    for (const [name, sha256] of inputs.flatMap((checksums) => Object.entries(checksums)))
        if (stackOf(name) !== stack && (await contents.objectsIn(sha256)) === undefined)
            unreadable.push(await contents.read(sha256));
    return live.filter(({ name }) => unreadable.some((content) => content.includes(name)));
}

async function listObjects(contents: ManifestContents, inputs: readonly Checksums[]): Promise<ObjectId[]> {
    const objects: ObjectId[] = [];
    for (const sha256 of new Set(inputs.flatMap((checksums) => Object.values(checksums))))
        objects.push(...((await contents.objectsIn(sha256)) ?? []));
    return objects;
}
