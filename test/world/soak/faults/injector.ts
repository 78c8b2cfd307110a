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
/** A repeated entry is more likely. An orphan is a provider process that outlives its killed engine. */
const INTERRUPTIONS = ["kill", "kill", "kill", "kill", "orphan", "orphan", "suspension"] as const;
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

    /** Injects a random fault now. `currentHost` is the host that an operation is working on. */
    inject(currentHost?: SimHost): void {
        if (!this.isEnabled) return;
        const { sim, random, checker, options } = this.trial;
        const focus = options.planted?.focus;
        // Faults on blank machines rarely matter. Hosts named `x…` belong to another cluster and get no faults.
        const includesBlank = random.chance(0.1);
        const ownHosts = sim.hosts.filter(({ name }) => !name.startsWith("x"));
        const eligible = ownHosts.filter(({ units }) => includesBlank || units.installed !== undefined);
        const preferred = currentHost ?? eligible.find(({ name }) => name === this.recentHost);
        const hosts = preferred !== undefined && random.chance(0.5) ? [preferred] : eligible;
        // Without quorum, the provider can do nothing and the trial tests little.
        const mayLoseQuorum = focus === undefined && random.chance(0.15);
        const isManaged = ({ name }: SimHost): boolean => this.stacks.some(({ state }) => state.has(name));
        const candidates = FAULTS.filter(({ title }) => focus?.faults?.test(title) ?? true).flatMap((fault) => {
            const targets = hosts
                .filter((host) => fault.appliesTo(host, sim, isManaged(host)))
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
        const focus = trial.options.planted?.focus;
        const interrupts = focus === undefined ? random.chance(0.35) : focus.interrupts;
        const interruption = interrupts ? random.pick(INTERRUPTIONS) : undefined;
        const triggers = Object.entries(MEMBERSHIP_TRIGGERS).filter(([name]) => focus?.triggers?.test(name) ?? true);
        const [title, matches] = random.pick(triggers);
        const count = focus?.triggers === undefined ? 1 + random.below(3) : 1;
        const stack = random.pick(this.stacks);
        const seconds = random.next() * SUSPENSION_SECONDS;
        const delay = interruption !== undefined || random.chance(0.6) ? 0 : random.next() * 20;
        this.cancelScheduled = trial.atNthEvent(count, matches, (event) => {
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

    private interrupt(stack: Stack, kind: (typeof INTERRUPTIONS)[number], seconds: number): void {
        const { trial } = this;
        const resumeAfter = (delay: number, resume: () => void): void => {
            trial.note(`the provider of ${stack.name} resumes in ${delay.toFixed(0)} s`);
            trial.sim.world.clock.after(delay, resume);
        };
        if (kind === "kill") return void trial.kill(stack);
        if (kind === "orphan") return resumeAfter(SUSPENSION_SECONDS + seconds, trial.kill(stack));
        trial.checker.faults.interruptions += 1;
        resumeAfter(2 * seconds, stack.suspend());
    }
}

function keepsQuorumWithout({ address }: SimHost, { cluster: { etcd } }: Simulation): boolean {
    const liveOthers = etcd.voters.filter(({ id, peerAddress }) => peerAddress !== address && etcd.isAlive(id));
    return liveOthers.length > etcd.voters.length / 2;
}

/** Returns the host that a script ran on, or whose Node or EtcdMember was written. */
function subjectOf({ kind, detail, host }: SimEvent, { hosts }: Simulation): SimHost | undefined {
    const subject = kind === "program" ? host : /\/(?:nodes|etcdmembers)\/([^/ ]+)$/.exec(detail)?.[1];
    return hosts.find(({ name, hostName }) => name === subject || hostName === subject);
}
