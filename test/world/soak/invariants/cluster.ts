/** The invariants that hold for every cluster: etcd stays safe, and the provider changes only what it owns. */
import { BACKUP_DIRECTORY } from "../../../../provider/stages/membership/backup-archive";
import { isHostChange } from "../../engine/events";
import type { SimEvent } from "../../sim";
import { NO_QUORUM } from "../../sim/invariants";
import type { SimCluster } from "../../sim/k0s/cluster";
import { ControllerDaemon } from "../../sim/k0s/controller";
import type { Checker, Invariant } from "../checker";
import { backupsStay, manualChangesStay } from "./preservation";
import { checkWrite } from "./writes";

/**
 * The provider reaches the cluster through an existing controller, the helper controller, which it need not own. A
 * helper controller may run these scripts and file transfers.
 */
const HELPER_SCRIPTS = /^(backup|list-files|token-create|token-invalidate|send )/;
const PROVIDER_LEASE = /\/namespaces\/kube-system\/leases(\/pulumi-mke-\S+)?$/;

export function clusterInvariants(checker: Checker): Invariant[] {
    const eventChecks = [checkSimulation, checkQuorum, checkJoin, checkWrite, checkForeignHost, checkStandaloneHost];
    return [
        { onEvent: (event) => eventChecks.forEach((check) => check(event, checker)) },
        manualChangesStay(checker),
        backupsStay(checker),
    ];
}

/** Reports the problems that the simulation itself has detected. */
function checkSimulation({ kind, host = "the simulation", detail }: SimEvent, checker: Checker): void {
    // A script that was truncated by a lost connection is not the provider's fault.
    if (kind === "problem" && !detail.includes("not a pulumi-mke program")) checker.report(`${host}: ${detail}`);
    // A script's own identity check found the wrong machine. The provider had time to notice that before sending it.
    if (kind === "refused" && checker.faults.mustHaveBeenNoticed)
        checker.report(`${detail} was sent to the wrong machine, ${host}`);
}

function checkQuorum({ kind, detail }: SimEvent, checker: Checker): void {
    const { sim, faults } = checker;
    if (kind !== "leader" || detail !== NO_QUORUM || faults.mayBeUnnoticed || faults.occurredDuringLeave) return;
    // With one or two voters, every restart interrupts the quorum.
    checker.require(sim.cluster.etcd.voters.length <= 2, "etcd lost its quorum without a fault");
}

function checkJoin({ kind, detail }: SimEvent, checker: Checker): void {
    if (kind !== "etcd") return;
    const { etcd } = checker.sim.cluster;
    // etcd lists a member without a name until the member has started.
    const joiners = etcd.members.filter(({ name, learner }) => learner || name === "");
    checker.require(joiners.length <= 1, `${joiners.length} members joined at the same time`);
    const dead = etcd.voters.filter(({ id, name }) => name !== "" && !etcd.isAlive(id)).map(({ name }) => name);
    const isNewMember = /^\S+ unstarted/.test(detail);
    if (isNewMember && !checker.faults.mayBeUnnoticed)
        checker.require(dead.length === 0, `a member joined while ${dead.join(", ")} was down`);
}

function checkForeignHost(event: SimEvent, checker: Checker): void {
    const { kind, detail, host } = event;
    const [, node] = [...checker.faults.foreignNodes].find(([{ name }]) => name === host) ?? [];
    const isFileTransfer = kind === "stream";
    if (node === undefined || (!isFileTransfer && !isHostChange(event))) return;
    const isHelping = node.isInCluster && (HELPER_SCRIPTS.test(detail) || isBackupCopy(event));
    const isAdopting = node.mayBeAdopted === true && detail !== "reset";
    checker.require(isHelping || isAdopting, `${detail} ran on ${host}, which is a foreign machine`);
}

/** A removal moves its host's backups to another controller, and deletes the temporary file on failure. */
function isBackupCopy({ detail, values }: SimEvent): boolean {
    const path = values?.["FILE"] ?? values?.["FILES"] ?? detail;
    if (detail === "make-directories") return values?.["DIRECTORIES"]?.includes(BACKUP_DIRECTORY) === true;
    return /^(upload-|take |write-file|remove-files)/.test(detail) && path.includes(`${BACKUP_DIRECTORY}/`);
}

/** A controller that serves a second cluster must not be changed, unless it was stopped or has rejoined. */
function checkStandaloneHost(event: SimEvent, checker: Checker): void {
    const { sim, faults } = checker;
    const daemon = [...faults.standaloneHosts].find(({ name }) => name === event.host)?.units.daemon;
    const cluster = daemon instanceof ControllerDaemon ? daemon.cluster : undefined;
    if (daemon === undefined || cluster === sim.cluster || faults.mayBeUnnoticed) return;
    const isWrite = event.kind === "api-write" && !isHarmlessWrite(event, cluster);
    if (isWrite || event.kind === "stream" || isHostChange(event))
        checker.report(`${event.detail} reached ${event.host}, which serves a cluster of its own`);
}

/**
 * Two writes are harmless: taking a lock, because the provider checks the cluster again under the lock, and a write
 * that specifies a UID unknown to this cluster, because the API server rejects it.
 */
function isHarmlessWrite({ detail, values }: SimEvent, cluster: SimCluster | undefined): boolean {
    const [, uid] = /"uid":"([^"]+)"/.exec(values?.["body"] ?? "") ?? [];
    const isKnown = cluster?.store.all().some(({ metadata }) => metadata.uid === uid) === true;
    return PROVIDER_LEASE.test(detail) || (uid !== undefined && !isKnown);
}
