import type { SimEvent, SimHost, Simulation } from "../sim";
import type { Dice } from "./dice";
import { isSpare } from "./fault";
import { FAULTS } from "./faults";
import type { Judge } from "./judge";
import { type Moment, MOMENTS } from "./moments";
import type { Focus } from "./planted-faults";
import type { Stack } from "../engine/stack";

/** Simulated seconds for which a process is suspended, up to twice as many. */
const PAUSE = 120;

/** What is to happen in the midst of the next command. */
interface Ambush {
    readonly moment: Moment;
    /** How many such moments pass before. */
    count: number;
    readonly action: (about: SimHost | undefined) => void;
}

/** Whom things happen to. */
interface Subjects {
    readonly sim: Simulation;
    readonly stacks: readonly Stack[];
    readonly judge: Judge;
    readonly focus: Focus | undefined;
}

/** All that goes wrong in one life: faults of machines, deeds of people, and processes that end or sleep. */
export class Mishaps {
    /** Titles of what struck. */
    readonly struck: string[] = [];
    /** What something just happened to. */
    recent: string | undefined;
    kills = 0;
    needsPerson = false;
    private ambush: Ambush | undefined;

    constructor(
        private readonly subjects: Subjects,
        private readonly dice: Dice,
        private readonly tell: (what: string) => void,
        /** Whether machines fail at all. */
        private mayStrike: boolean,
    ) {}

    /** From now on nothing goes wrong any more. */
    end(): void {
        this.mayStrike = false;
        this.ambush = undefined;
    }

    saw(event: SimEvent): void {
        const { ambush } = this;
        if (ambush === undefined || !ambush.moment.fits(event)) return;
        ambush.count -= 1;
        if (ambush.count >= 0) return;
        this.ambush = undefined;
        this.tell(`once ${ambush.moment.title} (${event.host})`);
        ambush.action(this.aboutWhom(event));
    }

    /** For the next command, unless one still waits for its moment. */
    lieInWait(): void {
        this.ambush ??= this.newAmbush();
    }

    /** `about`: what an operation is just working on. */
    strike(about?: SimHost): void {
        if (!this.mayStrike) return;
        const { dice } = this;
        const { sim, stacks, judge, focus } = this.subjects;
        const isOurs = ({ name }: SimHost): boolean => stacks.some(({ state }) => state.has(name));
        // Little comes of what happens to machines that nobody uses.
        const mayBeBlank = dice.chance(0.1);
        const ours = sim.hosts.filter(
            ({ name, units }) => !name.startsWith("x") && (mayBeBlank || units.installed !== undefined),
        );
        const subject = about ?? ours.find(({ name }) => name === this.recent);
        const near = subject !== undefined && dice.chance(0.5) ? [subject] : ours;
        // Where a majority is down nothing can be done, and little is learned.
        const maySink = focus === undefined && dice.chance(0.15);
        const possible = matching(FAULTS, focus?.faults).flatMap((fault) => {
            const hosts = near.filter(
                (host) =>
                    fault.fits(host, sim, isOurs(host)) && (fault.isDown !== true || maySink || isSpare(host, sim)),
            );
            return hosts.length === 0 ? [] : [{ fault, host: dice.pick(hosts) }];
        });
        if (possible.length === 0) return;
        const { fault, host } = dice.pick(possible);
        this.recent = host.name;
        this.tell(`${host.name} ${fault.title}`);
        this.struck.push(fault.title);
        this.needsPerson ||= fault.needsPerson === true;
        judge.excuse(() => fault.strike(host, sim, judge));
    }

    private newAmbush(): Ambush {
        const { dice } = this;
        const { sim, focus } = this.subjects;
        const isKill = focus?.kills ?? dice.chance(0.35);
        const kind = isKill ? dice.next() * 0.35 : 1;
        const moment = dice.pick(matching(MOMENTS, focus?.moments));
        const count = focus?.moments === undefined ? Math.floor(dice.next() * 3) : 0;
        const stack = dice.pick(this.subjects.stacks);
        const seconds = dice.next() * PAUSE;
        if (kind < 0.2) return { moment, count, action: () => this.kill(stack) };
        if (kind < 0.3) return { moment, count, action: () => this.kill(stack, PAUSE + seconds) };
        if (kind < 0.35) return { moment, count, action: () => this.pause(stack, 2 * seconds) };
        const later = dice.chance(0.6) ? 0 : dice.next() * 20;
        return { moment, count, action: (about) => sim.world.clock.after(later, () => this.strike(about)) };
    }

    /** `wakesUpAfter`: its process was only suspended, and goes on in the midst of what the next one does. */
    private kill(stack: Stack, wakesUpAfter?: number): void {
        this.kills += 1;
        this.tell(`${stack.name} is ${wakesUpAfter === undefined ? "killed" : "suspended, and given up"}`);
        const goOn = stack.suspend();
        stack.kill();
        this.subjects.judge.forget();
        if (wakesUpAfter === undefined) return;
        this.subjects.sim.world.clock.after(wakesUpAfter, () => {
            this.tell(`what was ${stack.name} goes on`);
            goOn();
        });
    }

    private pause(stack: Stack, seconds: number): void {
        this.kills += 1;
        this.tell(`${stack.name} is suspended for ${seconds.toFixed(0)} s`);
        this.subjects.sim.world.clock.after(seconds, stack.suspend());
    }

    private aboutWhom({ kind, what, host }: SimEvent): SimHost | undefined {
        const [, named] =
            kind === "program" ? [undefined, host] : (/\/(?:nodes|etcdmembers)\/([^/ ]+)$/.exec(what) ?? []);
        return this.subjects.sim.hosts.find(({ name, hostName }) => name === named || hostName === named);
    }
}

function matching<T extends { readonly title: string }>(all: readonly T[], pattern: RegExp | undefined): readonly T[] {
    return pattern === undefined ? all : all.filter(({ title }) => pattern.test(title));
}
