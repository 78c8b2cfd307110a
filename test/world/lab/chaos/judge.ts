import assert from "node:assert/strict";
import { assertSound, eventually } from "../checks";
import { etcdMembersSeenFrom, etcdSeenFrom, namesOf, type SeenEtcd, tracesOn } from "../inspect";
import type { Machine } from "../machines";

/** What a command of Pulumi came to. */
export interface Outcome {
    /** An `up` that succeeded. */
    readonly hasReached: boolean;
    /** One for each node that failed. */
    readonly errors: readonly string[];
    /** Nothing went wrong meanwhile, nor does now. */
    readonly isQuiet: boolean;
    /** Machines that cannot be asked. */
    readonly inTrouble: readonly string[];
    /** Of the program. */
    readonly controllers: readonly Machine[];
    readonly workers: readonly Machine[];
    /** Machines whose nodes the state had before, and has no more. */
    readonly gone: readonly Machine[];
}

interface Served extends SeenEtcd {
    readonly by: Machine;
}

/** As the provider's own errors begin: `<stage> on <host>: ` or `<stage>: `. */
const CLEAR = /^[a-z`][^\n]{0,90}?: \S/;
const CRASH =
    /\b(TypeError|ReferenceError|RangeError|SyntaxError)\b|is not a function|Cannot read prop|undefined|\[object /;
/** Seconds in which k0s and the API server follow etcd. */
const FOLLOWING = 60;

/** Asks etcd, the API and the machines, never the provider, and collects what must not be. */
export class Judge {
    readonly violations: string[] = [];

    constructor(private readonly machines: readonly Machine[]) {}

    async judge(outcome: Outcome): Promise<void> {
        for (const error of outcome.errors) {
            if (!CLEAR.test(error) || CRASH.test(error)) this.violations.push(`an error that is not clear: ${error}`);
            if (/\nNothing was changed on this node\.$/.test(error))
                this.violations.push(`an error without a next step: ${error}`);
        }
        const etcds = await this.etcds(outcome.inTrouble);
        const ids = new Set(etcds.map(({ clusterId }) => clusterId));
        if (ids.size > 1) this.violations.push(`there are ${ids.size} clusters: ${[...ids].join(", ")}`);
        const [seenFrom] = etcds;
        if (seenFrom === undefined) {
            if (outcome.isQuiet) this.violations.push("etcd has no majority, and nothing took it");
            return;
        }
        await this.expect("a node is there that left the state", () => assertGone(seenFrom.by, outcome));
        if (outcome.hasReached) await this.expect("a success is none", () => this.assertReached(seenFrom.by, outcome));
    }

    /** A majority of disks stays, whatever else is about to happen to etcd. */
    async canLose({ address }: Machine): Promise<boolean> {
        const etcds = await this.etcds([]);
        const [first] = etcds;
        if (first === undefined) return false;
        const isLeaving = (await etcdMembersSeenFrom(first.by)).some(({ leave }) => leave);
        const isMember = first.members.some(({ peer }) => peer === peerOf({ address }));
        const others = etcds.filter(({ by }) => by.address !== address);
        return !isMember || (!isLeaving && others.length > first.members.length / 2);
    }

    /** Each member that etcd lists is served by its machine. */
    async assertAllServe(): Promise<void> {
        const etcds = await this.etcds([]);
        const [first] = etcds;
        assert.deepEqual(etcds.map(({ by }) => peerOf(by)).sort(), first?.members.map(({ peer }) => peer).sort());
    }

    /** Those that have a majority: none tells its members without one. */
    private async etcds(inTrouble: readonly string[]): Promise<readonly Served[]> {
        const asked = this.machines
            .filter(({ name }) => !inTrouble.includes(name))
            .map(async (by) => {
                try {
                    return [{ ...(await etcdSeenFrom(by)), by }];
                } catch {
                    return [];
                }
            });
        return (await Promise.all(asked)).flat();
    }

    private async assertReached(seenFrom: Machine, { controllers, workers, isQuiet }: Outcome): Promise<void> {
        const [first, ...others] = controllers;
        if (isQuiet && first !== undefined) {
            const blank = this.machines.filter((machine) => ![...controllers, ...workers].includes(machine));
            await assertSound({ controllers: [first, ...others], workers, blank });
            return;
        }
        const { members } = await etcdSeenFrom(seenFrom);
        assert.deepEqual(members.map(({ peer }) => peer).sort(), controllers.map(peerOf).sort());
    }

    private async expect(what: string, check: () => Promise<void>): Promise<void> {
        try {
            await eventually(FOLLOWING, check);
        } catch (error) {
            this.violations.push(`${what}: ${String(error)}`);
        }
    }
}

async function assertGone(seenFrom: Machine, { gone, inTrouble }: Outcome): Promise<void> {
    if (gone.length === 0) return;
    const { members } = await etcdSeenFrom(seenFrom);
    const peers = members.map(({ peer }) => peer);
    const nodes = await namesOf(seenFrom, "nodes");
    for (const machine of gone) {
        assert.ok(!peers.includes(peerOf(machine)), `${machine.name} is a member`);
        assert.ok(!nodes.includes(machine.name), `${machine.name} has a Node`);
        if (!inTrouble.includes(machine.name)) assert.deepEqual(await tracesOn(machine), [], machine.name);
    }
}

function peerOf({ address }: Pick<Machine, "address">): string {
    return `https://${address}:2380`;
}
