/** Describes a cluster none of whose controllers can be used, and names the next step. */
import { documentPath } from "../basics/docs-path";
import { adviceText, type ErrorDetails } from "../basics/errors";
import { haveCommonAddress } from "../model/addresses";
import type { HostFacts } from "../model/host";
import { majority } from "../model/membership/majority";
import {
    FAILED_UPGRADE_ADVICE,
    RESTORE_ADVICE,
    restoreCommand,
    SAVE_SURVIVOR_ADVICE,
} from "../model/membership/start-advice";

/**
 * - `blank`: no controller is installed.
 * - `no-data`: k0s does not respond, and its etcd database is missing.
 * - `stopped`: the service is stopped, and its etcd database exists.
 * - `running`: the service is started, but does not serve.
 * - `unreachable`: SSH does not respond.
 * - `lost`: the same, and a restore has declared the host gone.
 */
export type ControllerCondition = "blank" | "no-data" | "stopped" | "running" | "unreachable" | "lost";

export interface ControllerState {
    readonly host: string;
    /** Undefined if the failure is not an outage, as when the login is rejected or the host is in another cluster. */
    readonly condition?: ControllerCondition | undefined;
    /** All addresses of the host, if it was probed. */
    readonly addresses?: readonly string[] | undefined;
    /** The host's marker records an unfinished upgrade. */
    readonly isUpgrading?: true;
    /** The peer addresses of etcd's voters, if this controller's etcd reports that it has no leader. */
    readonly votersWithoutLeader?: readonly string[] | undefined;
}

export type Outage = Pick<ErrorDetails, "what" | "advice" | "concern">;

const RESTORE_DOCS = `${documentPath("backups.md")}#restoring`;

/** The condition of a host that SSH reaches, but whose API server or etcd is unusable. */
export function conditionOf({ units: { controller }, data, status }: HostFacts): ControllerCondition {
    if (controller === undefined) return "blank";
    if (status.state === "responding") return "running";
    // `etcdDirectories` lists custom etcd directories. If there are any, the database may be in one of them.
    if (!data.etcdDatabase && data.etcdDirectories?.length === 0) return "no-data";
    return conditionOfUnit(controller);
}

/** A unit that is starting or stopping counts as running. */
export function conditionOfUnit({ activeState }: { readonly activeState: string }): "stopped" | "running" {
    return ["inactive", "failed"].includes(activeState) ? "stopped" : "running";
}

/** Undefined if the states do not show an outage. */
export function describeOutage(states: readonly ControllerState[]): Outage | undefined {
    const controllers = states.filter(({ condition }) => condition !== "blank");
    const hostsInCondition = (wanted: ControllerCondition): string[] =>
        controllers.filter(({ condition }) => condition === wanted).map(({ host }) => host);
    // etcd's own list of voters, if any controller reported it. Without that list, each controller counts as a voter.
    const voters = states.find(({ votersWithoutLeader }) => votersWithoutLeader?.length)?.votersWithoutLeader;
    const areAllConditionsKnown =
        controllers.length > 0 && controllers.every(({ condition }) => condition !== undefined);
    if (voters === undefined && !areAllConditionsKnown) return undefined;
    if (hostsInCondition("lost").length > 0) return describeRestoredCluster(hostsInCondition("lost"));

    const running = hostsInCondition("running");
    const stopped = hostsInCondition("stopped");
    const voterCount = voters?.length ?? controllers.length;
    const quorumShortfall = majority(voterCount) - running.length - stopped.length;
    if (quorumShortfall <= 0)
        return stopped.length > 0 ? describeStoppedControllers(stopped) : describeNotServing(running, controllers);

    // Starting the stopped controllers would not restore quorum, so find out which other voters could return.
    const presentHosts = [...running, ...stopped];
    const presentAddresses = allAddressesOf(controllers.filter(({ host }) => presentHosts.includes(host)));
    const voterHosts = voters ?? controllers.map(({ host }) => host);
    const absentVoters = voterHosts.filter((host) => !haveCommonAddress([host], presentAddresses));
    const unreachable = hostsInCondition("unreachable");
    // Controllers that do not respond to SSH may still have quorum among themselves.
    if (voters === undefined && unreachable.length >= majority(voterCount)) return describeUnknownState(unreachable);
    const erased = states.filter(({ condition }) => condition === "blank" || condition === "no-data");
    const erasedAddresses = allAddressesOf(erased);
    const recoverable = absentVoters.filter((host) => !haveCommonAddress([host], erasedAddresses));
    return describeLostQuorum({ voterCount, quorumShortfall, stopped, recoverable });
}

