/** What a user may expect of one command, from the lines that it has printed so far and from the engine's steps. */
import type { SimHost } from "../sim";
import type { SimWorld } from "../sim/model/world";
import type { Disruption, DisruptionKind } from "./disruptions";
import { isScript } from "./events";

/** A removal does all of this, and so does a join that is rolled back. */
const REMOVAL: readonly DisruptionKind[] = ["drain", "restart", "erasure"];

const VOCABULARY: readonly (readonly [RegExp, readonly DisruptionKind[]])[] = [
    [/k0s restarts|may restart k0s|(?<!not )\b(restarted|upgraded)\b/, ["restart"]],
    [/(?<!not )\bdrained\b/, ["drain"]],
    [/REBOOTED/, ["restart", "reboot"]],
    [/ERASED|the interrupted join is resumed/, REMOVAL],
];

export function announcedBy(effect: string): DisruptionKind[] {
    if (/k0s keeps running|only stored/.test(effect)) return [];
    return VOCABULARY.flatMap(([words, kinds]) => (words.test(effect) ? kinds : []));
}

export class Announcements {
    readonly lines: string[] = [];
    private readonly announced = new Map<SimHost, readonly DisruptionKind[]>();
    private readonly machines = new Map<string, SimHost | undefined>();

    constructor(private readonly world: SimWorld) {}

    /** `declared` is the resource's `host` in the program. Pulumi deletes the node unless that is the same machine. */
    addStored(name: string, stored: unknown, declared: unknown): void {
        const [before, after] = [this.resolve(stored), this.resolve(declared)];
        this.machines.set(name, before ?? after);
        if (before !== after) this.add(before, REMOVAL);
    }

    /** The node keeps its peer address even if its `host`, such as an elastic IP, leads to another machine by now. */
    addDelete({ host, peerAddress }: Readonly<Record<string, unknown>> = {}): void {
        for (const address of [host, peerAddress]) this.add(this.resolve(address), REMOVAL);
    }

    /** The adoption of a running node that the provider did not install announces nothing. */
    addCreate(address: unknown): void {
        const host = this.resolve(address);
        const installations = this.world.events.all.filter(isScript("install-service"));
        if (host?.units.daemon === undefined || installations.some((event) => event.host === host.name))
            this.add(host, REMOVAL);
    }

    /** Lines of progress announce nothing. A node without a resource has no `diff`, so a line must begin with its name. */
    addLine(line: string): void {
        this.lines.push(line);
        const [, resource = "", effect = ""] = /^(\S+): .*\. Effect: (.*)/s.exec(line) ?? [];
        if (effect !== "") return this.add(this.machines.get(resource), announcedBy(effect));
        // The first operation after a kill does this, possibly before the controller's `diff` (safety.md 42).
        this.add(this.resolve(/warning: (\S+) is rolled back to .*: k0s restarts/.exec(line)?.[1]), ["restart"]);
        const [, name = ""] = /^(\S+): warning: .*ERASED/s.exec(line) ?? [];
        // A successor may have the name of its dead predecessor, so the address decides.
        const address = line.split(` ${name} (`)[1]?.replace(/\).*/s, "");
        if (address !== undefined || !this.machines.has(name)) this.add(this.resolve(address ?? name), REMOVAL);
    }

    covers({ host, kind }: Disruption): boolean {
        return this.announced.get(host)?.includes(kind) === true;
    }

    /** True if the resource's update has warned that its repair needs more than was announced. */
    isRepairDeferred(name: string): boolean {
        return this.lines.some(
            (line) => line.startsWith(`${name}: warning: update deferred: `) && line.includes("has not announced"),
        );
    }

    /** The lines in which `diff` has described the host's node. */
    effectsOn(host: SimHost): string[] {
        return this.lines.filter(
            (line) => line.includes("Effect: ") && this.machines.get(line.replace(/: .*/s, "")) === host,
        );
    }

    private add(host: SimHost | undefined, kinds: readonly DisruptionKind[]): void {
        if (host !== undefined) this.announced.set(host, [...(this.announced.get(host) ?? []), ...kinds]);
    }

    private resolve(address: unknown): SimHost | undefined {
        return typeof address === "string" ? this.world.network.resolve(address) : undefined;
    }
}
