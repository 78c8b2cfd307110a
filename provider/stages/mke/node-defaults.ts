import { formatMessage } from "../../basics/message";
import type { Kube } from "../../adapters/kube";
import { reasonOf, recover } from "../../basics/errors";
import { formatList } from "../../basics/text";
import {
    defaultProfile,
    type MkeDefaults,
    mkeDefaults,
    type MkeFacts,
    missingDefaults,
    usesMkeProfile,
} from "../../decide/mke/node-defaults";
import type { Role } from "../../model/inputs";
import { findNodeByName } from "../../model/membership/node-lookup";
import { FIRST_TRIGGERS_ADVICE } from "../../model/refusals";
import { hasMke, type HostOperation, type Operation, runsWorkloads } from "../operation";

type Context = Pick<Operation, "inputs" | "cluster" | "clusterFacts">;

/**
 * Reads the default settings that MKE gives a node. Returns undefined if there is no MkeConfig, or if the node has no
 * kubelet.
 */
export async function readMkeDefaults(context: Context, loadFacts = readMkeFacts): Promise<MkeDefaults | undefined> {
    const facts = hasMke(context) && runsWorkloads(context) ? await loadFacts(context) : undefined;
    return facts && mkeDefaults(context.inputs, facts);
}

async function readMkeFacts({
    inputs,
    cluster: { kube, helperControllerFacts },
}: Context): Promise<MkeFacts | undefined> {
    const config = await kube.mke.config();
    if (config === undefined) return undefined;
    const { args: helperArgs = [], k0sVersion, dataDir: helperDataDir } = helperControllerFacts;
    const hasProfile =
        usesMkeProfile(helperArgs) ||
        (await kube.mke.workerConfig(defaultProfile(inputs.role), k0sVersion)) !== undefined;
    return { config, helperArgs, helperDataDir, hasProfile };
}

/** MkeConfig lists every host, so reading it for each node would make a refresh quadratic. */
const mkeFactsCache = new WeakMap<Kube, Map<Role, Promise<MkeFacts | undefined>>>();

function readMkeFactsCached(context: Context): Promise<MkeFacts | undefined> {
    const { cluster, inputs } = context;
    const byRole = mkeFactsCache.getOrInsert(cluster.kube, new Map());
    return byRole.getOrInsertComputed(inputs.role, () => readMkeFacts(context));
}

/** For predictions, which may use facts that the run has read earlier. Undefined if a join would get no defaults. */
export async function readMkeFactsOnce(context: Context): Promise<MkeFacts | undefined> {
    return hasMke(context) && runsWorkloads(context) ? readMkeFactsCached(context) : undefined;
}

/** Logs which of MKE's settings an existing node lacks. They are not drift, and cause no restart or replacement. */
export async function warnOfMissingDefaults(
    context: Context & Pick<HostOperation, "hostFacts" | "nodeName" | "log">,
): Promise<void> {
    const { hostFacts, clusterFacts, nodeName, log } = context;
    const defaults = await recover(readMkeDefaults(context, readMkeFactsCached), "any", (error) => {
        log.line(`could not compare the node's settings with MkeConfig: ${reasonOf(error)}`);
        return undefined;
    });
    if (defaults === undefined) return;
    const node = findNodeByName(clusterFacts.nodes, nodeName);
    const missing = node === undefined ? [] : missingDefaults(defaults, hostFacts, node.labels);
    if (missing.length === 0) return;
    log.warn(
        formatMessage({
            what: "the node lacks MKE's default settings, on which CSI drivers and kubelet limits may depend",
            evidence: formatList(missing),
            advice: [
                "It is left unchanged. To apply them, replace the node by changing `triggers`.",
                FIRST_TRIGGERS_ADVICE,
                "To keep its own values, specify them in the program.",
            ],
        }),
    );
}
