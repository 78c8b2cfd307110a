/**
 * Measures controller removals on a running lab cluster of three controllers, and the "membership backup" that the
 * provider takes before it changes etcd's members.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { closeAll, openHost } from "../../../provider/adapters/ssh/pool";
import { Deadline } from "../../../provider/basics/deadline";
import { completeInputs } from "../../../provider/inputs/check";
import { clusterProgram, type K0sBinary, type Layout } from "../lab/from-blank";
import { type Machine, labKey, runOn } from "../lab/machines";
import type { Engine } from "../support/engine";
import { secondsOf } from "./measure";
import { type Figure, median, ratio } from "./figures";

/** A large image bundle. Membership backups omit bundles, so it must hardly slow them down. */
const BUNDLE = "/var/lib/k0s/images/bench.tar";
const BACKUP_GOAL = { maxRatio: 1.5, baselineName: "without", unit: "s" };
const REMOVAL_GOAL = { maxRatio: 1.5, baselineName: "three to two", unit: "s" };

/** All values are in seconds. */
export type MembershipTimings = Record<"backup" | "backupWithBundle" | "threeToTwo" | "twoToOne", number>;

/**
 * Removes two controllers, and then backs up the third. The second removal is the slow case: it removes the controller
 * that holds k0s's leader Lease.
 */
export async function measureMembership(layout: Layout, engine: Engine, k0s: K0sBinary): Promise<MembershipTimings> {
    const leader = await findK0sLeader(layout.controllers);
    const survivor = layout.controllers.find((machine) => machine !== leader);
    assert.ok(survivor, "the cluster has only one controller");
    const timeShrinkTo = (...remaining: Machine[]) => {
        // The remaining controllers keep their order in the program.
        const [first = survivor, ...rest] = layout.controllers.filter((machine) => remaining.includes(machine));
        return secondsOf(() => engine.up(clusterProgram({ ...layout, controllers: [first, ...rest] }, k0s)));
    };
    const threeToTwo = await timeShrinkTo(survivor, leader);
    const twoToOne = await timeShrinkTo(survivor);
    const backup = await timeBackup(survivor);
    // containerd is paused, so that k0s cannot import the file. Like an image layer, random data does not compress.
    await runOn(survivor, `pkill -STOP -x containerd; head -c 450M /dev/urandom >${BUNDLE}; sync`);
    const timings = { threeToTwo, twoToOne, backup, backupWithBundle: await timeBackup(survivor) };
    console.error(`pulumi up: ${JSON.stringify(timings)}`);
    return timings;
}

export function membershipFigures(runs: readonly MembershipTimings[]): Figure[] {
    const [backup, backupWithBundle] = [median(runs, "backup"), median(runs, "backupWithBundle")];
    return [
        ratio("membership backup beside a 450 MiB bundle on real k0s", backupWithBundle, backup, BACKUP_GOAL),
        ratio("two controllers to one on real k0s", median(runs, "twoToOne"), median(runs, "threeToTwo"), REMOVAL_GOAL),
    ];
}

/** The leader is the controller whose own Lease has the same holder identity as k0s's leader Lease. */
async function findK0sLeader(controllers: Layout["controllers"]): Promise<Machine> {
    const holderOf = (lease: string) =>
        runOn(controllers[0], `k0s kubectl -n kube-node-lease get lease ${lease} -o jsonpath={.spec.holderIdentity}`);
    const leaderIdentity = await holderOf("k0s-endpoint-reconciler");
    const holders = await Promise.all(controllers.map(({ name }) => holderOf(`k0s-ctrl-${name}`)));
    return controllers[holders.indexOf(leaderIdentity)] ?? assert.fail("k0s has no leader");
}

/**
 * Times the second of two backups. The first also hashes the new bundle, which is normally hashed earlier, when the
 * `files` input uploads it.
 */
async function timeBackup(machine: Machine): Promise<number> {
    const { connection } = completeInputs("controller", { connection: { user: "root", privateKey: await labKey() } });
    const machineId = (await runOn(machine, "cat /etc/machine-id")).trim();
    const host = openHost(machine.address, connection).bindToMachine({ machineId });
    const paths = { k0sPath: "/usr/local/bin/k0s", dataDir: "/var/lib/k0s" };
    const request = {
        ...paths,
        directory: "/var/lib/pulumi-mke/backups",
        keep: 5,
        files: [],
        bundles: "omit" as const,
    };
    const backUp = () => host.backUp({ ...request, name: `${randomUUID()}-before-add` }, Deadline.afterSeconds(600));
    try {
        await backUp();
        return await secondsOf(backUp);
    } finally {
        closeAll();
    }
}
