/** The hosts of a restore and their inputs, from a hosts file or a stack. */
import type { Archive } from "../adapters/backup/archive";
import { defined } from "../basics/defined";
import { InputError } from "../basics/errors";
import { shareAddress } from "../model/addresses";
import { flagValue, nodeIps } from "../model/flags";
import type { Directories } from "../model/host";
import type { NodeInputs } from "../model/inputs";
import { RESTORING_OWNER } from "../model/restore";

/** A node from a hosts file, or from a stack export. Only the latter has `state`. */
export interface StackNode {
    readonly inputs: NodeInputs;
    readonly state?: {
        readonly clusterId?: string | undefined;
        readonly caFingerprint?: string | undefined;
        readonly peerAddress?: string | undefined;
        readonly directories?: Directories | undefined;
    };
}

export interface ListedHost {
    readonly inputs: NodeInputs;
    readonly addresses: readonly string[];
    /**
     * The data directories according to the state or the backup. The inputs and the k0s on the host both take
     * precedence.
     */
    readonly directories: Directories | undefined;
}

export interface RestoreHosts {
    readonly target: ListedHost;
    readonly others: readonly ListedHost[];
}

/**
 * Splits the hosts into the target (address `on`) and the others. `k0sBinary` is a local file that overrides the
 * target's binary source.
 */
export function restoreHosts(
    nodes: readonly StackNode[],
    on: string,
    archive: Archive,
    k0sBinary: string | undefined,
): RestoreHosts {
    const { clusterId } = archive.facts;
    const ofCluster = nodes.filter(({ state }) => (state?.clusterId ?? clusterId) === clusterId);
    // If no node belongs to the backup's cluster, keep them all, so that planning reports the mismatch of cluster IDs.
    const known = ofCluster.length > 0 ? ofCluster : nodes;
    const template = known.find(({ inputs }) => inputs.role !== "worker");
    if (template === undefined) {
        const advice = "List the host of --on as a controller. No host was contacted.";
        throw new InputError({ stage: "reading the hosts", what: "the file or stack has no controller", advice });
    }
    const dataDir = flagValue(archive.flags, "--data-dir");
    const kubeletRootDir = flagValue(archive.flags, "--kubelet-root-dir");
    const archived = dataDir === undefined ? undefined : { dataDir, kubeletRootDir };
    const listed = known.map(({ inputs, state }): ListedHost => ({
        inputs: inputs.role === "worker" ? { ...inputs, k0s: sourceFor(inputs.k0s, archive) } : inputs,
        directories: state?.directories ?? (inputs.role === "worker" ? undefined : archived),
        addresses: [...new Set([inputs.host, ...nodeIps(inputs), state?.peerAddress ?? inputs.host])],
    }));
    const fromTemplate = (host: string, connection: NodeInputs["connection"]): ListedHost => ({
        inputs: { ...withoutIdentity(template.inputs), host, connection },
        directories: archived,
        addresses: [host],
    });
    for (const { host, connection } of known.flatMap(({ inputs }) => inputs.cluster.controllers))
        if (!listed.some(({ addresses }) => shareAddress(addresses, [host])))
            listed.push(fromTemplate(host, connection));

    const { hostKey: _, ...login } = template.inputs.connection;
    const target = listed.find(({ inputs }) => shareAddress([inputs.host], [on])) ?? fromTemplate(on, login);
    if (target.inputs.role === "worker")
        throw new InputError({
            stage: "reading the hosts",
            what: `--on names the worker ${on}`,
            advice: "Name a controller or a new machine.",
        });
    // The cluster ID and CA that the stack expects, if the nodes come from a stack export.
    const pins = defined({ id: template.state?.clusterId, caFingerprint: template.state?.caFingerprint });
    const { cluster, k0s } = target.inputs;
    const inputs = {
        ...target.inputs,
        owner: RESTORING_OWNER,
        cluster: { ...cluster, ...pins },
        k0s: k0sBinary === undefined ? sourceFor(k0s, archive) : { installPath: k0s.installPath, localPath: k0sBinary },
    };
    return { target: { ...target, inputs }, others: listed.filter((one) => one !== target) };
}

/**
 * Falls back to the official k0s release if the inputs specify a different version than the backup's, for example after
 * a failed upgrade.
 */
function sourceFor(k0s: NodeInputs["k0s"], { facts }: Archive): NodeInputs["k0s"] {
    const fits = k0s.version === undefined || facts.k0sVersion === undefined || k0s.version === facts.k0sVersion;
    return fits ? k0s : { installPath: k0s.installPath };
}

/** Removes the node name and addresses from a controller's inputs, so that they can be used for another host. */
function withoutIdentity({ nodeName: _name, privateAddress: _address, ...inputs }: NodeInputs): NodeInputs {
    const installFlags = inputs.installFlags.filter((flag) => !/--(node-ip|hostname-override)\b/.test(flag));
    return { ...inputs, installFlags };
}
