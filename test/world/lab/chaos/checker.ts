/** The invariant checker of chaos.test.ts. It queries etcd, the API server and the machines, but never the provider. */
import assert from "node:assert/strict";
import { errorViolations } from "../../soak/invariants/errors";
import { assertClusterQuietly, eventually } from "../checks";
import { listEtcdMemberObjects, queryEtcd, listNames, type EtcdInfo, leftoversOn } from "../inspect";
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
    readonly gone: readonly Machine[];
}

interface MemberView extends EtcdInfo {
    readonly by: Machine;
}

/** k0s and the API server reflect a change in etcd within this time. */
const PROPAGATION_SECONDS = 60;

export class Checker {
    readonly violations: string[] = [];

    constructor(private readonly machines: readonly Machine[]) {}

    async check(outcome: Outcome): Promise<void> {
        this.violations.push(...outcome.errors.flatMap(errorViolations));
        const etcds = await this.etcds(outcome.faulty);
        const ids = new Set(etcds.map(({ clusterId }) => clusterId));
        if (ids.size > 1) this.violations.push(`there are ${ids.size} clusters: ${[...ids].join(", ")}`);
        const [seenFrom] = etcds;
        if (seenFrom === undefined) {
            if (outcome.isUndisturbed) this.violations.push("etcd lost its quorum without a fault");
            return;
        }
        await this.expect("a node still exists after it left the state", () => assertGone(seenFrom.by, outcome));
        if (outcome.isSuccessfulUp)
            await this.expect("a successful up did not reach the program", () =>
                this.assertReached(seenFrom.by, outcome),
            );
    }

    /**
     * Returns whether the machine's disk can be erased without costing etcd its quorum: either the machine is not a
     * member, or no member is leaving and the other running members are a majority.
     */
    async canLose({ address }: Machine): Promise<boolean> {
        const etcds = await this.etcds([]);
        const [first] = etcds;
        if (first === undefined) return false;
        const isLeaving = (await listEtcdMemberObjects(first.by)).some(({ leave }) => leave);
        const isMember = first.members.some(({ peer }) => peer === peerOf({ address }));
        const others = etcds.filter(({ by }) => by.address !== address);
        return !isMember || (!isLeaving && others.length > first.members.length / 2);
    }

    /** Asserts that every member that etcd lists is running on its machine. */
    async assertAllServe(): Promise<void> {
        const etcds = await this.etcds([]);
        const [first] = etcds;
        assert.deepEqual(etcds.map(({ by }) => peerOf(by)).sort(), first?.members.map(({ peer }) => peer).sort());
    }

    /** Returns the view of each member that has quorum. A member without quorum cannot list the members. */
    private async etcds(faulty: readonly string[]): Promise<readonly MemberView[]> {
        const asked = this.machines
            .filter(({ name }) => !faulty.includes(name))
            .map(async (by) => {
                try {
                    return [{ ...(await queryEtcd(by)), by }];
                } catch {
                    return [];
                }
            });
        return (await Promise.all(asked)).flat();
    }

    private async assertReached(seenFrom: Machine, { controllers, workers, isUndisturbed }: Outcome): Promise<void> {
        const [first, ...others] = controllers;
        if (isUndisturbed && first !== undefined) {
            const blank = this.machines.filter((machine) => ![...controllers, ...workers].includes(machine));
            await assertClusterQuietly({ controllers: [first, ...others], workers, blank });
            return;
        }
        const { members } = await queryEtcd(seenFrom);
        assert.deepEqual(members.map(({ peer }) => peer).sort(), controllers.map(peerOf).sort());
    }

    private async expect(what: string, check: () => Promise<void>): Promise<void> {
        try {
            await eventually(PROPAGATION_SECONDS, check);
        } catch (error) {
            this.violations.push(`${what}: ${String(error)}`);
        }
    }
}

async function assertGone(seenFrom: Machine, { gone, faulty }: Outcome): Promise<void> {
    if (gone.length === 0) return;
    const { members } = await queryEtcd(seenFrom);
    const peers = members.map(({ peer }) => peer);
    const nodes = await listNames(seenFrom, "nodes");
    for (const machine of gone) {
        assert.ok(!peers.includes(peerOf(machine)), `${machine.name} is a member`);
        assert.ok(!nodes.includes(machine.name), `${machine.name} has a Node`);
        if (!faulty.includes(machine.name)) assert.deepEqual(await leftoversOn(machine), [], machine.name);
    }
}

function peerOf({ address }: Pick<Machine, "address">): string {
    return `https://${address}:2380`;
}
