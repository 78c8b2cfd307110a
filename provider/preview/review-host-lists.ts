import { rowLog } from "../basics/diagnostics";
import { type Log, prefixedLog } from "../basics/log";
import { formatCount, shortList } from "../basics/text";
import { expandControllers } from "../inputs/controllers";
import { normalizeAddress } from "../model/addresses";
import { type Bag, bagOf, containsUnknown, stringify } from "../model/bag";
import { nodeKindOf } from "../model/inputs";
import { type DeclaredGroup, parseManifest, MANIFEST_INPUT } from "../model/manifest";
import { parseOwner, buildUrn } from "../model/owner";
import { parseResourceId } from "../run/program";
import type { Run } from "../run/run";
import { diagnosticRowOf } from "../state/outputs";
import {
    compareGroups,
    type Departure,
    findFormerOwners,
    type GroupChange,
    countStandaloneControllers,
} from "./departures";
import { describeVoterChange, LOST_HOST_EFFECT, describeRemoval, RETAINED_EFFECT } from "./effects";
import type { PlannedChange } from "./planned-change";
import { refuseShrinking, describeTooFewControllers } from "./refusals";
import { type DepartureOutcome, type OutcomeLookup, readDepartureOutcomes } from "./stored-nodes";

/**
 * Reports the hosts that were removed from the program. Pulumi does not call the provider when it previews a delete, so
 * this class compares the manifest (the list of all declared nodes) in the stored inputs with the current one. Several
 * nodes store the same manifest, so findings are deduplicated.
 */
export class HostListReview {
    private readonly comparedManifests = new Set<unknown>();
    private readonly reportedFindings = new Set<string>();
    /** Changed host lists whose deletes have not been validated yet. */
    private readonly pendingChanges = new Set<GroupChange>();
    /** By component: the inputs of one of its nodes. */
    private readonly inputsByComponent = new Map<string | undefined, Bag>();
    /** A host that is in both of these maps has moved from a deleted resource to a new one. */
    private readonly formerOwnerByHost = new Map<string, string>();
    private readonly newInputsByHost = new Map<string, Bag>();
    private outcomes: Promise<OutcomeLookup> | undefined;

    constructor(private readonly run: Run) {}

    /**
     * Call on each node's `check`, with its stored inputs as `olds`. Returns the deletes that can now be validated, and
     * throws if they would be refused. Pulumi checks nodes in any order, so a delete stays pending until both the
     * stored manifest and a remaining node of its component have been seen.
     */
    async afterCheck(olds: Bag, inputs: Bag): Promise<PlannedChange[]> {
        const { program } = this.run;
        const host = normalizeAddress(stringify(inputs["host"]));
        this.inputsByComponent.set(program.componentOf(parseResourceId(inputs))?.prefix, inputs);
        // Stored inputs always include `owner`, so a resource without it is new.
        if (!("owner" in olds)) this.newInputsByHost.set(host, inputs);
        const departedHosts =
            "owner" in olds && MANIFEST_INPUT in inputs ? await this.compareManifests(olds, inputs) : [];
        for (const entry of [host, ...departedHosts]) this.warnOfRename(entry);
        return [...this.pendingChanges].flatMap((change) => {
            const { storedGroup, currentGroup, departures } = change;
            const remainingNodeInputs =
                currentGroup?.isComponent === true && currentGroup.hosts.length > 0
                    ? this.inputsByComponent.get(currentGroup.prefix)
                    : inputs;
            if (remainingNodeInputs === undefined) return [];
            this.pendingChanges.delete(change);
            requireMinControllers(change, program.componentOf(parseResourceId(remainingNodeInputs))?.minControllers);
            return departures.map(
                (entry) => ({ action: "delete", kind: storedGroup.kind, ...entry, remainingNodeInputs }) as const,
            );
        });
    }

    /**
     * Warns if a host moved to a new resource name without an alias. This is not an error, because the old resource may
     * never have been created.
     */
    private warnOfRename(host: string): void {
        const [formerOwner, inputs] = [this.formerOwnerByHost.get(host), this.newInputsByHost.get(host)];
        if (
            formerOwner === undefined ||
            inputs === undefined ||
            inputs["adopt"] === "takeOver" ||
            !this.markReportedIfNew(host)
        )
            return;
        rowLog(diagnosticRowOf(inputs), "info").warn(
            `${host} was last declared as ${JSON.stringify(parseOwner(formerOwner).name)}, and no alias links the two: ` +
                'while that node exists, this one is refused. Add an alias, which also applies the new settings, or move the node as it is with `adopt: "takeOver"`.',
        );
    }

