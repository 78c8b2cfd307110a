/** Plays one situation with at most one glitch, and checks the invariants. */
import { isCordon, isEviction, isReset, serviceActionOf } from "../../engine/events";
import { isCordoned, memberAt } from "../../engine/queries";
import { Scene } from "../../engine/scene";
import { withSimulation } from "../../engine/setup";
import type { Patch } from "../../engine/simulated-process";
import { invariantViolations } from "../../sim/invariants";
import { Random } from "../../sim/model/random";
import type { SimRequest } from "../../sim/model/requests";
import { forbidForwarding, hardenedConnection } from "../../support/hardened-access";
import { READ_ONLY_SCRIPTS } from "../../support/read-only-scripts";
import { BRIEF_SECONDS, REQUEST_GLITCHES, TIMED_GLITCHES } from "./glitches";
import { firstHostsOf, type Situation } from "./situation";

export interface Glitch {
    /** A key of `REQUEST_GLITCHES` or `TIMED_GLITCHES`. */
    readonly name: string;
    /** The index of the request at which it strikes. */
    readonly at: number;
    /** Only a timed glitch has a duration and a host. */
    readonly seconds?: number;
    readonly host?: string;
}

export interface PlayedSituation extends Situation {
    /** The hosts forbid port forwarding, and are reached with `openSsh.client` and `tunnel`. */
    readonly isHardened?: boolean;
}

export interface Trial {
    readonly requests: readonly SimRequest[];
    readonly errors: string;
    /** The run succeeded or, if a guard objects, failed with that guard's error. */
    readonly isAsExpected: boolean;
    /** The first hosts that were reset, or have lost their Node or their etcd member. */
    readonly removed: readonly string[];
    /** The situation's `premise` did not last until the drain. */
    readonly hasLostPremise: boolean;
    /** What the run has broken, whatever the run without the glitch does. */
    readonly violations: readonly string[];
}

/** Long enough for every Node and pod to be past its grace period, and for every glitch to end. */
const SETTLE_SECONDS = 120;

export function isBrief({ seconds = 0 }: Pick<Glitch, "seconds">): boolean {
    return seconds <= BRIEF_SECONDS;
}

export function isRead({ type, what }: SimRequest): boolean {
    if (type === "api") return what.startsWith("GET ");
    if (type === "etcd") return /^(memberList|status|range|alarm)$/i.test(what);
    return type === "dial" || READ_ONLY_SCRIPTS.has(what);
}

/** Requires virtual time. The same arguments give the same requests, up to the glitch. */
export async function play(situation: PlayedSituation, glitch?: Glitch, patches?: readonly Patch[]): Promise<Trial> {
    // Each simulated provider process has added a listener, which would keep it in memory.
    for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners("error");
    // The provider's locks add jitter, and Kubernetes truncates its timestamps to seconds.
    const jitter = new Random(1);
    Math.random = () => jitter.next();
    await new Promise((resolve) => setTimeout(resolve, 60_000 - (Date.now() % 60_000)));
    return withSimulation({ seed: 1, patches }, async (sim, stack) => {
        const start = { plain: true, balancer: "nlb", ...situation.start } as const;
        const hardened = situation.isHardened && {
            all: { ...start.all, connection: hardenedConnection(sim, stack.bastion.port) },
        };
        const scene = await Scene.adopt(sim, stack, { ...start, ...hardened });
        if (hardened) forbidForwarding(sim);
        await situation.prepare?.(scene);
        await scene.wait(SETTLE_SECONDS);
        return new Run(scene, situation, glitch).play();
    });
}

/** The invariants that compare a trial with the same situation without a glitch. */
export function violationsOf(trial: Trial, glitch: Glitch, baseline: Trial): string[] {
    const mustKeep = isBrief(glitch) && !trial.hasLostPremise;
    const removed = mustKeep ? trial.removed.filter((name) => !baseline.removed.includes(name)) : [];
    const request = baseline.requests[glitch.at];
    const isFailedRead = glitch.name in REQUEST_GLITCHES && request !== undefined && isRead(request);
    return [
        ...removed.map((name) => `removed ${name}, which the run without the glitch keeps`),
        ...trial.violations,
        ...(isFailedRead && !trial.isAsExpected
            ? [`one failed read changed the result: ${trial.errors || "success"}`]
            : []),
    ];
}

class Run {
    private readonly requests: SimRequest[] = [];
    private readonly violations: string[] = [];
    private hasLostPremise = false;
    private isDraining = false;
    private glitchedAt: number | undefined;

