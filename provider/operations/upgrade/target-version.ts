/** Gathers what model/versions/target-version.ts needs, and adds its decision to a node's inputs. */
import { bestEffort } from "../../basics/best-effort";
import { omitUndefined } from "../../basics/omit-undefined";
import {
    decideJoinVersion,
    decideTargetVersion,
    declaredVersion,
    hasFollowed,
    type VersionRequest,
} from "../../model/versions/target-version";
import type { ClusterFacts } from "../../model/cluster";
import { DATA_DIR } from "../../model/machine/flags";
import { findNodeByName } from "../../model/membership/node-lookup";
import { type NodeInputs, nodeKindOf } from "../../model/inputs";
import { parseLifecycle } from "../../model/program/intent";
import { previewsLive } from "../../model/program/preview-mode";
import { asKnownString, asString, type RawObject, stringify } from "../../model/raw-object";
import { isFollower, ROLLOUT_ANNOTATION } from "../../model/versions/upgrade";
import { parseResourceId } from "../../run/program";
import type { Run } from "../../run/run";
import { type NodeOutputs, readNodeOutputs } from "../../state/outputs";
import { versionInputsOf } from "../../state/pending-upgrade";
import { readStoredNodes } from "../inventory/lists";

/** The inputs of a stored node, or of its replacement. */
export async function withTargetVersion(
    run: Run,
    olds: NodeOutputs,
    news: RawObject,
    isReplaced = false,
): Promise<RawObject> {
    if (news["role"] === "worker" || isReplaced) await readRecords(run, olds.owner);
    // `up` must decide from no more than its preview has read.
    const isLive = previewsLive(news);
    const catchesUp = declaredVersion(news) === olds.k0sVersion && olds.k0s.version !== olds.k0sVersion;
    const view = isLive && catchesUp && olds.role !== "worker" ? await readClusterOnce(run, olds, news) : undefined;
    const request = { ...requestOf(run, olds.clusterId, news), recordedRollout: view?.rollout };
    const decision = isReplaced ? decideJoinVersion([olds], request) : decideTargetVersion(olds, request);
    const decided = { ...news, ...omitUndefined(decision) };
    const target = asKnownString(decision.targetVersion);
    const follows = isFollower(versionInputsOf(decided));
    // With the option, the plan refuses to upgrade MKE.
    if (target === undefined || news["upgrade"] === "in-place" || (target === olds.targetVersion && !follows))
        return decided;
    const cluster = await readClusterOnce(run, olds, news);
    const node = follows && isLive ? findNodeByName(cluster?.nodes ?? [], olds.nodeName) : undefined;
    return cluster?.mke === true || hasFollowed(olds, node, target) ? news : decided;
}

/** The inputs of a resource for which Pulumi passes no state: a new one, or one that a controller prepares in advance. */
export async function withVersionFromState(run: Run, news: RawObject, controller?: NodeInputs): Promise<RawObject> {
    const isNew = controller === undefined;
    if (isNew && declaredVersion(news) === undefined) return news;
    const stored = await readRecords(run, stringify(news["owner"]));
    const own = stored.find(({ owner }) => owner === news["owner"]);
    const clusterId = own?.clusterId ?? run.clusterIdOf(news);
    const request = isNew
        ? requestOf(run, clusterId, news)
        : { ...requestOf(run, clusterId, { ...controller }), news, rollout: controller.targetVersion };
    if (own !== undefined && !isNew) return { ...news, ...omitUndefined(decideTargetVersion(own, request)) };
    const { component } = parseLifecycle(news["lifecycle"]);
    const isPredecessor = (node: NodeOutputs): boolean => {
        if (nodeKindOf(node.role) !== nodeKindOf(news["role"])) return false;
        if (run.program.resourceOf(node) === undefined) return node.clusterId === (clusterId ?? node.clusterId);
        // The nodes of a component share their inputs, unless a host overrides them.
        const { inputs = news } = run.program.declarationOf(node) ?? {};
        const isSibling = component !== undefined && node.lifecycle?.component === component;
        return isSibling && declaredVersion(inputs) === declaredVersion(news);
    };
    return { ...news, ...omitUndefined(decideJoinVersion(own ? [own] : stored.filter(isPredecessor), request)) };
}

/** An adoption starts no upgrade, and joins none. */
export async function withoutRollout(run: Run, { targetVersion: _, ...outs }: NodeOutputs): Promise<NodeOutputs> {
    if (outs.role !== "worker") return outs;
    await readRecords(run, outs.owner);
    return { ...outs, ...omitUndefined({ skippedVersion: run.versions.rolloutOf(outs.clusterId) }) };
}

function requestOf(run: Run, clusterId: string | undefined, news: RawObject): VersionRequest {
    const { foreignVersions = [] } = run.program.intentOf(parseResourceId(news)) ?? {};
    return { news, foreignVersions, rollout: run.versions.rolloutOf(clusterId) };
}

const outputsByState = new WeakMap<object, NodeOutputs[]>();

/** The stored nodes. The controllers among them have the record of an earlier run's rollout. */
async function readRecords(run: Run, owner: string): Promise<NodeOutputs[]> {
    const stored = await readStoredNodes(run, owner);
    if ("unreadable" in stored) return [];
    return outputsByState.getOrInsertComputed(stored, () => {
        const nodes = stored.nodes.flatMap(({ resource }) =>
            resource === undefined || resource.isPendingDelete ? [] : withoutSecrets(resource.outputs),
        );
        for (const outs of nodes) {
            const isSeen = run.versions.list("controller").some((entry) => entry.outs.owner === outs.owner);
            if (outs.role !== "worker" && !isSeen)
                run.versions.record({ kind: "controller", id: "", outs, inputs: { ...outs }, step: "stored" });
        }
        return nodes;
    });
}

/** A secret is not readable in the exported state. */
function withoutSecrets(outputs: RawObject): NodeOutputs {
    const dataDir = asString(outputs["dataDir"]) ?? DATA_DIR;
    return readNodeOutputs({ ...outputs, dataDir, k0s: { version: declaredVersion(outputs) } });
}

type ClusterView = Pick<ClusterFacts, "mke" | "nodes"> & { readonly rollout: string | undefined };

const viewsByCluster = (): Map<string | undefined, Promise<ClusterView | undefined>> => new Map();

/** Undefined if the cluster cannot be read. The plan of an upgrade then still refuses MKE. */
async function readClusterOnce(run: Run, olds: NodeOutputs, news: RawObject): Promise<ClusterView | undefined> {
    if (run.program.intentOf(parseResourceId(news))?.phase !== "update" && !previewsLive(news)) return undefined;
    return run.memoryOf(viewsByCluster).getOrInsertComputed(olds.clusterId, () => {
        // An offline preview must not load the clients.
        const { readOwnCluster } = require("./read-cluster") as typeof import("./read-cluster");
        return bestEffort(
            readOwnCluster(run, olds, async (kube) => ({
                mke: await kube.hasMke(),
                nodes: await kube.nodes(),
                rollout: (await kube.clusterAnnotations())[ROLLOUT_ANNOTATION],
            })),
        );
    });
}
