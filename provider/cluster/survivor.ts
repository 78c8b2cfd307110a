/**
 * Chooses the controller to back up after etcd has lost quorum. A surviving member still serves a snapshot of what it has
 * applied, although its API server fails. Nothing else may use such a controller as a helper.
 */
import type { Deadline } from "../basics/deadline";
import { isFailure, isTransient, reasonOf, RefusedError, withoutLocation } from "../basics/errors";
import { formatMessage } from "../basics/message";
import { withoutWaiting } from "../basics/retry-scope";
import type { ControllerAddress } from "../model/inputs";
import { DATA_DIR, DEFAULT_K0S_PATH } from "../model/machine/flags";
import { type ClusterConnection, describeController, openController } from "./controller";
import type { HelperRequest } from "./helper";
import { locateBinary } from "./helper-binary";
import { CANDIDATE_TIMEOUT } from "./helper-candidates";
import { describePinMismatch, FIND_HELPER_STAGE } from "./same-cluster";
import { UnusableHelper } from "./unusable-helper";

/** The part of a connection that needs no quorum. */
export type SurvivorConnection = Pick<
    ClusterConnection,
    "helperController" | "helperControllerFacts" | "config" | "locateBinary"
>;

interface Survivor {
    readonly connection: SurvivorConnection;
    readonly revision: bigint;
    readonly hasLeader: boolean;
}

interface Finding {
    /** One line about the host. */
    readonly evidence: string;
    readonly survivor?: Survivor;
}

/**
 * Returns the reachable member with the highest revision, and warns that it is used. Returns undefined if no member
 * responds, or if one has a leader, which may have newer data.
 */
export async function findNewestSurvivor(
    request: HelperRequest,
    deadline: Deadline,
): Promise<SurvivorConnection | undefined> {
    const findings = await withoutWaiting(() =>
        Promise.all(request.candidates.map((host) => inspectHost(request, host, deadline.within(CANDIDATE_TIMEOUT)))),
    );
    const survivors = findings.flatMap(({ survivor }) => survivor ?? []);
    const [newest] = survivors.toSorted((a, b) => Number(b.revision - a.revision));
    if (newest === undefined || survivors.some(({ hasLeader }) => hasLeader)) return undefined;
    requireOneCluster(survivors);
    requireClusterId(newest.connection);
    request.log.warn(
        formatMessage({
            what: `etcd has no quorum, so the backup uses ${newest.connection.helperController.address}, the reachable member with the newest data`,
            evidence: findings.map(({ evidence }) => evidence),
            advice: "The archive lacks any write that only the other members have.",
        }),
    );
    return newest.connection;
}

async function inspectHost(
    request: HelperRequest,
    { host, connection }: ControllerAddress,
    deadline: Deadline,
    mayRepeat = true,
): Promise<Finding> {
    try {
        const view = request.openHost(host, connection);
        const facts = await view.probe({ dataDir: DATA_DIR, k0sPath: DEFAULT_K0S_PATH }, deadline);
        const controller = await openController(view, facts, undefined, deadline);
        using _ = { [Symbol.dispose]: () => controller.close() };
        const { helperController, etcd } = controller;
        const { memberId, clusterId: etcdClusterId, leaderId, revision } = await etcd.status();
        const recordedId = facts.marker?.clusterId ?? request.expectedCluster.clusterId;
        const clusterId = (await etcd.readLocalClusterId()) ?? recordedId ?? "";
        const description = await describeController(controller, facts, undefined, deadline, () =>
            Promise.resolve({ clusterId, memberId, etcdClusterId }),
        );
        const mismatch = describePinMismatch(request.expectedCluster, description);
        if (mismatch !== undefined) return { evidence: `${host}: ${mismatch}` };
        const member: SurvivorConnection = {
            ...description,
            helperController,
            locateBinary: (limit) => locateBinary(helperController, description.helperControllerFacts, limit),
        };
        const survivor = { connection: member, revision, hasLeader: leaderId !== undefined };
        return { evidence: `${host}: revision ${revision}`, survivor };
    } catch (error) {
        if (!isFailure(error) && !(error instanceof UnusableHelper)) throw error;
        // One dropped connection must not hide the newest data.
        if (mayRepeat && isTransient(error) && !deadline.expired)
            return inspectHost(request, { host, connection }, deadline, false);
        return { evidence: `${host}: ${withoutLocation(reasonOf(error), host)}` };
    }
}

/** A restore cannot read an encrypted ID from the snapshot either, and so relies on the archive's manifest. */
function requireClusterId({ helperControllerFacts: { address, clusterId } }: SurvivorConnection): void {
    if (clusterId !== "") return;
    throw new RefusedError({
        stage: FIND_HELPER_STAGE,
        host: address,
        what: "etcd has no quorum, and the cluster's ID is encrypted at rest",
        advice: "Set `cluster.id` in the hosts file to the UID of kube-system. The restore plan of any earlier archive prints it.",
    });
}

/** The revisions of separate etcd clusters cannot be compared (safety.md 1). */
function requireOneCluster(survivors: readonly Survivor[]): void {
    const facts = survivors.map(({ connection }) => connection.helperControllerFacts);
    if (new Set(facts.map(({ caFingerprint, etcdClusterId }) => `${caFingerprint} ${etcdClusterId}`)).size === 1)
        return;
    throw new RefusedError({
        stage: FIND_HELPER_STAGE,
        what: "the surviving controllers belong to different clusters",
        evidence: facts.map(
            ({ address, clusterId, etcdClusterId }) =>
                `${address}: cluster ${clusterId}, etcd cluster ${etcdClusterId.toString(16)}`,
        ),
        advice: "Use a hosts file that lists the controllers of only one of them.",
    });
}
