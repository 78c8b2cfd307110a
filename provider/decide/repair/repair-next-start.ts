/** Decides which of the problems of a node's next start an update repairs, and which it only reports. */
import { isDeepStrictEqual } from "node:util";
import { listFields, readField, withField } from "../../model/settings/config-fields";
import type { HostFacts } from "../../model/host";
import type { StartProblem, StartRepair } from "../../model/machine/next-start";
import { type RawObject, objectOrEmpty } from "../../model/raw-object";
import { findDifferingFields, QUOTA_RISK } from "../declared/config";
import { versionsOfStoredNode } from "../host/known-versions";
import { findStartProblems } from "../host/next-start";
import { findChangedNodeName, hostRenameDrift } from "../identity/renamed-host";
import { mergeRepairs, type Repair, type RepairSituation, reportOnly } from "./repair-plan";

/** What is known of a node besides its host's facts. */
interface NodeHistory {
    readonly knownVersions: readonly string[];
    readonly installFlags: readonly string[];
    /** pulumi-mke wrote the service and k0s.yaml. */
    readonly isJoined: boolean;
    /** Another controller has the cluster's k0s.yaml, and no other tool manages that file. */
    readonly canInheritConfig: boolean;
}

const NO_HISTORY: NodeHistory = { knownVersions: [], installFlags: [], isJoined: false, canInheritConfig: false };

/** Adds the problems of the next start to the node's other repairs. */
export function withStartRepair(otherRepairs: Repair, situation: RepairSituation): Repair {
    const { host, state, cluster, nodeName } = situation;
    if (otherRepairs.action === "finish" || otherRepairs.action === "rebuild") return otherRepairs;
    const newName = findChangedNodeName(host, nodeName);
    const repair =
        newName === undefined
            ? otherRepairs
            : mergeRepairs(otherRepairs, reportOnly([hostRenameDrift(newName, nodeName)]));
    const planned = planStartRepair(host, {
        knownVersions: versionsOfStoredNode(situation),
        installFlags: situation.installFlags,
        isJoined: state.origin === "joined" || state.origin === "rebuilt",
        canInheritConfig: !cluster.mke && cluster.members.length > 1,
    });
    // These problems must not cause an update that would be refused.
    const nextStart = situation.isClusterBusy === true ? { ...planned, repairs: [] } : planned;
    const { problems, repairs } = nextStart;
    if (problems.length === 0) return repair;
    const own: Repair = {
        ...reportOnly(problems.filter((problem) => !repairs.includes(problem)).map(({ drift }) => drift)),
        drift: repairs.map(({ drift }) => drift),
        action: repairs.length === 0 ? "nothing" : "adopt",
    };
    return { ...repair, ...mergeRepairs(repair, own), nextStart };
}

/** Without `history`, plans for a node that is being adopted. */
export function planStartRepair(host: HostFacts, history = NO_HISTORY): StartRepair {
    const { knownVersions } = history;
    const problems = findStartProblems(host, knownVersions, history.installFlags);
    return { problems, repairs: problems.filter((problem) => isRepairable(problem, host, history)), knownVersions };
}

function isRepairable({ kind }: StartProblem, { nextStart }: HostFacts, history: NodeHistory): boolean {
    switch (kind) {
        case "disabled":
        case "binary-mode":
            return true;
        // A version that only the kubelet has reported names no build.
        case "binary-missing":
            return nextStart?.pid !== undefined || history.knownVersions[0]?.endsWith("+k0s") === false;
        // Another tool's service may have had settings that the running process does not show.
        case "unit-missing":
        case "unit-masked":
            return history.isJoined && nextStart?.runningArgs !== undefined && nextStart.hasHiddenArgs !== true;
        case "config-missing":
        case "config-invalid":
            return history.isJoined && history.canInheritConfig;
        default:
            return false;
    }
}

/**
 * The helper controller may already have the fields that the program has changed from `applied` to `desired`. Gives
 * them their `running` values, so that the change is applied afterwards, with its checks and its restart.
 */
export function withoutPendingFields(
    inherited: RawObject,
    {
        running,
        applied,
        desired,
    }: Readonly<Record<"running" | "applied", unknown>> & { readonly desired?: RawObject | undefined },
): RawObject {
    return listFields(desired)
        .filter(({ path, value }) => path[0] === "spec" && !isDeepStrictEqual(readField(applied, path), value))
        .reduce((config, { path }) => withField(config, path, readField(running, path)), inherited);
}

/**
 * A new k0s.yaml must keep the manual changes that an update would not undo either. A stopped controller has no `running`
 * configuration, and takes only etcd's quota from the helper controller's.
 */
export function withoutRiskyFields(
    inherited: RawObject,
    { running, helper, applied }: Readonly<Record<"running" | "helper" | "applied", unknown>>,
    etcdSize: number | undefined,
): RawObject {
    const config = objectOrEmpty(running ?? helper);
    return findDifferingFields(listFields(applied), { config }, [], etcdSize)
        .filter(
            ({ risk, path }) => risk === QUOTA_RISK || (risk !== undefined && readField(running, path) !== undefined),
        )
        .reduce((result, { path }) => withField(result, path, readField(config, path)), inherited);
}

/**
 * The settings that a controller would lose with the k0s.yaml `restored`, which it inherits from the helper controller.
 * `running` has the configurations that the two have loaded. These include k0s's defaults, so only a difference between
 * them shows a setting of the controller's own.
 */
export function findLostSettings(
    restored: unknown,
    running: { readonly own: unknown; readonly helper: unknown },
): string[] {
    const names = [...listFields(running.own), ...listFields(running.helper)]
        .map(({ path }) => ({ name: path.join("."), path, own: readField(running.own, path) }))
        .filter(
            ({ name, path, own }) =>
                name.startsWith("spec.") && !isDeepStrictEqual(own, readField(running.helper, path)),
        )
        // By default, k0s lists the host's own addresses.
        .filter(({ name, path }) => name !== "spec.api.sans" || readField(restored, path) !== undefined)
        .filter(({ path, own }) => !isDeepStrictEqual(own, readField(restored, path)))
        .map(({ name }) => name);
    return [...new Set(names)];
}
