/**
 * The `restore` command restores a backup on one host, the "target", which the user names with `--on`. The command runs
 * outside Pulumi, so it reads the cluster's nodes from a hosts file or from `pulumi stack export`. This file combines
 * those nodes with the backup's metadata to determine the settings of each host.
 */
import type { Archive } from "../adapters/backup/archive";
import { withoutHostArgs } from "../adapters/k0s/restored-flags";
import { omitUndefined } from "../basics/omit-undefined";
import { InputError } from "../basics/errors";
import { haveCommonAddress } from "../model/addresses";
import { lastFlagValue, nodeIps } from "../model/machine/flags";
import type { Directories } from "../model/host";
import type { Connection, NodeInputs } from "../model/inputs";
import type { KnownNode } from "../model/outputs";
import { RESTORING_OWNER } from "../model/recovery/restore";

/** A node as read from the hosts file or the stack export. */
export interface RestoreInputNode {
    readonly inputs: NodeInputs;
    /** The node's stored outputs. Absent if the node comes from a hosts file. */
    readonly state?: Pick<KnownNode, "clusterId" | "caFingerprint" | "peerAddress" | "directories">;
}

/** A host that takes part in the restore. */
export interface ResolvedHost {
    readonly inputs: NodeInputs;
    readonly addresses: readonly string[];
    /**
     * The k0s and kubelet directories according to the Pulumi state or the backup. They are a fallback, used if neither
     * the inputs nor the host's k0s installation specify the directories.
     */
    readonly directories: Directories | undefined;
}

export interface RestoreHosts {
    readonly target: ResolvedHost;
    readonly others: readonly ResolvedHost[];
}

/**
 * Splits the hosts into the target, on which the backup is restored, and the others. `k0sBinary` is a local file that
 * overrides the target's binary source.
 */
export function resolveRestoreHosts(
    nodes: readonly RestoreInputNode[],
    targetAddress: string,
    archive: Archive,
    k0sBinary: string | undefined,
): RestoreHosts {
    const { clusterId } = archive.facts;
    const clusterNodes = nodes.filter(({ state }) => (state?.clusterId ?? clusterId) === clusterId);
    // If no node belongs to the backup's cluster, keep them all, so that planning reports the mismatch of cluster IDs.
    const selectedNodes = clusterNodes.length > 0 ? clusterNodes : nodes;
    // A host that is not in `nodes`, such as a new machine for the target, gets a copy of this controller's inputs.
    const templateController = selectedNodes.find(({ inputs }) => inputs.role !== "worker");
    if (templateController === undefined) {
        const advice = "List the host of --on as a controller. No host was contacted.";
        throw new InputError({ stage: "reading the hosts", what: "the file or stack has no controller", advice });
    }
    const dataDir = lastFlagValue(archive.flags, "--data-dir");
    const kubeletRootDir = lastFlagValue(archive.flags, "--kubelet-root-dir");
    const backupDirectories = dataDir === undefined ? undefined : { dataDir, kubeletRootDir };
    const resolvedHosts = selectedNodes.map(({ inputs, state }): ResolvedHost => ({
        inputs: inputs.role === "worker" ? { ...inputs, k0s: selectK0sSource(inputs.k0s, archive) } : inputs,
        directories: state?.directories ?? (inputs.role === "worker" ? undefined : backupDirectories),
        addresses: [...new Set([inputs.host, ...nodeIps(inputs), state?.peerAddress ?? inputs.host])],
    }));
    const buildHostFromTemplate = (host: string, connection: NodeInputs["connection"]): ResolvedHost => ({
        inputs: { ...withoutIdentity(templateController.inputs), host, connection },
        directories: backupDirectories,
        addresses: [host],
    });
    // Add the controllers that appear only as addresses in a node's `cluster.controllers`.
    for (const { host, connection } of selectedNodes.flatMap(({ inputs }) => inputs.cluster.controllers))
        if (!resolvedHosts.some(({ addresses }) => haveCommonAddress(addresses, [host])))
            resolvedHosts.push(buildHostFromTemplate(host, connection));

    const target =
        resolvedHosts.find(({ inputs }) => haveCommonAddress([inputs.host], [targetAddress])) ??
        buildHostFromTemplate(targetAddress, withoutDestination(templateController.inputs.connection));
    if (target.inputs.role === "worker")
        throw new InputError({
            stage: "reading the hosts",
            what: `--on names the worker ${targetAddress}`,
            advice: "Name a controller or a new machine.",
        });
    const inputs = buildTargetInputs(target, templateController, archive, k0sBinary);
    return { target: { ...target, inputs }, others: resolvedHosts.filter((resolvedHost) => resolvedHost !== target) };
}

/** For another machine. With the template's `HostName`, the restore would reset the template's machine instead. */
function withoutDestination({ hostKey: _, ...connection }: Connection): Connection {
    const { openSsh } = connection;
    if (typeof openSsh !== "object" || openSsh.options === undefined) return connection;
    // `%h` stands for whichever host is dialled.
    const options = Object.entries(openSsh.options).filter(
        ([name, value]) => !/^host(name|keyalias)$/i.test(name) || value.includes("%h"),
    );
    return { ...connection, openSsh: { ...openSsh, options: Object.fromEntries(options) } };
}

function buildTargetInputs(
    target: ResolvedHost,
    templateController: RestoreInputNode,
    archive: Archive,
    k0sBinary: string | undefined,
): NodeInputs {
    // The cluster ID and CA that the stack expects, if the nodes come from a stack export.
    const clusterIdentity = omitUndefined({
        id: templateController.state?.clusterId,
        caFingerprint: templateController.state?.caFingerprint,
    });
    const { cluster, k0s } = target.inputs;
    return {
        ...target.inputs,
        // `owner` normally names the host's Pulumi resource. This placeholder keeps every resource from claiming the
        // host until the restore has finished.
        owner: RESTORING_OWNER,
        cluster: { ...cluster, ...clusterIdentity },
        k0s:
            k0sBinary === undefined
                ? selectK0sSource(k0s, archive)
                : { installPath: k0s.installPath, localPath: k0sBinary },
    };
}

/**
 * Chooses where the k0s binary comes from. The inputs may specify another version than the backup has, for example
 * after a failed upgrade. Their binary source is then dropped, so that the official k0s release is used.
 */
function selectK0sSource(k0s: NodeInputs["k0s"], { facts }: Archive): NodeInputs["k0s"] {
    const matchesBackup =
        k0s.version === undefined || facts.k0sVersion === undefined || k0s.version === facts.k0sVersion;
    return matchesBackup ? k0s : { installPath: k0s.installPath };
}

/** Removes the node name and addresses from a controller's inputs, so that they can be used for another host. */
export function withoutIdentity({ nodeName: _name, privateAddress: _address, ...inputs }: NodeInputs): NodeInputs {
    return { ...inputs, installFlags: withoutHostArgs(inputs.installFlags) };
}
