import type { Verdict } from "../../../provider/decide/tables/verdicts";
import type { Topic } from "../../../provider/basics/topics";
import { RESOURCES } from "../../world/sim";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { deleteEtcdData, startStandalone } from "../../world/engine/manual-changes";
import { causeVerdict } from "../matrix/causes";
import type { AdviceCase } from "./operator";

const THREE = ["c2", "c3"];

/** etcd and the EtcdMember of c3 contradict each other. `choice` selects the runbook's commands. */
function contradiction(topic: Topic, verdict: Verdict, choice: RegExp, fate: "kept" | "deleted"): AdviceCase {
    return {
        topic,
        title: `runbook, for a controller that is ${fate} (${choice.source})`,
        running: THREE,
        async play(operator, sim) {
            const target = await operator.adopt("c3");
            causeVerdict({ sim, target, name: "c3" }, verdict);
            target.losesMemberStatus = false;
            if (fate === "deleted") operator.program.delete("c3");
            await operator.expectRefusal();
            operator.followRunbook("c3", choice);
        },
    };
}

/** Refusals about etcd membership. */
export const ETCD_CASES: readonly AdviceCase[] = [
    contradiction("member-without-cr", "VerdictHazardCRMissing", /if it is alive/, "kept"),
    contradiction("cr-status-never-written", "VerdictCRStatusNeverWritten", /if etcd lists/, "kept"),
    contradiction("cr-status-stale", "VerdictCRStatusStale", /if it stays/, "kept"),
    contradiction("cr-status-stale", "VerdictCRStatusStale", /if it goes/, "deleted"),
    contradiction("removed-out-of-band", "VerdictOOBRemovalStaleCR", /host|helper/, "kept"),
    contradiction("removed-out-of-band", "VerdictOOBRemovalStaleCR", /host|helper/, "deleted"),
    contradiction("interrupted-removal", "VerdictCorruptedRemoval", /host|helper/, "deleted"),
    contradiction("leave-in-progress", "VerdictLeaveRequested", /to keep it/, "kept"),
    contradiction("leave-in-progress", "VerdictLeaveRequested", /to let it go/, "kept"),
    contradiction("unknown-state", "VerdictUnknown", /the stale one/, "kept"),
    {
        topic: "member-without-cr",
        title: "runbook, for a machine that is gone",
        running: THREE,
        async play(operator, sim) {
            (await operator.adopt("c3", { onUnreachable: "remove-from-cluster" })).powerOff();
            sim.cluster.store.delete(RESOURCES.etcdMembers, "c3");
            operator.program.delete("c3");
            await operator.expectRefusal();
            operator.followRunbook("c3", /gone for good/);
        },
    },
    {
        topic: "member-on-wiped-host",
        title: "runbook",
        running: THREE,
        async play(operator) {
            operator.declare("c3").replaceWithBlankMachine();
            await operator.expectRefusal();
            operator.followRunbook("c3", /./);
        },
    },
    {
        topic: "ghost-member",
        title: "runbook",
        running: THREE,
        async play(operator, sim) {
            sim.getHost("c3").powerOff();
            operator.unmanaged.delete("c3");
            for (const kind of [RESOURCES.nodes, RESOURCES.etcdMembers, RESOURCES.controlNodes])
                sim.cluster.store.delete(kind, "c3");
            operator.declare("w1");
            await operator.expectRefusal();
            operator.followRunbook("c3", /./);
        },
    },
    {
        topic: "second-cluster",
        title: "runbook",
        running: THREE,
        async play(operator) {
            startStandalone(await operator.adopt("c3"));
            await operator.expectRefusal();
            operator.followRunbook("c3", /./);
        },
    },
    {
        topic: "quorum",
        title: "runbook, starting the broken controller",
        running: THREE,
        async play(operator, sim) {
            sim.getHost("c3").stopService();
            operator.declare("c4");
            await operator.expectRefusal();
            operator.followRunbook("c3", /the broken controller/);
        },
    },
    {
        topic: "quorum",
        title: "raising maxControllers",
        async play(operator) {
            operator.declare("c2", { cluster: { maxControllers: 1 } });
            await operator.expectRefusal();
            operator.declare("c2", { cluster: { [operator.quote(/raise `cluster\.(\w+)`/i)]: 2 } });
        },
    },
    {
        topic: "quorum",
        title: "lowering the minControllers of a deleted resource",
        running: THREE,
        async play(operator) {
            await operator.adopt("c3", { cluster: { minControllers: 3 } });
            operator.program.delete("c3");
            await operator.expectRefusal();
            operator.quote(/with the lower limit while the resource is still in the program/);
            await operator.adopt("c3", { cluster: { [operator.quote(/lower `cluster\.(\w+)`/)]: 2 } });
            operator.program.delete("c3");
        },
    },
    {
        topic: "lone-controller",
        title: "starting k0s",
        async play(operator) {
            const host = await operator.adopt("c1");
            host.stopService();
            host.files.remove(MARKER_PATH);
            await operator.expectRefusal();
            operator.runAdvised("c1", /`(systemctl start \w+)`/);
        },
    },
    {
        topic: "broken-installation",
        title: "runbook, for a stopped controller",
        running: THREE,
        async play(operator) {
            operator.declare("c3").stopService();
            await operator.expectRefusal();
            operator.followRunbook("c3", /if it only stopped/);
        },
    },
    {
        topic: "broken-installation",
        title: "runbook, for a controller that lost its data",
        running: THREE,
        async play(operator) {
            deleteEtcdData(operator.declare("c3"));
            await operator.expectRefusal();
            operator.followRunbook("c3", /is a controller|afterwards/);
        },
    },
];
