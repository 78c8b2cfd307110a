/** The invariant checker of chaos.test.ts. It queries etcd, the API server and the machines, but never the provider. */
import assert from "node:assert/strict";
import { errorViolations } from "../../soak/invariants/errors";
import { assertBlank, assertClusterQuietly, eventually } from "../checks";
import { type EtcdInfo, listEtcdMemberObjects, listNames, peerUrlOf, queryEtcd } from "../inspect";
import type { Machine } from "../machines";

/** The result of one Pulumi command. */
export interface Outcome {
    /** The command was a successful `up`. */
    readonly isSuccessfulUp: boolean;
    /** The error of each node that failed. */
    readonly errors: readonly string[];
    /** No fault was active during the command. */
    readonly isUndisturbed: boolean;
    /** The names of the machines that still have a fault, and are therefore not queried. */
    readonly faulty: readonly string[];
    /** The controllers and workers that the program declares. */
    readonly controllers: readonly Machine[];
    readonly workers: readonly Machine[];
    /** The machines whose nodes the command has removed from the state. */
    readonly removed: readonly Machine[];
}

/** The cluster as the etcd member on one machine reports it. */
interface MemberView extends EtcdInfo {
    readonly machine: Machine;
}

/** k0s and the API server reflect a change in etcd within this time. */
const PROPAGATION_SECONDS = 60;

export class Checker {
    readonly violations: string[] = [];

    constructor(private readonly machines: readonly Machine[]) {}

    async check(outcome: Outcome): Promise<void> {
        this.violations.push(...outcome.errors.flatMap(errorViolations));
        const views = await this.memberViews(outcome.faulty);
        const ids = new Set(views.map(({ clusterId }) => clusterId));
        if (ids.size > 1) this.violations.push(`there are ${ids.size} clusters: ${[...ids].join(", ")}`);
        const controller = views[0]?.machine;
        if (controller === undefined) {
            if (outcome.isUndisturbed) this.violations.push("etcd lost its quorum without a fault");
            return;
        }
        await this.expect("a node still exists after it left the state", () => assertRemoved(controller, outcome));
        if (outcome.isSuccessfulUp)
            await this.expect("the cluster differs from the program after a successful up", () =>
                this.assertMatchesProgram(controller, outcome),
            );
    }

    /**
     * Returns whether the machine's disk can be erased without costing etcd its quorum: either the machine is not a
     * member, or no member is leaving and the other running members are a majority.
     */
    async canErase(machine: Machine): Promise<boolean> {
        const views = await this.memberViews();
        const [first] = views;
        if (first === undefined) return false;
        const isAnyLeaving = (await listEtcdMemberObjects(first.machine)).some(({ leave }) => leave);
        const isMember = first.members.some(({ peer }) => peer === peerUrlOf(machine));
        const others = views.filter((view) => view.machine.address !== machine.address);
        return !isMember || (!isAnyLeaving && others.length > first.members.length / 2);
    }

    /** Asserts that every member that etcd lists is running on its machine. */
    async assertAllMembersRun(): Promise<void> {
        const views = await this.memberViews();
        const running = views.map(({ machine }) => peerUrlOf(machine));
        assert.deepEqual(running.sort(), views[0]?.members.map(({ peer }) => peer).sort());
    }

    /** Returns the view of each member that has quorum. A member without quorum cannot list the members. */
    private async memberViews(skippedNames: readonly string[] = []): Promise<readonly MemberView[]> {
        const queried = this.machines.filter(({ name }) => !skippedNames.includes(name));
        const results = await Promise.allSettled(
            queried.map(async (machine) => ({ ...(await queryEtcd(machine)), machine })),
        );
        return results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    }

    private async assertMatchesProgram(
        controller: Machine,
        { controllers, workers, isUndisturbed }: Outcome,
    ): Promise<void> {
        const [first, ...others] = controllers;
        if (isUndisturbed && first !== undefined) {
            const blank = this.machines.filter((machine) => ![...controllers, ...workers].includes(machine));
            await assertClusterQuietly({ controllers: [first, ...others], workers, blank });
            return;
        }
        const { members } = await queryEtcd(controller);
        assert.deepEqual(members.map(({ peer }) => peer).sort(), controllers.map(peerUrlOf).sort());
    }

    /** Records the violation if the check keeps failing. */
    private async expect(violation: string, check: () => Promise<void>): Promise<void> {
        try {
            await eventually(PROPAGATION_SECONDS, check);
        } catch (error) {
            this.violations.push(`${violation}: ${String(error)}`);
        }
    }
}

async function assertRemoved(controller: Machine, { removed, faulty }: Outcome): Promise<void> {
    if (removed.length === 0) return;
    const { members } = await queryEtcd(controller);
    const peers = members.map(({ peer }) => peer);
    const nodes = await listNames(controller, "nodes");
    for (const machine of removed) {
        assert.ok(!peers.includes(peerUrlOf(machine)), `${machine.name} is a member`);
        assert.ok(!nodes.includes(machine.name), `${machine.name} has a Node`);
        if (!faulty.includes(machine.name)) await assertBlank([machine]);
    }
}
