/**
 * Prevents a restore from replacing a working cluster, or from causing a split brain (safety.md 33). For example, if a
 * backup is restored on c1 while c2 and c3 keep their etcd data, then c2 and c3 could serve a second cluster with the
 * same keys.
 *
 * The user lists the cluster's hosts in a file ("the file" in the messages), and the restore probes them by SSH.
 * - A surviving controller could be probed. The restore fences it, that is, stops k0s and resets the host.
 * - A lost controller is unreachable or missing from the file, so it cannot be fenced. The user must confirm with
 *   `--gone` that it will never start again. `goneAddresses` holds the values of that option.
 */
import { formatMessage } from "../../basics/message";
import { adviceText } from "../../basics/errors";
import { haveCommonAddress } from "../../model/addresses";
import { describeCustomEtcdDir } from "../host/directories";
import { isController } from "../identity/identity";
import { isActiveOrActivating, k0sUnitOf } from "../identity/scenario";
import { majority } from "../../model/membership/majority";
import { SAVE_SURVIVOR_ADVICE } from "../../model/membership/start-advice";
import { type Refusal, refuse } from "../plans/refusal";
import { probedHosts, belongsToBackupCluster, lostControllers, survivingControllers } from "./restore-hosts";
import type { ReachableNode, RestoreSituation } from "./restore-types";

const REPLACE_INSTEAD_ADVICE = adviceText([
    "Replace dead controllers with `pulumi up` instead.",
    SAVE_SURVIVOR_ADVICE,
    "To go back to the backup anyway, first run `systemctl stop k0scontroller` on every controller.",
]);

export function refuseIfQuorumExists(situation: RestoreSituation): Refusal | undefined {
    const nodes = probedHosts(situation);
    const nodesWithQuorum = nodes.filter(({ etcd }) => etcd === "quorum");
    if (nodesWithQuorum.length > 0)
        return { ...refuse(`etcd has quorum on ${formatHosts(nodesWithQuorum)}`, []), advice: REPLACE_INSTEAD_ADVICE };
    // Running controllers without a leader may just be holding an election.
    const running = nodes.filter(isRunningWithEtcdData);
    if (running.length >= estimateQuorumSize(situation)) {
        const what = `a majority of the controllers is running with its etcd data, and may regain quorum: ${formatHosts(running)}`;
        return {
            ...refuse(what, []),
            advice: adviceText(["Check `journalctl -u k0scontroller` on them.", REPLACE_INSTEAD_ADVICE]),
        };
    }
    // Even an apparent minority may have quorum, because the cluster may have shrunk to these members since the backup.
    const evidence = running.flatMap(({ inputs, etcd }) =>
        // A string is a definite result. Otherwise `unknown` holds the reason why etcd could not be queried.
        typeof etcd === "string" ? [] : [`${inputs.host}: ${etcd.unknown}`],
    );
    if (evidence.length === 0) return undefined;
    return {
        ...refuse("a running controller whose etcd cannot be asked may have quorum", evidence),
        advice: adviceText([
            "If `k0s kubectl get --raw /readyz/etcd` succeeds on that host, the cluster is alive and needs no " +
                "restore.",
            SAVE_SURVIVOR_ADVICE,
            "If the cluster is down, run `systemctl stop k0scontroller` there, then run the command again.",
        ]),
    };
}

/**
 * Refuses if a reachable controller cannot be fenced. Stopping requires k0s to run as a service, and resetting requires
 * proof that the host belongs to the backup's cluster.
 */
