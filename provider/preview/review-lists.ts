import { rowLog } from "../basics/diagnostics";
import { type Log, prefixedLog } from "../basics/log";
import { counted, shortList } from "../basics/text";
import { withLogins } from "../inputs/controllers";
import { normalAddress } from "../model/addresses";
import { type Bag, bagOf, holdsUnknown, textOf } from "../model/bag";
import { kindOf } from "../model/inputs";
import { type DeclaredGroup, parseManifest, STORED_MANIFEST } from "../model/manifest";
import { partsOf, urnIn } from "../model/owner";
import { namedBy } from "../run/program";
import type { Run } from "../run/run";
import { diagnosticRowOf } from "../state/outputs";
import { compareGroups, type Departure, formerOwners, type GroupChange, separateControllers } from "./departures";
import { changeOfVoters, REMOVAL_OF_LOST, removalOf, RETAINED } from "./effects";
import type { PlannedChange } from "./planned-change";
import { refuseShrinking, describeTooFewControllers } from "./refusals";
import { type Outcome, type OutcomeOf, readOutcomes } from "./stored-nodes";

/**
 * Reports the hosts that were removed from the program. Pulumi does not call the provider when it previews a delete, so
 * this class compares the manifest (the list of all declared nodes) in the stored inputs with the current one. Several
 * nodes store the same manifest, so findings are deduplicated.
 */
export class ListReview {
    private readonly compared = new Set<unknown>();
    private readonly reported = new Set<string>();
    /** Changed host lists whose deletes have not been validated yet. */
    private readonly pending = new Set<GroupChange>();
    /** By component: the inputs of one of its nodes. */
    private readonly members = new Map<string | undefined, Bag>();
    /**
     * By address: the resource that declared the host in the last run (`former`), and the new resource that declares it
     * now (`created`).
     */
    private readonly former = new Map<string, string>();
    private readonly created = new Map<string, Bag>();
    private outcomes: Promise<OutcomeOf> | undefined;

    constructor(private readonly run: Run) {}

    /**
     * Call on each node's `check`, with its stored inputs as `olds`. Returns the deletes that can now be validated, and
     * throws if they would be refused. Pulumi checks nodes in any order, so a delete stays pending until both the
     * stored manifest and a remaining node of its component have been seen.
     */
    async checked(olds: Bag, inputs: Bag): Promise<PlannedChange[]> {
        const { program } = this.run;
        const host = normalAddress(textOf(inputs["host"]));
        this.members.set(program.componentOf(namedBy(inputs))?.prefix, inputs);
        // Stored inputs always include `owner`, so a resource without it is new.
        if (!("owner" in olds)) this.created.set(host, inputs);
        const hosts = "owner" in olds && STORED_MANIFEST in inputs ? await this.compare(olds, inputs) : [];
        for (const one of [host, ...hosts]) this.warnOfRename(one);
        return [...this.pending].flatMap((change) => {
            const { before, now, departures } = change;
            const seenBy = now?.isComponent === true && now.hosts.length > 0 ? this.members.get(now.prefix) : inputs;
            if (seenBy === undefined) return [];
            this.pending.delete(change);
            requireMinimum(change, program.componentOf(namedBy(seenBy))?.minControllers);
            return departures.map((one) => ({ action: "delete", kind: before.kind, ...one, seenBy }) as const);
        });
    }

    /**
     * Warns if a host moved to a new resource name without an alias. This is not an error, because the old resource may
     * never have been created.
     */
    private warnOfRename(host: string): void {
        const [former, inputs] = [this.former.get(host), this.created.get(host)];
        if (former === undefined || inputs === undefined || inputs["adopt"] === "takeOver" || !this.isNew(host)) return;
        rowLog(diagnosticRowOf(inputs), "info").warn(
            `${host} was last declared as ${JSON.stringify(partsOf(former).name)}, and no alias links the two: ` +
                'while that node exists, this one is refused. Add an alias, which also applies the new settings, or move the node as it is with `adopt: "takeOver"`.',
        );
    }

    /** Returns the addresses whose resources have left the program. */
    private async compare(olds: Bag, inputs: Bag): Promise<string[]> {
        const text = olds[STORED_MANIFEST];
        if (text === inputs[STORED_MANIFEST] || (text !== undefined && this.compared.has(text))) return [];
        this.compared.add(text);
        const current = this.run.program.groups();
        const stored = text === undefined ? this.withoutManifest(olds, current) : parseManifest(text);
        let hasStaying = false;
        for (const change of compareGroups(stored, current)) {
            if (!this.isNew(JSON.stringify(change.before))) continue;
            const erased = await this.withoutStaying(change, olds);
            hasStaying ||= erased.departures.length < change.departures.length;
            this.report(erased);
            if (erased.departures.length > 0) this.pending.add(erased);
        }
        if (!hasStaying) this.reportSeparateControllers(stored, current, olds, inputs);
        const former = formerOwners(stored, current);
        for (const [host, owner] of former) this.former.set(host, owner);
        return former.map(([host]) => host);
    }

