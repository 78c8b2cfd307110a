/** Collects the nodes that a program declares; see `provider/model/manifest.ts`. */
import type { NodeKind } from "../provider/model/inputs";
import type { DeclaredGroup } from "../provider/model/manifest";

/** Every copy is stored in the state, so besides the controllers only this many workers carry one. */
const WORKER_CARRIERS = 8;

/** What the program declares without awaiting anything. A longer wait would make the content depend on timing. */
interface Batch {
    readonly groups: DeclaredGroup[];
    readonly manifest: Promise<string | undefined>;
    readonly carriers: Record<NodeKind, number>;
    isIncomplete?: true;
}

let open: Batch | undefined;

function batch(): Batch {
    const groups: DeclaredGroup[] = [];
    return (open ??= {
        groups,
        carriers: { controller: 0, worker: 0 },
        manifest: Promise.resolve().then(() => {
            const isIncomplete = open?.isIncomplete === true;
            open = undefined;
            return isIncomplete ? undefined : JSON.stringify(groups);
        }),
    });
}

export function declareGroup(group: DeclaredGroup): void {
    batch().groups.push(group);
}

/** Call when a declaration fails. The nodes before it still reach the engine, and must not report the rest as removed. */
export function discardManifest(): void {
    batch().isIncomplete = true;
}

/** The manifest for the node that is being declared; undefined if enough others carry it. */
export function manifestFor(kind: NodeKind): Batch["manifest"] | undefined {
    const { carriers, manifest } = batch();
    carriers[kind] += 1;
    return kind === "controller" || carriers.worker <= WORKER_CARRIERS ? manifest : undefined;
}

/** Resolves to true if the program has declared no node together with the current declaration. */
export async function isDeclaredAlone(): Promise<boolean> {
    const { carriers, manifest } = batch();
    await manifest;
    return carriers.controller + carriers.worker === 0;
}
