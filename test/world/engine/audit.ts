/** The invariant of every simulated command: each disruption was announced, each stored drift printed, no list too long, no refresh failed, and the roster was right. */
import assert from "node:assert/strict";
import { type Drift, isClusterDrift } from "../../../provider/model/drift";
import { describeDrift, parseReportedDrift, parseStoredDrift } from "../../../provider/model/drift-sentences";
import type { RawObject } from "../../../provider/model/raw-object";
import type { SimEvent } from "../sim";
import type { SimWorld } from "../sim/model/world";
import type { Command } from "./command";
import { disruptionOf } from "./disruptions";

const audits = new WeakMap<SimWorld, Audit>();

/** The stacks of a simulation share one audit, because a host cannot tell whose request it receives. */
export function auditOf(world: SimWorld): Audit {
    const audit = audits.get(world) ?? new Audit(world);
    audits.set(world, audit);
    return audit;
}

class Audit {
    /** Receives the violations at the end of a command. */
    report = (violations: readonly string[]): void => assert.fail(violations.join("\n"));
    private readonly running = new Set<Command>();
    /** Killed commands whose provider has been resumed. */
    private readonly orphans = new Set<Command>();
    private readonly violations = new Set<string>();

    constructor(private readonly world: SimWorld) {
        world.events.auditor = (event) => this.requireAnnouncement(event);
    }

    begin(command: Command): void {
        this.running.add(command);
    }

    addOrphan(command: Command): void {
        this.orphans.add(command);
    }

    /** `overdue`: see `RosterOracle`. */
    end(command: Command, overdue: readonly RawObject[]): void {
        this.running.delete(command);
        const own = isOtherRelease(command)
            ? []
            : [unprintedDrift, failedRefreshes, longLists].flatMap((find) => find(command));
        const violations = [...this.violations, ...own, ...command.oracle.findViolations(this.world, overdue)];
        this.violations.clear();
        if (violations.length > 0) this.report(violations);
    }

    private requireAnnouncement(event: SimEvent): void {
        const disruption = disruptionOf(event, this.world);
        if (disruption === undefined) return;
        const commands = [...this.running, ...[...this.orphans].filter(({ openSteps }) => openSteps > 0)];
        // Without a Pulumi command, the request is from the `restore` command or from a test.
        if (commands.length === 0 || commands.some(isOtherRelease)) return;
        if (commands.some(({ announcements }) => announcements.covers(disruption))) return;
        const { kind, host } = disruption;
        const effects = commands.flatMap(({ announcements }) => announcements.effectsOn(host));
        this.violations.add(`unannounced ${kind} of ${host.name}, after ${effects.join(" | ") || "no Effect line"}`);
    }
}

function isOtherRelease({ options }: Command): boolean {
    return options.release !== undefined;
}

function failedRefreshes({ failures }: Command): string[] {
    return failures.flatMap(({ node, method, error }) =>
        method === "read" ? `failed refresh of ${node}: ${error?.message}` : [],
    );
}

/** The end of an abridged list. */
const OMISSION = /[,;] \d+ more\b/;
/** Twenty items, and the few clauses of the sentence around them. */
const MAX_PARTS = 24;

/** Inputs and commands to paste are exempt. They are in backticks, or on lines that are indented by four spaces. */
function longLists({ announcements: { lines }, failures }: Command): string[] {
    return [...lines, ...failures.map(({ error }) => error?.message ?? "")].flatMap((message) => {
        const text = message.replace(/^ {4}.*\n?|`[^`\n]*`/gm, "");
        const sentences = text.split(OMISSION).flatMap((part) => part.split(/\n|\. /));
        const clauses = sentences.flatMap((sentence) => sentence.split("; "));
        const isLong =
            /(?:^ {2}.*\n){21} {2}/m.test(text) ||
            sentences.some((sentence) => sentence.split("; ").length > MAX_PARTS) ||
            clauses.some((clause) => clause.split(", ").length > MAX_PARTS);
        return isLong ? [`long list in: ${message}`] : [];
    });
}

/** A long first line is broken at a space or a semicolon. */
export function wordsOf(text: string): string {
    return text.replace(/[;\s]+/g, " ");
}

/** A fault of the cluster may be printed for any resource. Drift that `up` does not repair must be a warning. */
function unprintedDrift({ seenOutputs, announcements: { lines } }: Command): string[] {
    const warnings = lines.filter((line) => line.includes("warning: "));
    return seenOutputs.flatMap(([name, outs]) => {
        const isMissingFrom = (printed: readonly string[], entry: Drift): boolean =>
            !printed.some(
                (line) =>
                    (wordsOf(line).includes(wordsOf(describeDrift(entry))) || /: drift: .*; \d+ more$/.test(line)) &&
                    (line.startsWith(`${name}: `) || isClusterDrift(entry)),
            );
        return [
            ...parseStoredDrift(outs).filter((entry) => isMissingFrom(lines, entry)),
            ...parseReportedDrift(outs).filter((entry) => isMissingFrom(warnings, entry)),
        ].map((entry) => `unprinted drift of ${name}: ${describeDrift(entry)}`);
    });
}