    /**
     * Reduces `departures` to the hosts that will be erased. Hosts that have `retainOnDelete` or are no longer in the
     * state keep running, so they count as if they were still listed.
     */
    private async withoutStaying(change: GroupChange, olds: Bag): Promise<GroupChange> {
        const { before, now, departures } = change;
        if (departures.length === 0) return change;
        const outcomeOf = await (this.outcomes ??= readOutcomes(kindOf(olds["role"]), textOf(olds["owner"])));
        const withOutcome = (outcome: Outcome): Departure[] =>
            departures.filter((one) => outcomeOf(before.kind, one) === outcome);
        const [erased, retained] = [withOutcome("erased"), withOutcome("retained")];
        if (retained.length > 0) this.once(before, `no longer listed: ${namesOf(retained)} will be ${RETAINED}`);
        const staying = departures.filter((one) => !erased.includes(one)).map(({ owner }) => ({ key: owner }));
        return { before, now: now && { ...now, hosts: [...now.hosts, ...staying] }, departures: erased };
    }

    /**
     * Reconstructs the manifest for a state from an earlier release, which stored none. Only a control plane's hosts
     * can be recovered, from the `cluster.controllers` that its nodes store.
     */
    private withoutManifest(olds: Bag, current: readonly DeclaredGroup[]): DeclaredGroup[] {
        for (const pool of current.filter(({ kind, hosts }) => kind === "worker" && hosts.length === 0))
            this.warnOnce(pool, `the pool has no hosts: any worker that it still has is ${removalOf("worker")}`);
        const prefix = this.run.program.componentOf(namedBy(olds))?.prefix;
        const own = current.find((group) => group.prefix === prefix && group.isWholeCluster === true);
        if (own === undefined || own.hosts.some(({ host }) => host === undefined)) return [];
        return [
            {
                ...own,
                hosts: listedIn(olds).map((host) => ({
                    key: own.hosts.find((one) => one.host === host)?.key ?? host,
                    host,
                })),
            },
        ];
    }

    private report({ before, now, departures: all }: GroupChange): void {
        // A host is "lost" if a restore has declared it gone for good.
        const lost = all.flatMap(({ host }) => (host !== undefined && this.run.silent.isLost(host) ? [host] : []));
        if (lost.length > 0) this.once(before, `no longer listed: ${shortList(lost, 20)} will be ${REMOVAL_OF_LOST}`);
        const departures = all.filter(({ host = "" }) => !lost.includes(host));
        const { kind, hosts, isComponent } = before;
        const removal = `${namesOf(departures)} will be ${removalOf(kind === "worker" ? kind : undefined)}`;
        const isWhole = isComponent === true && departures.length === hosts.length && (now?.hosts.length ?? 0) === 0;
        if (departures.length > 0 && !isWhole) this.once(before, `no longer listed: ${removal}`);
        if (departures.length > 0 && isWhole) {
            const what = kind === "worker" ? `pool (${counted(hosts.length, "worker")})` : "control plane";
            const end =
                before.isWholeCluster === true
                    ? '. With `onDestroy: "reset"` that destroys the cluster; otherwise it is refused'
                    : "";
            this.warnOnce(before, `the whole ${what} goes: ${removal}${end}`);
        }
        if (before.isWholeCluster === true && now?.isWholeCluster === true && hosts.length !== now.hosts.length)
            this.once(now, changeOfVoters(hosts.length, now.hosts.length));
    }

    /** Reports a change in the number of standalone controllers, which belong to no component. */
    private reportSeparateControllers(
        stored: readonly DeclaredGroup[],
        current: readonly DeclaredGroup[],
        olds: Bag,
        inputs: Bag,
    ): void {
        const before = separateControllers(stored, listedIn(olds));
        const after = current.filter(({ kind, isComponent }) => kind === "controller" && isComponent !== true).length;
        if (before === undefined || before === after || holdsUnknown(inputs["cluster"])) return;
        const line = changeOfVoters(before, after);
        if (this.isNew(line)) prefixedLog("control plane").line(line, "quiet");
    }

    private once(group: DeclaredGroup, line: string): void {
        if (this.isNew(group.prefix + line)) logOf(group).line(line, "quiet");
    }

    private warnOnce(group: DeclaredGroup, warning: string): void {
        if (this.isNew(group.prefix + warning)) logOf(group).warn(warning);
    }

    private isNew(finding: string): boolean {
        return !this.reported.has(finding) && Boolean(this.reported.add(finding));
    }
}

function namesOf(departures: readonly Departure[]): string {
    return shortList(
        departures.map(({ owner, host }) => host ?? partsOf(owner).name),
        20,
    );
}

function requireMinimum({ before, now }: GroupChange, minControllers: number | undefined): void {
    if (now?.isWholeCluster !== true || minControllers === undefined) return;
    const refusal = refuseShrinking(before.hosts.length, now.hosts.length, minControllers);
    if (refusal !== undefined) throw refusal;
    if (now.hosts.length < minControllers)
        logOf(now).warn(
            `only an unhealthy controller can leave: ${describeTooFewControllers(now.hosts.length, minControllers)}`,
        );
}

/** The known addresses in a node's `cluster.controllers`. */
export function listedIn(node: Bag): string[] {
    const { controllers } = bagOf(withLogins(node)["cluster"]);
    return Array.isArray(controllers) ? controllers.map((one) => textOf(bagOf(one)["host"])) : [];
}

function logOf({ prefix, kind, isComponent }: DeclaredGroup): Log {
    if (isComponent !== true) return rowLog(diagnosticRowOf({ owner: prefix, role: kind }), "info");
    const { stack, parents, name } = partsOf(prefix.slice(0, -1));
    return rowLog({ name, urn: urnIn(stack, parents, name) }, "info");
}
