import { peerAddressesOf } from "../../model/addresses";
import { notesForJoiner } from "../../adapters/k0s/config";
import { findEtcdDirectories } from "../../adapters/k0s/host-specific-config";
import { objectOrEmpty, asString, objectAt } from "../../model/raw-object";
import type { Deadline } from "../../basics/deadline";
import { peerNetworkNotes } from "../../decide/host/peer-network";
import { commandDeadline } from "../timing";
import type { HostOperation } from "../operation";
import { hostRefusal } from "../refusal";

/**
 * Refuses a join if k0s.yaml is missing on the helper: the existing controller from which the new one copies shared
 * settings, such as service addresses and encryption.
 */
export function refuseLostConfiguration(operation: HostOperation, stage: string): void {
    const { missingConfigPath, helperController } = operation.cluster;
    if (missingConfigPath === undefined) return;
    throw hostRefusal(operation, {
        stage,
        what: `k0s on ${helperController.address} was started with ${missingConfigPath}, and that file is gone`,
        evidence: "cannot determine the configuration for the new controller",
        advice: "Restore the file on that host; the running configuration is in /run/k0s/k0s.yaml.",
        topic: "configuration-files",
    });
}

/**
 * Refuses a host with data in a custom etcd directory. `k0s reset` does not empty these, and etcd would resume as the
 * old member instead of joining. A joining controller does not inherit the cluster's custom directories, but they are
 * checked too, because the host may have used them as a former controller.
 */
export async function refuseEtcdLeftovers(operation: HostOperation, stage: string, deadline: Deadline): Promise<void> {
    const { cluster, target, inputs, hostFacts } = operation;
    const directories = [
        ...findEtcdDirectories(cluster.config),
        ...findEtcdDirectories(inputs.k0sConfig),
        ...(hostFacts.data.etcdDirectories ?? []),
    ];
    const paths = [...new Set(directories)].flatMap((path) => [path, `${path}/member`]);
    if (paths.length === 0) return;
    const contents = await Promise.all(directories.map((path) => target.assets.listFiles(path, deadline)));
    const pathFacts = await target.assets.statFiles(paths, deadline);
    const memberDirectories = pathFacts.filter(({ path, kind }) => path.endsWith("/member") && kind === "directory");
    const leftovers = [
        ...memberDirectories.map(({ path }) => path),
        ...directories.filter((_, index) => (contents[index] ?? []).length > 0),
    ];
    if (leftovers.length === 0) return;
    throw hostRefusal(operation, {
        stage,
        what: `the host holds the data of an earlier etcd member: ${[...new Set(leftovers)].join(", ")}`,
        advice: "Move the data away if it is no longer in use: etcd would start from it instead of joining.",
        topic: "configuration-files",
    });
}

/** Logs the custom etcd directories, which `k0s reset` does not empty. */
export function logEtcdLeftovers({ cluster, log }: Pick<HostOperation, "cluster" | "log">): void {
    const directories = findEtcdDirectories(cluster.config);
    if (directories.length === 0) return;
    log.line(
        `the etcd data in ${directories.join(", ")} stays on the host: remove it before the host joins again`,
        "quiet",
    );
}

/**
 * Logs potentially surprising details of a joining controller's configuration, such as settings that it does not
 * inherit.
 */
export function logConfigurationNotes(operation: HostOperation): void {
    const { cluster, clusterFacts, hostFacts, peerAddress, log } = operation;
    const { api, storage } = objectAt(cluster.config, "spec");
    const networks = {
        addresses: hostFacts.addresses,
        chosenAddress: peerAddress,
        peers: peerAddressesOf(clusterFacts.members),
        helper: {
            api: asString(objectOrEmpty(api)["address"]),
            peer: asString(objectAt(storage, "etcd")["peerAddress"]),
        },
    };
    const notes = [...notesForJoiner(cluster.config, { address: peerAddress }), ...peerNetworkNotes(networks)];
    for (const note of notes) log.line(note, "quiet");
}

/** Reports a missing image bundle. With `default_pull_policy: Never`, the Node cannot become Ready without one. */
export async function logMissingImageBundle({ cluster, target, inputs, log }: HostOperation): Promise<void> {
    const { images } = objectAt(cluster.config, "spec");
    if (inputs.role === "controller" || objectOrEmpty(images)["default_pull_policy"] !== "Never") return;
    const directory = `${inputs.dataDir}/images`;
    // This check runs before `files` are copied.
    if (Object.keys(inputs.files).some((path) => path.startsWith(`${directory}/`))) return;
    if ((await target.assets.listFiles(directory, commandDeadline())).length > 0) return;
    log.line(
        `the cluster pulls no images (default_pull_policy: Never), and ${directory} is empty: copy the airgap image bundle there`,
        "quiet",
    );
}