function allAddressesOf(states: readonly ControllerState[]): string[] {
    return states.flatMap(({ host, addresses = [] }) => [host, ...addresses]);
}

function describeRestoredCluster(lostHosts: readonly string[]): Outage {
    return {
        what: `the cluster was restored without ${lostHosts.join(", ")}`,
        advice: "List the restored host among the controllers. `pulumi up` then finds the cluster there.",
    };
}

function startAdvice(stopped: readonly string[]): string {
    return `Run \`systemctl start k0scontroller\` on ${stopped.join(", ")}`;
}

function describeStoppedControllers(stopped: readonly string[]): Outage {
    return {
        what: `k0s is stopped on ${stopped.join(", ")}, with etcd's data in place`,
        advice: adviceText([
            `${startAdvice(stopped)}.`,
            "The API returns once a majority is running, so do not wait for one before starting the next.",
            "Leave them stopped only if the cluster has since been restored on another host.",
        ]),
        concern: "quorum",
    };
}

function describeNotServing(running: readonly string[], states: readonly ControllerState[]): Outage {
    return {
        what: `k0s is started on ${running.join(", ")}, but the cluster is not serving`,
        advice: adviceText([
            "If k0s has just started, wait a minute.",
            states.length === 1 && states[0]?.isUpgrading ? FAILED_UPGRADE_ADVICE : undefined,
            "Otherwise check `journalctl -u k0scontroller` on these hosts, and that a majority of etcd's " +
                "members is running and can connect to each other on port 2380.",
        ]),
        concern: "quorum",
    };
}

function describeUnknownState(unreachable: readonly string[]): Outage {
    return {
        what: `the state of the cluster is unknown: ${unreachable.join(", ")} cannot be reached by SSH`,
        advice: adviceText([
            "Name a running controller of this cluster in `cluster.controllers`, or make these hosts reachable from this machine.",
            RESTORE_ADVICE,
        ]),
    };
}

interface LostQuorum {
    readonly voterCount: number;
    /** How many more voters a majority needs, once the stopped ones are started. */
    readonly quorumShortfall: number;
    readonly stopped: readonly string[];
    /** The absent voters that may still have their data. */
    readonly recoverable: readonly string[];
}

function describeLostQuorum({ voterCount, quorumShortfall, stopped, recoverable }: LostQuorum): Outage {
    const quorumSize = majority(voterCount);
    const restoreAdvice = `restore a backup with ${restoreCommand(recoverable)} (${RESTORE_DOCS}).`;
    const startStoppedAdvice = stopped.length > 0 ? `${startAdvice(stopped)} as well.` : undefined;
    return {
        what: `etcd has lost quorum: it needs ${quorumSize} of its ${voterCount} members, and has ${quorumSize - quorumShortfall}`,
        advice:
            recoverable.length >= quorumShortfall
                ? adviceText([
                      `Bring back at least ${quorumShortfall} of ${recoverable.join(", ")} with the original disk; the ` +
                          "cluster then recovers without losing data.",
                      startStoppedAdvice,
                      SAVE_SURVIVOR_ADVICE,
                      `Only if too few can return, ${restoreAdvice}`,
                  ])
                : adviceText([
                      "Too few controllers still have etcd's data. Mount their original disks again.",
                      SAVE_SURVIVOR_ADVICE,
                      `If the disks are lost, ${restoreAdvice}`,
                  ]),
        concern: "quorum",
    };
}
