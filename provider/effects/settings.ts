/**
 * A controller's settings that the cluster has yet to prove (safety.md 39). That controller's update reaches the verdict,
 * and rolls them back. This entry ends the trials that no update is left to judge.
 */
import {
    CLUSTER_BASELINE_ANNOTATION,
    type ClusterBaseline,
    parseClusterBaseline,
} from "../decide/settings/cluster-checks";
import { parseResourceAnnotation } from "../decide/identity/recorded-nodes";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../lock/leases";
import { parseAllRecords } from "../lock/records";
import { haveCommonAddress } from "../model/addresses";
import { otherDrift } from "../model/drift";
import { RECONFIGURE } from "../model/host";
import { endTrial, reportLastingHarm } from "../stages/health/cluster-trial";
import type { Effect } from "./effect";

const TRIAL_DRIFT = otherDrift("the cluster has not passed its checks since a change of k0s settings");

interface OpenTrial extends ClusterBaseline {
    readonly peerAddress: string;
    /** No controller has an unfinished change of settings, so the trial concerns all of them. */
    readonly isAbandoned: boolean;
}

export const settingsEffect: Effect<OpenTrial> = {
    kind: "settings",
    async find(source) {
        const members = await source.etcdMembers();
        if (members.length === 0) return [];
        const baseline = parseClusterBaseline((await source.clusterAnnotations())[CLUSTER_BASELINE_ANNOTATION]);
        if (baseline === undefined) return [];
        const records = (await source.leases(LOCK_NAMESPACE, LOCK_SELECTOR)).flatMap(parseAllRecords);
        const owners = new Set<unknown>(records.filter(({ kind }) => kind === RECONFIGURE).map(({ owner }) => owner));
        const changing = members.filter((member) => owners.has(parseResourceAnnotation(member)["owner"]));
        const isAbandoned = changing.length === 0;
        return (isAbandoned ? members : changing).map(({ peerAddress = "" }) => ({
            peerAddress,
            record: { ...baseline, peerAddress, isAbandoned },
            drift: TRIAL_DRIFT,
        }));
    },
    async assess(operation, trial, occasion) {
        const isDue = trial.isAbandoned || occasion === "unrecovered";
        if (!isDue || !haveCommonAddress([trial.peerAddress], [operation.peerAddress])) return {};
        const harm = await reportLastingHarm(operation, trial);
        return { isClusterWorking: harm.length === 0, isKubeletDown: harm.some((check) => check.startsWith("Node/")) };
    },
    settle: endTrial,
};