export function refuseUnfenceable(situation: RestoreSituation): Refusal | undefined {
    const { backup, goneAddresses } = situation;
    const nodes = probedHosts(situation);
    const manuallyStartedNodes = nodes.filter(
        ({ host }) =>
            isController(host) &&
            k0sUnitOf(host) === undefined &&
            // k0s is running if it holds its lock file or responds on its status socket.
            (host.isDaemonLockHeld || host.status.state === "responding"),
    );
    if (manuallyStartedNodes.length > 0) {
        const advice = "Stop that k0s process, then run the command again.";
        return { ...refuse(`k0s runs on ${formatHosts(manuallyStartedNodes)}, but not as a service`, []), advice };
    }
    const unidentified = nodes
        .filter((node) => hasEtcdData(node) && !belongsToBackupCluster(node.host, backup))
        .filter((node) => isRunningWithEtcdData(node) || !haveCommonAddress(node.addresses, goneAddresses));
    if (unidentified.length === 0) return undefined;
    return {
        ...refuse(`${formatHosts(unidentified)} has etcd data, but no CA that shows its cluster`, []),
        advice: "Run `systemctl disable --now k0scontroller` there, and name the host with --gone.",
    };
}

/** A controller that may use a custom etcd data directory is assumed to have data there. */
function hasEtcdData({ host: { data, units } }: ReachableNode): boolean {
    return data.etcdDatabase || (units.controller !== undefined && describeCustomEtcdDir(data) !== undefined);
}

function isRunningWithEtcdData(node: ReachableNode): boolean {
    const { controller } = node.host.units;
    return hasEtcdData(node) && controller !== undefined && isActiveOrActivating(controller);
}

function formatHosts(nodes: readonly ReachableNode[]): string {
    return nodes.map(({ inputs }) => inputs.host).join(", ");
}

/** The cluster may have grown or shrunk since the backup, so every controller that is known counts. */
function estimateQuorumSize(situation: RestoreSituation): number {
    return majority(survivingControllers(situation).length + lostControllers(situation).length);
}

/**
 * Refuses if a lost controller still accepts connections on its etcd peer port or API port (`listeningAddresses`), or
 * is not named with `--gone`.
 */
export function refuseUnconfirmedLostHosts(situation: RestoreSituation): Refusal | undefined {
    const { goneAddresses, listeningAddresses, others } = situation;
    if (listeningAddresses.length > 0) {
        const advice =
            "Power the machine off, or make it reachable by SSH and list it in the file, so that it can be fenced.";
        return {
            ...refuse(`a controller that cannot be fenced is still running at ${listeningAddresses.join(", ")}`, []),
            advice,
        };
    }
    const unconfirmedControllers = lostControllers(situation).filter(
        (addresses) => !haveCommonAddress(addresses, goneAddresses),
    );
    if (unconfirmedControllers.length === 0) return undefined;
    const describeProbeFailure = (address: string): string =>
        others.find(({ inputs }) => inputs.host === address)?.probeFailure ??
        "it is, or was, a controller, and the file does not list it";
    const hosts = unconfirmedControllers.map(([address = ""]) => address);
    return {
        ...refuse(
            "controllers that cannot be fenced could serve a second cluster with the same keys",
            hosts.map((address) => `${address}: ${describeProbeFailure(address)}`),
        ),
        advice: adviceText([
            "List them in the file and make them reachable.",
            "If they will never start again with their disks, add " +
                `\`${hosts.map((address) => `--gone ${address}`).join(" ")}\`.`,
        ]),
    };
}

/** Warns that the restore will not use the etcd data that surviving controllers still have. */
export function survivorWarnings(situation: RestoreSituation): string[] {
    const nodesWithData = survivingControllers(situation).filter(({ host }) => host.data.etcdDatabase);
    if (nodesWithData.length >= estimateQuorumSize(situation)) {
        const advice = `To lose nothing, run \`systemctl start k0scontroller\` on ${formatHosts(nodesWithData)} instead.`;
        return [formatMessage({ what: "a majority still has its etcd data", advice })];
    }
    const { backup } = situation;
    return nodesWithData.flatMap(({ inputs: { host }, revision }) => {
        if (revision === undefined)
            return `etcd does not respond on ${host}, so its data cannot be compared with the backup. It is kept, but not used`;
        if (revision <= backup.revision) return [];
        return formatMessage({
            what: `the etcd data on ${host} is newer than the backup. It is kept, but not used`,
            evidence: `revision ${revision}; the backup has ${backup.revision}`,
            advice: [SAVE_SURVIVOR_ADVICE, "To keep that data, pass the new archive to --from."],
        });
    });
}
