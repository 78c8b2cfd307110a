/** Whether a backup may be restored on a host, and what that does to the other hosts (safety.md 33). */
import { addressesOf, shareAddress } from "../../model/addresses";
import type { HostFacts } from "../../model/host";
import { minorsBehind, unsupportedVersion } from "../../model/k0s-version";
import { type BackupFacts, isRestored } from "../../model/restore";
import { nodeNameOf, peerAddressOf } from "../host/names";
import { isController, markerOf, whichCluster } from "../state/identity";
import { isStarting } from "../state/scenario";
import { holdsK0s } from "./bootstrap";
import { refuseUnfitHost } from "./future-joins";
import { checkGuards } from "./guards";
import { majority } from "./quorum";
import { type Refusal, refuse } from "./refusal";
import type { ProbedNode, RestorePlan, RestoreSituation, SurveyedNode } from "./restore-types";

export type { ProbedNode, RestorePlan, RestoreSituation, SurveyedNode };

/** The marker's token on the target. */
export function restoreToken({ id }: BackupFacts): string {
    return `restore-${id.slice(0, 32)}`;
}

export function planRestore(situation: RestoreSituation): RestorePlan | Refusal {
    const { backup, target, others, gone } = situation;
    const version = backup.k0sVersion ?? situation.k0sVersion;
    const refusal =
        refuseBackup(situation, version) ??
        refuseForeign(situation) ??
        refuseServing(situation) ??
        refuseUnfenced(situation) ??
        [target, ...others].map(({ host }) => checkGuards({ host })).find((one) => one !== undefined) ??
        refuseUnfit(situation, version ?? "");
    if (refusal !== undefined) return refusal;
    const peer = peerAddressOf(target.host, target.inputs);
    if (!peer.ok) return { ...refuse(peer.why, []), advice: "List the host in the file, with its `privateAddress`." };

    const fence = survivors(situation);
    const workers = others.filter(isProbed).filter(({ host }) => isWorkerOf(host, backup));
    const canRejoin = ({ host }: ProbedNode): boolean => minorsBehind(host.binary?.version ?? "", version ?? "") === 0;
    const goneWorkers = others.filter((node) => node.inputs.role === "worker" && !isProbed(node));
    const unlisted = gone.filter(
        (address) => ![target, ...others].some((node) => shareAddress(node.addresses, [address])),
    );
    const lost = [
        ...lostControllers(situation),
        ...goneWorkers.map(({ addresses }) => addresses).filter((addresses) => shareAddress(addresses, gone)),
    ];
    return {
        kind: "restore",
        target,
        progress: progressOf(situation),
        version: version ?? "",
        nodeName: nodeNameOf(target.host, target.inputs),
        peerAddress: peer.address,
        fence,
        workers: workers.filter(canRejoin),
        lost: [...lost, ...unlisted.filter((one) => !shareAddress([one], lost.flat())).map((one) => [one])],
        warnings: [
            ...survivorWarnings(situation),
            ...goneWorkers
                .filter(({ addresses }) => !shareAddress(addresses, gone))
                .map(({ inputs, failure }) => `worker ${inputs.host} is not redirected: ${failure}`),
            ...workers
                .filter((node) => !canRejoin(node))
                .map(
                    ({ inputs }) =>
                        `worker ${inputs.host} is not redirected: it does not run the backup's minor version of k0s`,
                ),
        ],
    };
}

/** The addresses of each controller that the file, the backup or a survivor knows, and that cannot be probed. */
export function lostControllers({
    backup,
    target,
    others,
}: Pick<RestoreSituation, "backup" | "target" | "others">): (readonly string[])[] {
    const nodes = [target, ...others];
    const known = new Set([...backup.members.map(({ address }) => address), ...nodes.flatMap(({ knows }) => knows)]);
    const isMember = ({ inputs, addresses }: SurveyedNode): boolean =>
        inputs.role !== "worker" || shareAddress(addresses, [...known]);
    const listed = nodes.flatMap(({ addresses }) => addresses);
    return [
        ...others.filter((node) => !isProbed(node) && isMember(node)).map(({ addresses }) => addresses),
        ...[...known].filter((address) => !shareAddress([address], listed)).map((address) => [address]),
    ];
}

export function isProbed(node: SurveyedNode): node is ProbedNode {
    return node.host !== undefined;
}

/** An interrupted reset may have deleted the CA; it deletes the marker last. */
export function isOfCluster(host: HostFacts, backup: BackupFacts): boolean {
    const identity = whichCluster(host, backup);
    return identity === "this" || (identity !== "another" && markerOf(host)?.clusterId === backup.clusterId);
}

function isWorkerOf(host: HostFacts, backup: BackupFacts): boolean {
    return !isController(host) && host.units.worker !== undefined && host.data.kubeletConf && isOfCluster(host, backup);
}

function isResumed({ target, backup }: RestoreSituation): boolean {
    return markerOf(target.host)?.token === restoreToken(backup);
}

function progressOf(situation: RestoreSituation): RestorePlan["progress"] {
    const { target, backup } = situation;
    if (!isResumed(situation) || !target.host.data.etcdDatabase) return "none";
    return isRestored(target.host, backup.clusterId) ? "serving" : "unpacked";
}

function survivors(situation: RestoreSituation): ProbedNode[] {
    const { target, others, backup } = situation;
    const wasController = (host: HostFacts): boolean =>
        isController(host) ||
        (host.units.worker === undefined && (markerOf(host)?.role === "controller" || host.data.pki));
    return [...(isResumed(situation) ? [] : [target]), ...others.filter(isProbed)].filter(
        ({ host }) => isOfCluster(host, backup) && wasController(host),
    );
}