    constructor(
        private readonly scene: Scene,
        private readonly situation: Situation,
        private readonly glitch: Glitch | undefined,
    ) {}

    async play(): Promise<Trial> {
        const { scene, situation } = this;
        const { edit, options, refusal } = situation;
        const hosts = firstHostsOf(situation).filter((name) => !scene.erased.includes(name));
        const usable = hosts.filter((name) => !isCordoned(scene.node(name)));
        const partsBefore = hosts.map((name) => this.countParts(name));
        const givenViolations = situation.startsBroken ? invariantViolations(scene.sim.world) : [];
        const stopCounting = scene.sim.world.requests.intercept((request) => {
            if (this.requests.push(request) - 1 === this.glitch?.at) this.strike(this.glitch);
            if (!this.isDraining && situation.premise?.(scene) === false) this.hasLostPremise = true;
            return undefined;
        });
        scene.on((event) => {
            if (isCordon(event) || event.kind === "etcd-write" || serviceActionOf(event) === "stop")
                this.isDraining = true;
            if (isEviction(event) && situation.evictsNothing && this.isBrief)
                this.violations.push(`evicted a pod, which the guard must prevent: ${event.detail}`);
            if (isReset(event)) this.checkReset(event.host ?? "");
        });
        // Without the preview, which would hide the update's own guards.
        const errors = await (situation.command?.(scene) ?? scene.tryUp(edit, options));
        stopCounting();
        await scene.wait(SETTLE_SECONDS);

        const isAsExpected = refusal?.test(errors) ?? errors === "";
        const removed = hosts.filter(
            (name, index) => scene.erased.includes(name) || this.countParts(name) !== partsBefore[index],
        );
        if (this.isBrief) this.checkEnd(errors, removed, usable);
        this.checkCluster(errors, givenViolations);
        const { requests, hasLostPremise, violations } = this;
        return { requests, errors, isAsExpected, removed, hasLostPremise, violations };
    }

    private get isBrief(): boolean {
        return isBrief(this.glitch ?? {});
    }

    private strike({ name, host = "", seconds = 0 }: Glitch): void {
        const { sim } = this.scene;
        this.glitchedAt = sim.now;
        const failure = REQUEST_GLITCHES[name]?.failure;
        if (failure === undefined) return TIMED_GLITCHES[name]?.start(this.scene, sim.getHost(host), seconds);
        const end = sim.world.requests.intercept(() => {
            end();
            return failure;
        });
    }

    /** Counts the host's Node and its etcd member. */
    private countParts(name: string): number {
        const { sim } = this.scene;
        return [this.scene.node(name), memberAt(sim.getHost(name), sim)].filter(Boolean).length;
    }

    /** A host that is reset is reachable, and no situation gives a volume up. */
    private checkReset(name: string): void {
        const host = this.scene.sim.getHost(name);
        for (const { options, claims, pods } of this.scene.apps.all) {
            if ([...claims.disks.values()].includes(name))
                this.violations.push(`erased ${name} with the volume of ${options.name}`);
            if (this.isBrief && options.kind !== "DaemonSet" && pods.some((pod) => pod.runsOn(host)))
                this.violations.push(`erased ${name} under a running pod of ${options.name}`);
        }
    }

    private checkEnd(errors: string, removed: readonly string[], usable: readonly string[]): void {
        const { scene } = this;
        for (const name of usable)
            if (isCordoned(scene.node(name))) this.violations.push(`left ${name} cordoned: ${errors}`);
        for (const name of removed.filter((candidate) => !scene.erased.includes(candidate)))
            if (errors === "" && scene.sim.getHost(name).powered)
                this.violations.push(`succeeded without resetting ${name}`);
    }

    private checkCluster(errors: string, givenViolations: readonly string[]): void {
        const { sim, apps } = this.scene;
        // A glitch that stops the only member, or one of two, takes the quorum with it.
        const ownLoss = `etcd had no quorum at ${this.glitchedAt?.toFixed(1) ?? ""} s`;
        // After a failure, a stopped member or its objects may await the next run.
        const mayRemain = (violation: string): boolean => errors !== "" && /is a ghost|is of no member/.test(violation);
        this.violations.push(
            ...invariantViolations(sim.world).filter(
                (violation) => violation !== ownLoss && !givenViolations.includes(violation) && !mayRemain(violation),
            ),
            ...apps.all.flatMap(({ claims }) => claims.contents.staleReads.map((read) => `stale data: ${read}`)),
        );
    }
}
