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
/** The highest acceptable ratio of `backupWithBundle` to `backup`, and of `twoToOne` to `threeToTwo`. */
const GOAL = 1.5;

/** All values are in seconds. */
export interface MembershipTimings {
    readonly backup: number;
    readonly backupWithBundle: number;
    readonly threeToTwo: number;
    readonly twoToOne: number;
}

/**
 * Removes two controllers, and then backs up the third. The second removal is the slow case: it removes the controller
 * that holds k0s's leader Lease.
 */
export async function measureMembership(layout: Layout, engine: Engine, k0s: K0sBinary): Promise<MembershipTimings> {
    const leader = await findK0sLeader(layout.controllers);
    const survivor =
        layout.controllers.find((machine) => machine !== leader) ?? assert.fail("there is only one controller");
    const shrinkTo = (...kept: Machine[]): Promise<number> => {
        const [first = survivor, ...others] = layout.controllers.filter((machine) => kept.includes(machine));
        return secondsOf(() => engine.up(clusterProgram({ ...layout, controllers: [first, ...others] }, k0s)));
    };
    const threeToTwo = await shrinkTo(survivor, leader);
    const twoToOne = await shrinkTo(survivor);
    const backup = await timeBackup(survivor);
    // containerd is paused, so that k0s cannot import the file. Like an image layer, random data does not compress.
    await runOn(survivor, `pkill -STOP -x containerd; head -c 450M /dev/urandom >${BUNDLE}; sync`);
    const timings = { threeToTwo, twoToOne, backup, backupWithBundle: await timeBackup(survivor) };
    console.error(`pulumi up: ${JSON.stringify(timings)}`);
    return timings;
}

export function membershipFigures(runs: readonly MembershipTimings[]): Figure[] {
    const medianOf = (field: keyof MembershipTimings): number => median(runs.map((timings) => timings[field]));
    const common = { unit: "s", goal: GOAL };
    return [
        ratio("membership backup beside a 450 MB bundle on real k0s", {
            ...common,
            measured: medianOf("backupWithBundle"),
            baseline: medianOf("backup"),
            baselineName: "without",
        }),
        ratio("two controllers to one on real k0s", {
            ...common,
            measured: medianOf("twoToOne"),
            baseline: medianOf("threeToTwo"),
            baselineName: "three to two",
        }),
    ];
}

async function findK0sLeader(controllers: Layout["controllers"]): Promise<Machine> {
    const holderOf = (lease: string): Promise<string> =>
        runOn(controllers[0], `k0s kubectl -n kube-node-lease get lease ${lease} -o jsonpath={.spec.holderIdentity}`);
    const leader = await holderOf("k0s-endpoint-reconciler");
    const holders = await Promise.all(controllers.map(({ name }) => holderOf(`k0s-ctrl-${name}`)));
    return controllers[holders.indexOf(leader)] ?? assert.fail("k0s has no leader");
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
    const request = { ...paths, directory: "/var/lib/pulumi-mke/backups", keep: 5, files: [], omitBundles: true };
    const backUp = (): Promise<unknown> =>
        host.backUp({ ...request, name: `${randomUUID()}-before-add` }, Deadline.afterSeconds(600));
    try {
        await backUp();
        return await secondsOf(backUp);
    } finally {
        closeAll();
    }
}
