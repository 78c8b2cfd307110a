/** Chooses and injects the faults and interruptions of `--mode faults`. */
import type { Stack } from "../../engine/stack";
import { RESOURCES, type SimEvent, type SimHost, type Simulation } from "../../sim";
import { BUDGET_ANNOTATION } from "../../sim/servers/api-objects";
import type { Trial } from "../driver";
import { MACHINE_FAULTS, repairMachines } from "./machine";
import { MANUAL_FAULTS } from "./manual";
import { endTransientFaults, TRANSIENT_FAULTS } from "./transient";
import { MEMBERSHIP_TRIGGERS } from "./triggers";

const FAULTS = [...MACHINE_FAULTS, ...TRANSIENT_FAULTS, ...MANUAL_FAULTS];
/** A process is suspended for up to twice this time. */
const SUSPENSION_SECONDS = 120;

export class FaultInjector {
    /** The host of the latest fault or edit. The next fault or edit is likely to choose it again. */
    recentHost: string | undefined;
    /** An injected fault has caused damage that only an administrator can repair. */
    needsRunbook = false;
    private cancelScheduled: (() => void) | undefined;

    /** If `isEnabled` is false, commands are still interrupted, but no fault is injected. */
    constructor(
        private readonly trial: Trial,
        private readonly stacks: readonly Stack[],
        private isEnabled: boolean,
    ) {}

    /** Injects a random fault now. `current` is the host that an operation is working on. */
    inject(current?: SimHost): void {
        if (!this.isEnabled) return;
        const { sim, random, checker, options } = this.trial;
        const focus = options.planted?.focus;
        // Faults on blank machines rarely matter. Hosts named `x…` belong to another cluster and get no faults.
        const includesBlank = random.chance(0.1);
        const all = sim.hosts.filter(
            ({ name, units }) => !name.startsWith("x") && (includesBlank || units.installed !== undefined),
        );
        const preferred = current ?? all.find(({ name }) => name === this.recentHost);
        const hosts = preferred !== undefined && random.chance(0.5) ? [preferred] : all;
        // Without quorum, the provider can do nothing and the trial tests little.
        const mayLoseQuorum = focus === undefined && random.chance(0.15);
        const candidates = FAULTS.filter(({ title }) => focus?.faults?.test(title) ?? true).flatMap((fault) => {
            const targets = hosts
                .filter((host) =>
                    fault.appliesTo(
                        host,
                        sim,
                        this.stacks.some(({ state }) => state.has(host.name)),
                    ),
                )
                .filter((host) => fault.stopsMember !== true || mayLoseQuorum || keepsQuorumWithout(host, sim));
            return targets.length === 0 ? [] : [{ fault, host: random.pick(targets) }];
        });
        if (candidates.length === 0) return;
        const { fault, host } = random.pick(candidates);
        this.recentHost = host.name;
        this.needsRunbook ||= fault.needsRunbook === true;
        this.trial.recordTestedCase(`a host ${fault.title}`, `: ${host.name}`);
        checker.faults.inject(() => fault.inject(host, sim, checker.faults));
    }

    /** Schedules a fault or an interruption for a random point in a command, unless one is already scheduled. */
    schedule(): void {
        if (this.cancelScheduled !== undefined) return;
        const { trial } = this;
        const { sim, random } = trial;
        const { kills, triggers } = trial.options.planted?.focus ?? {};
        const interruption = (kills ?? random.chance(0.35)) ? random.next() : undefined;
        const [title, matches] = random.pick(
            Object.entries(MEMBERSHIP_TRIGGERS).filter(([name]) => triggers?.test(name) ?? true),
        );
        const count = triggers === undefined ? 1 + random.below(3) : 1;
        const stack = random.pick(this.stacks);
        const seconds = random.next() * SUSPENSION_SECONDS;
        const delay = interruption !== undefined || random.chance(0.6) ? 0 : random.next() * 20;
        this.cancelScheduled = trial.at(count, matches, (event) => {
            this.cancelScheduled = undefined;
            trial.note(`trigger: ${title} (${event.host})`);
            if (interruption !== undefined) return this.interrupt(stack, interruption, seconds);
            const host = subjectOf(event, sim);
            sim.world.clock.after(delay, () => this.inject(host));
        });
    }

    /** Stops injecting, and undoes every fault that does not need the runbook. */
    repairAll(): void {
        const { sim, checker } = this.trial;
        checker.faults.inject(() => {
            endTransientFaults(sim);
            for (const pod of sim.cluster.store.list(RESOURCES.pods))
                delete pod.metadata.annotations?.[BUDGET_ANNOTATION];
            repairMachines(sim, checker.faults);
        });
        this.isEnabled = false;
        this.cancelScheduled?.();
        this.trial.note("all faults are repaired");
    }

    /** `kind` is a random fraction. It selects a kill, a kill whose provider resumes later, or a suspension. */
    private interrupt(stack: Stack, kind: number, seconds: number): void {
        const { trial } = this;
        const resumeAfter = (delay: number, resume: () => void): void => {
            trial.note(`the provider of ${stack.name} resumes in ${delay.toFixed(0)} s`);
            trial.sim.world.clock.after(delay, resume);
        };
        if (kind < 4 / 7) return void trial.kill(stack);
        if (kind < 6 / 7) return resumeAfter(SUSPENSION_SECONDS + seconds, trial.kill(stack));
        trial.checker.faults.interruptions += 1;
        resumeAfter(2 * seconds, stack.suspend());
    }
}

function keepsQuorumWithout({ address }: SimHost, { cluster: { etcd } }: Simulation): boolean {
    const others = etcd.voters.filter(({ id, peerAddress }) => peerAddress !== address && etcd.isAlive(id));
    return others.length > etcd.voters.length / 2;
}

/** Returns the host that a script ran on, or whose Node or EtcdMember was written. */
function subjectOf({ kind, detail, host }: SimEvent, { hosts }: Simulation): SimHost | undefined {
    const subject = kind === "program" ? host : /\/(?:nodes|etcdmembers)\/([^/ ]+)$/.exec(detail)?.[1];
    return hosts.find(({ name, hostName }) => name === subject || hostName === subject);
}
