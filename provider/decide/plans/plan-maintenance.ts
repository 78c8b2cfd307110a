import { memberAt } from "../../model/addresses";
import { type NodeInputs, kindOf } from "../../model/inputs";
import { MAINTENANCE_ANNOTATION, type Maintenance, requestsMaintenance } from "../../model/maintenance";
import { nodeNamed } from "../../model/named";
import { markerOf } from "../state/identity";
import { refuseRenamingRestart } from "../state/renamed";
import {
    blockersOf,
    canMovePods,
    installedVersion,
    isSettled,
    type Upgrade,
    type UpgradeSituation,
} from "./plan-upgrade";
import { type Refusal, refuse } from "./refusal";

export const PLANNING_MAINTENANCE = "planning the maintenance";

/** How many completed IDs a host remembers. */
const REMEMBERED_IDS = 20;

export type MaintenanceSituation = Omit<UpgradeSituation, "target"> & {
    readonly inputs: Pick<NodeInputs, "maintenance">;
    /** The inputs of the node's last successful run. */
    readonly previous: Pick<NodeInputs, "maintenance">;
};

/** Adds what is left of the maintenance to the node's upgrade, so that both share one drain (safety.md 34). */
export function withMaintenance(
    situation: MaintenanceSituation,
    upgrade: Upgrade | undefined,
): Upgrade | Refusal | undefined {
    const maintenance = remainingMaintenance(situation);
    const plan = maintenance && (upgrade ?? withoutNewVersion(situation));
    if (maintenance === undefined || plan === undefined) return upgrade;
    if (!isDisruptive(maintenance)) return { ...plan, maintenance };
    const refusal = refuseRenamingRestart(situation.host, situation.nodeName) ?? refuseUnprovableReboot(situation);
    if (refusal !== undefined) return { ...refusal, stage: PLANNING_MAINTENANCE };
    return {
        ...plan,
        maintenance,
        drain: canMovePods(situation),
        blockers: plan.restart ? plan.blockers : blockersOf(situation),
    };
}

function refuseUnprovableReboot({ host, inputs }: MaintenanceSituation): Refusal | undefined {
    if (host.bootId !== undefined || inputs.maintenance?.reboot === "never") return undefined;
    const refusal = refuse("the host has no /proc/sys/kernel/random/boot_id, so a reboot could not be proven", []);
    return { ...refusal, advice: 'Set `maintenance.reboot: "never"` for this node.' };
}

export function describeMaintenance({ from }: Maintenance, nodeName: string): string {
    if (from === "nothing") return `records that ${nodeName} has already been maintained`;
    if (from === "release") return `returns ${nodeName} to service after an unfinished maintenance`;
    return from === "commands" ? `maintains ${nodeName}` : `resumes the maintenance of ${nodeName}`;
}

/** True if the node may go down. */
export function isDisruptive(maintenance: Maintenance | undefined): boolean {
    return maintenance?.from === "commands" || maintenance?.from === "reboot";
}

/** Undefined if the node needs an ordinary repair first. */
function withoutNewVersion(situation: MaintenanceSituation): Upgrade | undefined {
    const { host, inputs } = situation;
    const [version, binary] = [installedVersion(host), host.units[kindOf(inputs.role)]?.args[0]];
    if (version === undefined || binary === undefined || !isSettled(situation)) return undefined;
    return {
        ...{ kind: "upgrade", keepsVersion: true, from: version, to: version, binary },
        ...{ restart: false, drain: false, isFirst: false, blockers: [] },
    };
}

function remainingMaintenance(situation: MaintenanceSituation): Maintenance | undefined {
    const { host, inputs, previous } = situation;
    const { maintenance: wanted } = inputs;
    const { done = [], current } = markerOf(host)?.maintenance ?? {};
    // With the stored ID among them, reverting the program to it maintains no node again.
    const ids = [...done, previous.maintenance?.id, wanted?.id].filter((id) => id !== undefined);
    const completed = { done: [...new Set(ids)].slice(-REMEMBERED_IDS) };
    const isRequested = requestsMaintenance(previous, inputs);
    if (wanted !== undefined && wanted.id === current?.id) {
        if (current.bootId === undefined) return { from: "commands", completed };
        const mayReboot = wanted.reboot !== "never" && current.bootId === host.bootId;
        return { from: mayReboot ? "reboot" : "verify", completed };
    }
    if (wanted !== undefined && isRequested && !done.includes(wanted.id)) return { from: "commands", completed };
    if (hasUnfinishedMaintenance(situation)) return { from: "release", completed };
    return isRequested ? { from: "nothing", completed } : undefined;
}

/** A restored backup can bring the annotation back without the host's record. */
export function hasUnfinishedMaintenance({
    host,
    cluster,
    nodeName,
    peerAddress,
}: Pick<UpgradeSituation, "host" | "cluster" | "nodeName" | "peerAddress">): boolean {
    const member = memberAt(cluster.members, peerAddress);
    const object = member && cluster.etcdMembers.find(({ memberId }) => memberId === member.id);
    const { annotations = {} } = nodeNamed(cluster.nodes, nodeName) ?? object ?? {};
    return markerOf(host)?.maintenance?.current !== undefined || MAINTENANCE_ANNOTATION in annotations;
}
