/** Gathers the facts with which a node is compared with a fresh join (safety.md 43). */
import { buildInstallFlags } from "../../adapters/k0s/install-flags";
import type { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { clusterFlagsOf } from "../../decide/join/cluster-flags";
import { mkeDefaults, withMkeDefaults } from "../../decide/mke/node-defaults";
import { settingsOfFlags } from "../../decide/undeclared/flags";
import type { NodeUsage } from "../../decide/undeclared/needs";
import { declaredBy, findUndeclared, type NodeSetup, type Supply } from "../../decide/undeclared/undeclared";
import type { NodeInputs } from "../../model/inputs";
import type { LocalSetting } from "../../model/machine/local-settings";
import { findNodeByName } from "../../model/membership/node-lookup";
import { readCopiedDropIns } from "../files/inherited-drop-ins";
import { readMkeFactsOnce } from "../mke/node-defaults";
import type { Operation } from "../operation";
import { remainingOf } from "../workloads/leaving-nodes";
import { type ReadableHost, readFileSettings, toDropInSetting } from "./file-settings";
import { withFlagFiles } from "./flag-files";

/**
 * The settings of the operation's node that its inputs do not declare. Without `host`, only its Node is read.
 * `operation.inputs` must be as the program wrote them, without the directories that were found on the host.
 */
export async function readUndeclared(
    operation: Operation,
    host: ReadableHost | undefined,
    deadline: Deadline,
): Promise<LocalSetting[]> {
    const { cluster, clusterFacts, inputs, nodeName } = operation;
    const { role } = inputs;
    const setup: NodeSetup = {
        role,
        node: findNodeByName(clusterFacts.nodes, nodeName),
        host: host?.hostFacts,
        fileSettings: host ? await readFileSettings(host, { role, config: cluster.config }, deadline) : [],
    };
    const undeclared = findUndeclared(setup, inputs);
    if (host === undefined) return undeclared;
    return Promise.all(undeclared.map((setting) => withFlagFiles(setting, host.target, inputs, deadline)));
}

/** Returns a function that predicts a join with any inputs, as far as `settings` are concerned, without further reads. */
export async function readJoinPredictor(
    operation: Operation,
    settings: readonly LocalSetting[],
    deadline: Deadline,
): Promise<(inputs: NodeInputs) => Supply> {
    const { helperControllerFacts: helper } = operation.cluster;
    const paths = settings.flatMap(({ path }) => (path !== undefined && helper.dropIns?.includes(path) ? path : []));
    const [mke, copies] = await Promise.all([
        readMkeFactsOnce(operation),
        readCopiedDropIns(operation, paths, deadline),
    ]);
    const dropIns = await Promise.all([...copies].map(([path, content]) => toDropInSetting(path, content)));
    return (declared) => {
        const defaults = mke && mkeDefaults(declared, mke);
        const directories = omitUndefined({ dataDir: defaults?.dataDir, kubeletRootDir: defaults?.kubeletRootDir });
        const inputs = { ...withMkeDefaults(declared, defaults), ...directories };
        const arch = operation.machineFacts?.arch ?? helper.arch;
        const flags = buildInstallFlags(
            inputs,
            inputs.host,
            clusterFlagsOf(inputs, { helper, mke: mke?.config, arch }),
        );
        return {
            declared: declaredBy(declared),
            present: [...settingsOfFlags(flags), ...dropIns],
            lacksKubelet: inputs.role === "controller",
        };
    };
}

/** Undefined if the node has no Node. */
export async function readUsage(operation: Operation): Promise<NodeUsage | undefined> {
    const { cluster, clusterFacts, nodeName, machineFacts } = operation;
    const { kube } = cluster;
    if (findNodeByName(clusterFacts.nodes, nodeName) === undefined) return undefined;
    const [nodes, pods, daemonSets, volumes] = await Promise.all([
        kube.nodes(),
        kube.workloads.podsOn(nodeName),
        kube.system.daemonSets(),
        kube.storage.volumes(),
    ]);
    const node = findNodeByName(nodes, nodeName);
    const usesRuntimeClass = pods.some(({ runtimeClass }) => runtimeClass !== undefined);
    return (
        node && {
            node,
            others: nodes.filter((other) => other !== node),
            remaining: remainingOf(operation, nodes),
            pods,
            daemonSets,
            volumes,
            runtimeHandlers: usesRuntimeClass ? await kube.workloads.runtimeHandlers() : new Map(),
            hasSelinux: machineFacts !== undefined && machineFacts.selinux !== "disabled",
        }
    );
}