    /** Returns the addresses whose resources have left the program. */
    private async compareManifests(olds: Bag, inputs: Bag): Promise<string[]> {
        const storedManifest = olds[MANIFEST_INPUT];
        if (
            storedManifest === inputs[MANIFEST_INPUT] ||
            (storedManifest !== undefined && this.comparedManifests.has(storedManifest))
        )
            return [];
        this.comparedManifests.add(storedManifest);
        const current = this.run.program.groups();
        const stored =
            storedManifest === undefined ? this.reconstructManifest(olds, current) : parseManifest(storedManifest);
        let hasSurvivingHosts = false;
        for (const change of compareGroups(stored, current)) {
            if (!this.markReportedIfNew(JSON.stringify(change.storedGroup))) continue;
            const erased = await this.keepErasedDepartures(change, olds);
            hasSurvivingHosts ||= erased.departures.length < change.departures.length;
            this.reportGroupChange(erased);
            if (erased.departures.length > 0) this.pendingChanges.add(erased);
        }
        if (!hasSurvivingHosts) this.reportStandaloneControllers(stored, current, olds, inputs);
        const formerOwners = findFormerOwners(stored, current);
        for (const [host, owner] of formerOwners) this.formerOwnerByHost.set(host, owner);
        return formerOwners.map(([host]) => host);
    }

    /**
     * Reduces `departures` to the hosts that will be erased. Hosts that have `retainOnDelete` or are no longer in the
     * state keep running, so they count as if they were still listed.
     */
    private async keepErasedDepartures(change: GroupChange, olds: Bag): Promise<GroupChange> {
        const { storedGroup, currentGroup, departures } = change;
        if (departures.length === 0) return change;
        const outcomeOf = await (this.outcomes ??= readDepartureOutcomes(
            nodeKindOf(olds["role"]),
            stringify(olds["owner"]),
        ));
        const withOutcome = (outcome: DepartureOutcome): Departure[] =>
            departures.filter((entry) => outcomeOf(storedGroup.kind, entry) === outcome);
        const [erased, retained] = [withOutcome("erased"), withOutcome("retained")];
        if (retained.length > 0)
            this.logOnce(storedGroup, `no longer listed: ${formatDepartures(retained)} will be ${RETAINED_EFFECT}`);
        const survivingHosts = departures
            .filter((entry) => !erased.includes(entry))
            .map(({ owner }) => ({ key: owner }));
        return {
            storedGroup,
            currentGroup: currentGroup && { ...currentGroup, hosts: [...currentGroup.hosts, ...survivingHosts] },
            departures: erased,
        };
    }

    /**
     * Reconstructs the manifest for a state from an earlier release, which stored none. Only a control plane's hosts
     * can be recovered, from the `cluster.controllers` that its nodes store.
     */
    private reconstructManifest(olds: Bag, current: readonly DeclaredGroup[]): DeclaredGroup[] {
        for (const pool of current.filter(({ kind, hosts }) => kind === "worker" && hosts.length === 0))
            this.warnOnce(pool, `the pool has no hosts: any worker that it still has is ${describeRemoval("worker")}`);
        const prefix = this.run.program.componentOf(parseResourceId(olds))?.prefix;
        const controlPlane = current.find((group) => group.prefix === prefix && group.isWholeCluster === true);
        if (controlPlane === undefined || controlPlane.hosts.some(({ host }) => host === undefined)) return [];
        return [
            {
                ...controlPlane,
                hosts: listedControllerHosts(olds).map((host) => ({
                    key: controlPlane.hosts.find((entry) => entry.host === host)?.key ?? host,
                    host,
                })),
            },
        ];
    }