function refuseBackup({ backup, k0sVersion }: RestoreSituation, version: string | undefined): Refusal | undefined {
    if (backup.mke)
        return { ...refuse("the backup is of an MKE cluster", []), advice: "Restore it with `mkectl restore`." };
    if (version === undefined) {
        const advice = "Specify the version that the backed-up controller ran with --k0s-version.";
        return { ...refuse("the backup does not record its k0s version", []), advice };
    }
    if (k0sVersion !== undefined && k0sVersion !== version)
        return {
            ...refuse(`the backup was taken with k0s ${version}, not ${k0sVersion}`, []),
            advice: "Omit --k0s-version.",
        };
    const unsupported = unsupportedVersion(version);
    return unsupported === undefined ? undefined : refuse(unsupported, []);
}

function refuseForeign(situation: RestoreSituation): Refusal | undefined {
    const { backup, target, others } = situation;
    const { id = backup.clusterId, caFingerprint = backup.caFingerprint } = target.inputs.cluster;
    const evidence = [
        ...(id === backup.clusterId && caFingerprint === backup.caFingerprint
            ? []
            : [`the file or stack is for cluster ${id}, with CA ${caFingerprint}`]),
        ...[target, ...others.filter(isProbed)]
            .filter(({ host }) => whichCluster(host, backup) === "another")
            .map(({ inputs }) => `${inputs.host} has the CA of another cluster`),
    ];
    if (evidence.length > 0) {
        const advice = "Use a backup of this cluster, or remove the other cluster's hosts from the file.";
        return {
            ...refuse(`the backup is of cluster ${backup.clusterId}, which does not match the hosts`, evidence),
            advice,
        };
    }
    const isOccupied = holdsK0s(target.host) || markerOf(target.host) !== undefined;
    if (!isOccupied || isResumed(situation) || survivors(situation).includes(target)) return undefined;
    const advice = "Restore on a blank machine, or on a surviving controller.";
    return { ...refuse(`${target.inputs.host} has k0s, but is not a controller of this cluster`, []), advice };
}

/** A survivor has run this k0s before, and an interrupted restore has passed these checks. */
function refuseUnfit(
    { target: { host, inputs }, backup, archived }: RestoreSituation,
    version: string,
): Refusal | undefined {
    if (isOfCluster(host, backup)) return undefined;
    const installFlags = [...archived.flags, ...inputs.installFlags];
    return refuseUnfitHost({ host, inputs: { ...inputs, installFlags } }, version, archived.config);
}

function refuseServing(situation: RestoreSituation): Refusal | undefined {
    const all = survivors(situation);
    const serving = all.filter(({ hasQuorum }) => hasQuorum).map(({ inputs }) => inputs.host);
    const advice =
        "Replace dead controllers with `pulumi up` instead. To go back to the backup anyway, first run " +
        "`systemctl stop k0scontroller` on every controller.";
    if (serving.length > 0) return { ...refuse(`etcd has quorum on ${serving.join(", ")}`, []), advice };
    // They may be in an election, or etcd may be too slow to respond.
    const running = all.filter(
        ({ host: { data, units } }) =>
            data.etcdDatabase && units.controller !== undefined && isStarting(units.controller),
    );
    if (running.length < quorumOf(situation)) return undefined;
    const what = `a majority of the controllers is running with its etcd data, and may regain quorum: ${running.map(({ inputs }) => inputs.host).join(", ")}`;
    return { ...refuse(what, []), advice: `Check \`journalctl -u k0scontroller\` on them. ${advice}` };
}

/** The cluster may have grown or shrunk since the backup, so every controller that is known counts. */
function quorumOf(situation: RestoreSituation): number {
    return majority(survivors(situation).length + lostControllers(situation).length);
}

function refuseUnfenced(situation: RestoreSituation): Refusal | undefined {
    const { gone, listening, others } = situation;
    if (listening.length > 0) {
        const advice =
            "Power the machine off, or make it reachable by SSH and list it in the file, so that it can be fenced.";
        return {
            ...refuse(`a controller that cannot be fenced is still running at ${listening.join(", ")}`, []),
            advice,
        };
    }
    const unfenced = lostControllers(situation).filter((addresses) => !shareAddress(addresses, gone));
    if (unfenced.length === 0) return undefined;
    const why = (address: string): string =>
        others.find(({ inputs }) => inputs.host === address)?.failure ??
        "it is, or was, a controller, and the file does not list it";
    const hosts = unfenced.map(([address = ""]) => address);
    return {
        ...refuse(
            "controllers that cannot be fenced could serve a second cluster with the same keys",
            hosts.map((one) => `${one}: ${why(one)}`),
        ),
        advice:
            "List them in the file and make them reachable. If they will never start again with their disks, add " +
            `\`${hosts.map((one) => `--gone ${one}`).join(" ")}\`.`,
    };
}

function survivorWarnings(situation: RestoreSituation): string[] {
    const withData = survivors(situation).filter(({ host }) => host.data.etcdDatabase);
    const names = withData.map(({ inputs }) => inputs.host).join(", ");
    if (withData.length === 0) return [];
    return withData.length >= quorumOf(situation)
        ? [
              `a majority still has its etcd data. To lose nothing, run \`systemctl start k0scontroller\` on ${names} instead`,
          ]
        : [`the etcd data on ${names} is probably newer than the backup. It is kept, but not used`];
}

/** All addresses of the controllers that the restored cluster no longer has. */
export function formerAddresses({ fence, lost, target }: RestorePlan): (readonly string[])[] {
    const own = addressesOf(target.host);
    return [...fence.filter((node) => node !== target).map(({ addresses }) => addresses), ...lost]
        .map((addresses) => addresses.filter((address) => !shareAddress([address], own)))
        .filter((addresses) => addresses.length > 0);
}
