/**
 * Applies the directories of the leader's `<dataDir>/manifests` as k0s does (docs/development/observed.md 15).
 * k0s waits for a second without changes. The simulation applies a stack before every host script too, so that it
 * sees each state in which a killed run could leave the directory.
 */
import { parseAllDocuments } from "yaml";
import { isOlder } from "../../../../provider/model/versions/k0s-version";
import type { FileSystem } from "../model/file-system";
import { apiVersionOf, type KubeObject, type Resource, RESOURCES } from "../model/store";
import type { SimWorld } from "../model/world";
import type { SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";
import { NODE_LEASES } from "./kubelet";
import { renewLease } from "./manifests";

export const STACK_LABEL = "k0s.k0sproject.io/stack";
const CHECKSUM = "k0s.k0sproject.io/stack-checksum";
const IGNORED_STACKS = ["api-config", "autopilot", "bootstraprbac", "etcd-member", "helm", "windows"];
const POLL_SECONDS = 4;

export class Stacks {
    /** The objects that k0s has deleted, as `<kind>/<name>`. */
    readonly pruned: string[] = [];
    private leader: ControllerDaemon | undefined;
    /** The content of each stack when the leader last applied it. */
    private applied = new Map<string, string>();

    /** Starts applying. A simulated cluster ignores its manifests by default. */
    constructor(private readonly world: SimWorld) {
        world.events.beforeScript = () => this.apply();
        this.poll();
    }

    private get cluster(): SimCluster | undefined {
        return this.world.clusters[0];
    }

    /** The live objects of a stack, as `<kind>/<name>`. */
    objectsOf(stack: string): string[] {
        return this.prunable(stack)
            .map(([, object]) => nameOf(object))
            .sort();
    }

    /** What each running controller would prune if it became the leader, as `<host>: <kind>/<name>`. */
    get endangered(): string[] {
        return [...(this.cluster?.daemons ?? [])].flatMap((daemon) =>
            [...stacksOf(daemon)].flatMap(([stack, texts]) =>
                this.unlisted(stack, parse(texts) ?? []).map(([, object]) => `${daemon.host.name}: ${nameOf(object)}`),
            ),
        );
    }

    private poll(): void {
        this.apply();
        this.world.clock.after(POLL_SECONDS, () => this.poll());
    }

    private apply(): void {
        const holder = this.cluster?.leader.holder;
        if (holder === undefined || this.cluster?.etcd.isAvailable !== true) return;
        renewLease(this.cluster.store, NODE_LEASES, "k0s-endpoint-reconciler", holder, 60);
        const stacks = stacksOf(holder);
        // A new leader knows only the directories that it has.
        const previous = holder === this.leader ? this.applied : new Map<string, string>();
        this.leader = holder;
        this.applied = new Map([...stacks].map(([stack, texts]) => [stack, texts.join("\n---\n")]));
        for (const stack of new Set([...previous.keys(), ...stacks.keys()]))
            if (previous.get(stack) !== this.applied.get(stack)) this.applyStack(stack, stacks.get(stack) ?? []);
    }

    /** A file that cannot be parsed or applied keeps the stack from being pruned. */
    private applyStack(stack: string, texts: readonly string[]): void {
        const objects = parse(texts);
        const store = this.cluster?.store;
        if (objects === undefined || store === undefined || this.leader === undefined) return;
        const restoresLabels = !isOlder(this.leader.config.version, "v1.37.0+k0s.0");
        for (const object of objects) {
            const resource = resourceOf(object);
            if (resource === undefined) return;
            const checksum = JSON.stringify(object);
            const { name, namespace, labels, annotations } = object.metadata;
            const metadata = {
                ...object.metadata,
                labels: { ...labels, [STACK_LABEL]: stack },
                annotations: { ...annotations, [CHECKSUM]: checksum },
            };
            const existing = store.get(resource, name, namespace);
            const isRelabelled = restoresLabels && existing?.metadata.labels?.[STACK_LABEL] !== stack;
            if (existing === undefined) store.create(resource, { ...object, metadata });
            else if (existing.metadata.annotations?.[CHECKSUM] !== checksum || isRelabelled)
                store.replace(resource, existing, { ...object, metadata });
        }
        for (const [resource, object] of this.unlisted(stack, objects)) {
            this.pruned.push(nameOf(object));
            store.delete(resource, object.metadata.name, object.metadata.namespace);
            if (resource !== RESOURCES.namespaces) continue;
            for (const inner of Object.values(RESOURCES).filter(({ namespaced }) => namespaced))
                for (const { metadata } of store.list(inner, object.metadata.name))
                    store.delete(inner, metadata.name, metadata.namespace);
        }
    }

    private unlisted(stack: string, objects: readonly KubeObject[]): [Resource, KubeObject][] {
        return this.prunable(stack).filter(
            ([{ namespaced }, live]) =>
                !objects.some(
                    (object) =>
                        nameOf(object) === nameOf(live) &&
                        (!namespaced || object.metadata.namespace === live.metadata.namespace),
                ),
        );
    }

    private prunable(stack: string): [Resource, KubeObject][] {
        const matches = ({ metadata }: KubeObject) =>
            metadata.labels?.[STACK_LABEL] === stack && (metadata.ownerReferences ?? []).length === 0;
        return Object.values(RESOURCES).flatMap((resource) =>
            (this.cluster?.store.list(resource, undefined, matches) ?? []).map((object): [Resource, KubeObject] => [
                resource,
                object,
            ]),
        );
    }
}

/** The text of the files that k0s applies, by stack. */
function stacksOf({ host: { files }, config }: ControllerDaemon): Map<string, string[]> {
    const root = `${config.dataDir}/manifests`;
    const stacks = files
        .list(root)
        .filter((name) => files.isDirectory(`${root}/${name}`) && !IGNORED_STACKS.includes(name));
    return new Map(stacks.map((stack) => [stack, textsIn(files, `${root}/${stack}`)]));
}

function textsIn(files: FileSystem, directory: string): string[] {
    return files
        .list(directory)
        .flatMap((name) => (name.endsWith(".yaml") ? (files.text(`${directory}/${name}`) ?? []) : []));
}

/** Like kubectl, k0s accepts a repeated key, and JSON objects that follow each other without `---`. */
function parse(texts: readonly string[]): KubeObject[] | undefined {
    const documents = texts
        .map((text) => (text.startsWith("{") ? text.replace(/^\{/gm, "---\n{") : text))
        .flatMap((text) => [...parseAllDocuments(text, { uniqueKeys: false })]);
    if (documents.some(({ errors }) => errors.length > 0)) return undefined;
    return documents.flatMap((document) => (document.toJS() as KubeObject | null) ?? []);
}

function resourceOf({ apiVersion, kind }: KubeObject): Resource | undefined {
    return Object.values(RESOURCES).find((resource) => resource.kind === kind && apiVersionOf(resource) === apiVersion);
}

function nameOf({ kind, metadata }: KubeObject): string {
    return `${kind}/${metadata.name}`;
}