    private reportGroupChange({ storedGroup, currentGroup, departures: allDepartures }: GroupChange): void {
        // A host is "lost" if a restore has declared it gone for good.
        const lostHosts = allDepartures.flatMap(({ host }) =>
            host !== undefined && this.run.unresponsiveHosts.isLost(host) ? [host] : [],
        );
        if (lostHosts.length > 0)
            this.logOnce(storedGroup, `no longer listed: ${shortList(lostHosts, 20)} will be ${LOST_HOST_EFFECT}`);
        const departures = allDepartures.filter(({ host = "" }) => !lostHosts.includes(host));
        const { kind, hosts, isComponent } = storedGroup;
        const removal = `${formatDepartures(departures)} will be ${describeRemoval(kind === "worker" ? kind : undefined)}`;
        const isWholeGroupRemoved =
            isComponent === true && departures.length === hosts.length && (currentGroup?.hosts.length ?? 0) === 0;
        if (departures.length > 0 && !isWholeGroupRemoved) this.logOnce(storedGroup, `no longer listed: ${removal}`);
        if (departures.length > 0 && isWholeGroupRemoved) {
            const groupLabel = kind === "worker" ? `pool (${formatCount(hosts.length, "worker")})` : "control plane";
            const destroyNote =
                storedGroup.isWholeCluster === true
                    ? '. With `onDestroy: "reset"` that destroys the cluster; otherwise it is refused'
                    : "";
            this.warnOnce(storedGroup, `the whole ${groupLabel} goes: ${removal}${destroyNote}`);
        }
        if (
            storedGroup.isWholeCluster === true &&
            currentGroup?.isWholeCluster === true &&
            hosts.length !== currentGroup.hosts.length
        )
            this.logOnce(currentGroup, describeVoterChange(hosts.length, currentGroup.hosts.length));
    }

    /** Reports a change in the number of standalone controllers, which belong to no component. */
    private reportStandaloneControllers(
        stored: readonly DeclaredGroup[],
        current: readonly DeclaredGroup[],
        olds: Bag,
        inputs: Bag,
    ): void {
        const before = countStandaloneControllers(stored, listedControllerHosts(olds));
        const after = current.filter(({ kind, isComponent }) => kind === "controller" && isComponent !== true).length;
        if (before === undefined || before === after || containsUnknown(inputs["cluster"])) return;
        const line = describeVoterChange(before, after);
        if (this.markReportedIfNew(line)) prefixedLog("control plane").line(line, "quiet");
    }

    private logOnce(group: DeclaredGroup, line: string): void {
        if (this.markReportedIfNew(group.prefix + line)) logOf(group).line(line, "quiet");
    }

    private warnOnce(group: DeclaredGroup, warning: string): void {
        if (this.markReportedIfNew(group.prefix + warning)) logOf(group).warn(warning);
    }

    private markReportedIfNew(finding: string): boolean {
        return !this.reportedFindings.has(finding) && Boolean(this.reportedFindings.add(finding));
    }
}

function formatDepartures(departures: readonly Departure[]): string {
    return shortList(
        departures.map(({ owner, host }) => host ?? parseOwner(owner).name),
        20,
    );
}

function requireMinControllers({ storedGroup, currentGroup }: GroupChange, minControllers: number | undefined): void {
    if (currentGroup?.isWholeCluster !== true || minControllers === undefined) return;
    const refusal = refuseShrinking(storedGroup.hosts.length, currentGroup.hosts.length, minControllers);
    if (refusal !== undefined) throw refusal;
    if (currentGroup.hosts.length < minControllers)
        logOf(currentGroup).warn(
            `only an unhealthy controller can leave: ${describeTooFewControllers(currentGroup.hosts.length, minControllers)}`,
        );
}

/** The known addresses in a node's `cluster.controllers`. */
export function listedControllerHosts(node: Bag): string[] {
    const { controllers } = bagOf(expandControllers(node)["cluster"]);
    return Array.isArray(controllers) ? controllers.map((entry) => stringify(bagOf(entry)["host"])) : [];
}

function logOf({ prefix, kind, isComponent }: DeclaredGroup): Log {
    if (isComponent !== true) return rowLog(diagnosticRowOf({ owner: prefix, role: kind }), "info");
    const { stack, parents, name } = parseOwner(prefix.slice(0, -1));
    return rowLog({ name, urn: buildUrn(stack, parents, name) }, "info");
}
