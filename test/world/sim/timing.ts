/** The durations of simulated events. */
import type { Range } from "./model/random";

/**
 * Each duration is in seconds: a fixed value, or the range [shortest, longest]. Unless a comment names another source,
 * the values were recorded on k0s 1.36.3+k0s.2 (`test/world/fixtures/timelines`).
 */
export const TIMING = {
    /** From the start of a joining controller until it has fetched the CA and filled `pki/`. */
    fetchCa: 0.9,
    /** From the start of a joining controller until it requests etcd membership. */
    joinRequest: [1.3, 1.5],
    /** The membership request is tried ten times, with a backoff that doubles from 1 s up to 60 s. */
    joinBackoffMin: 1,
    joinBackoffMax: 60,
    joinAttempts: 10,
    /** The number of attempts to fetch the CA, and the delay between attempts (k0s source). */
    fetchCaAttempts: 10,
    fetchCaRetryDelay: 10,
    /** From the addition of a member until its etcd starts and reports a name. */
    memberStarts: [0.5, 0.7],
    /** A joining controller exits if it is not promoted within this time (k0s source). */
    joinTimeout: 120,
    /**
     * The interval at which the k0s leader (the controller that k0s elects, independently of etcd's leader) reconciles
     * all members. A change of an EtcdMember also triggers a reconciliation.
     */
    resync: 10,
    /**
     * From the learner's promotion to voter until the API server and k0s's status socket respond (11–12 s after the
     * start).
     */
    apiAfterPromotion: 2.8,
    statusAfterPromotion: 3,
    /** From the promotion until the EtcdMember exists, and from then until it has a status. */
    etcdMemberAfterPromotion: [4.9, 5.4],
    etcdMemberStatus: [0.6, 0.8],
    /** From the creation of the EtcdMember until the Node registers, and from then until the Node is Ready. */
    nodeAfterEtcdMember: [0.5, 0.8],
    nodeReady: [0.6, 0.7],
    /** Every new Node briefly becomes NotReady. These are the delay after registration and the duration. */
    flapDelay: [53, 58],
    flapDuration: [5, 8.2],
    /** From the death of a kubelet until its Node is NotReady. */
    nodeNotReady: [40, 50],
    /** The duration and the renewal interval of a kubelet's Lease (kubelet defaults). */
    kubeletLeaseDuration: 40,
    kubeletLeaseRenewal: 10,
    /** From the deletion of a Node until its pods are deleted: a quarantine of 40 s, checked every 20 s (Kubernetes source). */
    podGc: 50,
    /** The time that a Node is NotReady before its pods are evicted (the default toleration). */
    podToleration: 300,
    /** The reaction time of the workload controllers and the scheduler (not recorded). */
    controllerLag: 0.2,
    /** From the deletion of a claim until the provisioner has deleted the volume (not recorded). */
    volumeDeleted: 4,
    /** The time that a database operator needs to clone the data for a new instance (not recorded). */
    instanceClone: 20,
    /** From the deletion of a VirtualMachineInstance until its replacement exists (not recorded). */
    ownerRecreated: 3,
    /** The consecutive steps of a worker's start: the Node registers, the Node is Ready, and the status socket responds. */
    workerRegisters: [1, 2],
    workerReady: 1,
    workerStatus: 4,
    /**
     * From the leave request (`spec.leave` of the EtcdMember) until the kubelet and API server stop, and until the
     * member is removed.
     */
    leaveStopsApi: 0.6,
    leaveRemovesMember: 1.3,
    /**
     * The renewal interval and duration of a controller's Lease (k0s source), and the downtime after which the leader
     * removes a member.
     */
    controllerLeaseRenewal: 5,
    controllerLeaseDuration: 60,
    deadMemberTimeout: 300,
    /**
     * A k0s leader that is asked to leave gives up leadership for this long, so that another controller can process the
     * leave (k0s source).
     */
    yieldLeadership: 30,
    /** The time until another controller becomes k0s leader, after a clean release and after a crash (k0s source). */
    electionAfterRelease: 5,
    electionAfterCrash: 60,
    /**
     * From a restart until etcd runs, and from then until the API, status socket and EtcdMember are back
     * (`timeline-leave-revoked`).
     */
    restartEtcd: 2,
    restartApi: 3,
    restartStatus: 3.2,
    restartEtcdMember: 5.7,
    /** The `RestartSec` of the systemd unit. */
    systemdRestartDelay: 10,
    /** k0s exits if etcd does not serve within this time, because the member was removed or no quorum exists. */
    etcdStartTimeout: 120,
    /** k0s exits if its API server is not ready within this time (k0s source). */
    apiStartTimeout: 120,
    /** From the first start of a cluster until each component exists (fixture `objects-3-controllers-1-worker.json`). */
    bootstrapEtcd: 1,
    bootstrapApi: 8,
    bootstrapEtcdMember: 10,
    bootstrapNode: 39,
    /**
     * After the loss of the etcd leader: the time in which no write completes (see docs/development/observed.md 4), and
     * the time until a new leader is elected (not recorded).
     */
    etcdWriteOutage: 7,
    etcdElection: 1.5,
    /** The timeouts of an etcd request without a quorum, and of the API's `/readyz/etcd` while etcd hangs. */
    etcdRequest: 7,
    readyzEtcd: 2,
    /** The time after which Linux abandons a TCP connection attempt that gets no response. */
    tcpConnect: 127,
} as const satisfies Readonly<Record<string, Range>>;
