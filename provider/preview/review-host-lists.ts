/**
 * Tells the user what will happen to the hosts that were removed from the program. Suppose that a worker pool shrinks
 * from [w1, w2] to [w1]. Pulumi does not call the provider when it previews the delete of w2. The provider therefore
 * detects the delete during the `check` of another node, such as w1, by comparing the old and the new host lists.
 *
 * - A "group" is a component resource (a control plane or a worker pool), or a single standalone node.
 * - The "manifest" is a hidden input that lists the groups and their hosts. Pulumi stores it with the other inputs.
 * - An "owner" is the ID of a node's resource: the group's `prefix` followed by the node's `key` in the group.
 * - A "departure" is a node that the stored manifest lists, but the program no longer does (w2 above).
 * - A group `isWholeCluster` if it is a control plane whose `cluster` input lists no controllers outside the group.
 */
import { rowLog } from "../basics/diagnostics";
import { type Log, prefixedLog } from "../basics/log";
import { formatCount, shortList } from "../basics/text";
import { listedHostsOf } from "../inputs/controllers";
import { normalizeAddress } from "../model/addresses";
import { type RawObject, containsUnknown, stringify } from "../model/raw-object";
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
    hasUnprotectedVolumes,
    type GroupChange,
    countStandaloneControllers,
} from "./departures";
import { describeVoterChange, LOST_HOST_EFFECT, describeRemoval, RETAINED_EFFECT } from "./effects";
import type { PlannedChange } from "./planned-change";
import { refuseShrinking, describeTooFewControllers } from "./refusals";
import { type DepartureOutcome, type OutcomeLookup, readDepartureOutcomes } from "./stored-nodes";

const UNPROTECTED_NOTE = '; persistent volumes there are not protected unless `drain.protection` is "strict"';

/** The review for one Pulumi run. Several nodes store the same manifest, so findings are deduplicated. */
export class HostListReview {
    private readonly comparedManifests = new Set<unknown>();
    private readonly reportedFindings = new Set<string>();
    /** The groups with departures that `afterCheck` has not returned yet. */
    private readonly pendingChanges = new Set<GroupChange>();
    /** The inputs of the most recently checked node of each component, by the component's prefix. */
    private readonly inputsByComponent = new Map<string | undefined, RawObject>();
    /** The IDs of the resources that the program no longer declares, by host address. */
    private readonly formerOwnerByHost = new Map<string, string>();
    /** The inputs of new resources. A host that is also in `formerOwnerByHost` has moved between resources. */
    private readonly newInputsByHost = new Map<string, RawObject>();
    /** Tells what Pulumi will do with each departure. Read from the stack's state on first use. */
    private departureOutcomes: Promise<OutcomeLookup> | undefined;

    constructor(private readonly run: Run) {}

    /**
     * Call after each node's `check`, with the node's stored inputs as `olds`. Returns the detected deletes, so that
     * the caller can dry-run them. Throws if the deletes are certain to violate `cluster.minControllers`.
     */
    async afterCheck(olds: RawObject, inputs: RawObject): Promise<PlannedChange[]> {
        const { program } = this.run;
        const host = normalizeAddress(stringify(inputs["host"]));
        this.inputsByComponent.set(program.componentOf(parseResourceId(inputs))?.prefix, inputs);
        // Stored inputs always include `owner`.
        const isNewResource = !("owner" in olds);
        if (isNewResource) this.newInputsByHost.set(host, inputs);
        const hostsOfDroppedResources =
            !isNewResource && MANIFEST_INPUT in inputs ? await this.compareManifests(olds, inputs) : [];
        for (const address of [host, ...hostsOfDroppedResources]) this.warnOfRename(address);
        return [...this.pendingChanges].flatMap((change) => this.takePendingDeletes(change, inputs));
    }

    /**
     * Returns a group's deletes and removes them from `pendingChanges`, once there are inputs to dry-run them with.
     *
     * The inputs of a deleted node are not available, so each delete borrows the inputs of a node that remains in the
     * same component. Pulumi checks nodes in any order, so the delete stays pending until such a node is checked. If
     * the group has no remaining node, the delete borrows `fallbackInputs`.
     */
    private takePendingDeletes(change: GroupChange, fallbackInputs: RawObject): PlannedChange[] {
        const { storedGroup, currentGroup, departures } = change;
        const hasRemainingNode = currentGroup?.isComponent === true && currentGroup.hosts.length > 0;
        const remainingNodeInputs = hasRemainingNode ? this.inputsByComponent.get(currentGroup.prefix) : fallbackInputs;
        if (remainingNodeInputs === undefined) return [];
        this.pendingChanges.delete(change);
        const component = this.run.program.componentOf(parseResourceId(remainingNodeInputs));
        requireMinControllers(change, component?.minControllers);
        return departures.map((node) => ({ action: "delete", kind: storedGroup.kind, ...node, remainingNodeInputs }));
    }

    /**
     * Warns if a host moved to a new resource name without an alias. This is not an error, because the old resource may
     * never have been created.
     */
    private warnOfRename(host: string): void {
        const formerOwner = this.formerOwnerByHost.get(host);
        const inputs = this.newInputsByHost.get(host);
        const hasMoved = formerOwner !== undefined && inputs !== undefined;
        if (!hasMoved || inputs["adopt"] === "takeOver") return;
        if (!this.markReportedIfNew(host)) return;
        rowLog(diagnosticRowOf(inputs), "info").warn(
            `${host} was last declared as ${JSON.stringify(parseOwner(formerOwner).name)}, and no alias links the two: ` +
                'while that node exists, this one is refused. Add an alias, which also applies the new settings, or move the node as it is with `adopt: "takeOver"`.',
        );
    }

    /**
     * Reports the departures, and adds them to `pendingChanges`. Returns the host addresses of all resources that the
     * program no longer declares, even if another resource now lists the address.
     */
    private async compareManifests(olds: RawObject, inputs: RawObject): Promise<string[]> {
        const storedManifest = olds[MANIFEST_INPUT];
        if (storedManifest === inputs[MANIFEST_INPUT]) return [];
        if (storedManifest !== undefined && this.comparedManifests.has(storedManifest)) return [];
        this.comparedManifests.add(storedManifest);
        const current = this.run.program.groups();
        const stored =
            storedManifest === undefined ? this.reconstructManifest(olds, current) : parseManifest(storedManifest);
        let hasSurvivingHosts = false;
        for (const change of compareGroups(stored, current)) {
            if (!this.markReportedIfNew(JSON.stringify(change.storedGroup))) continue;
            const erasedOnly = await this.keepErasedDepartures(change, olds);
            hasSurvivingHosts ||= erasedOnly.departures.length < change.departures.length;
            this.reportGroupChange(erasedOnly, hasUnprotectedVolumes(erasedOnly, stored, current));
            if (erasedOnly.departures.length > 0) this.pendingChanges.add(erasedOnly);
        }
        // The controllers are counted from the manifests, so the count may be wrong if an unlisted host keeps running.
        if (!hasSurvivingHosts) this.reportStandaloneControllers(stored, current, olds, inputs);
        const formerOwners = findFormerOwners(stored, current);
        for (const [host, owner] of formerOwners) this.formerOwnerByHost.set(host, owner);
        return formerOwners.map(([host]) => host);
    }

    /**
     * Keeps only the departures whose hosts Pulumi's delete will erase. A host keeps running if its resource has
     * `retainOnDelete` or is no longer in the state. Such "surviving" hosts are added back to `currentGroup`, so that
     * they still count towards the group's size.
     */
    private async keepErasedDepartures(change: GroupChange, olds: RawObject): Promise<GroupChange> {
        const { storedGroup, currentGroup, departures } = change;
        if (departures.length === 0) return change;
        this.departureOutcomes ??= readDepartureOutcomes(this.run, nodeKindOf(olds["role"]), stringify(olds["owner"]));
        const outcomeOf = await this.departureOutcomes;
        const withOutcome = (outcome: DepartureOutcome): Departure[] =>
            departures.filter((entry) => outcomeOf(storedGroup.kind, entry).outcome === outcome);
        const erased = withOutcome("erased");
        const retained = withOutcome("retained");
        if (retained.length > 0)
            this.logOnce(storedGroup, `no longer listed: ${formatDepartures(retained)} will be ${RETAINED_EFFECT}`);
        const survivingHosts = departures
            .filter((entry) => !erased.includes(entry))
            .map(({ owner }) => ({ key: owner }));
        return {
            storedGroup,
            currentGroup: currentGroup && { ...currentGroup, hosts: [...currentGroup.hosts, ...survivingHosts] },
            departures: erased.map((entry) => ({
                ...entry,
                storedDrain: outcomeOf(storedGroup.kind, entry).storedDrain,
            })),
        };
    }

    /**
     * Reconstructs the stored manifest if the state comes from an earlier provider release, which had no manifests.
     * Only a control plane's hosts can be recovered, because its nodes store them in `cluster.controllers`. A pool's
     * former hosts are unknown, so an empty pool gets a general warning.
     */
    private reconstructManifest(olds: RawObject, current: readonly DeclaredGroup[]): DeclaredGroup[] {
        for (const pool of current.filter(({ kind, hosts }) => kind === "worker" && hosts.length === 0))
            this.warnOnce(pool, `the pool has no hosts: any worker that it still has is ${describeRemoval("worker")}`);
        const prefix = this.run.program.componentOf(parseResourceId(olds))?.prefix;
        const controlPlane = current.find((group) => group.prefix === prefix && group.isWholeCluster === true);
        if (controlPlane === undefined || controlPlane.hosts.some(({ host }) => host === undefined)) return [];
        const storedHosts = listedControllerHosts(olds).map((host) => ({
            key: controlPlane.hosts.find((entry) => entry.host === host)?.key ?? host,
            host,
        }));
        return [{ ...controlPlane, hosts: storedHosts }];
    }

    private reportGroupChange(
        { storedGroup, currentGroup, departures: allDepartures }: GroupChange,
        isUnprotected: boolean,
    ): void {
        // A host is "lost" if it was declared permanently gone when the cluster was restored from a backup.
        const lostHosts = allDepartures
            .map(({ host }) => host)
            .filter((host) => host !== undefined)
            .filter((host) => this.run.unresponsiveHosts.isLost(host));
        if (lostHosts.length > 0)
            this.logOnce(storedGroup, `no longer listed: ${shortList(lostHosts, 20)} will be ${LOST_HOST_EFFECT}`);
        const departures = allDepartures.filter(({ host = "" }) => !lostHosts.includes(host));
        const { kind, hosts, isComponent } = storedGroup;
        const removal = `${formatDepartures(departures)} will be ${describeRemoval(kind === "worker" ? kind : undefined)}${isUnprotected ? UNPROTECTED_NOTE : ""}`;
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
        const listsAllControllers = storedGroup.isWholeCluster === true && currentGroup?.isWholeCluster === true;
        if (listsAllControllers && hosts.length !== currentGroup.hosts.length)
            this.logOnce(currentGroup, describeVoterChange(hosts.length, currentGroup.hosts.length));
    }

    /** Reports a change in the number of standalone controllers, which belong to no component. */
    private reportStandaloneControllers(
        stored: readonly DeclaredGroup[],
        current: readonly DeclaredGroup[],
        olds: RawObject,
        inputs: RawObject,
    ): void {
        const before = countStandaloneControllers(stored, listedControllerHosts(olds));
        const after = current.filter(({ kind, isComponent }) => kind === "controller" && isComponent !== true).length;
        if (before === undefined || before === after || containsUnknown(inputs["cluster"])) return;
        const line = describeVoterChange(before, after);
        if (this.markReportedIfNew(line)) prefixedLog("control plane").line(line, "quiet");
    }

    /** The level "quiet" shows the line at every log level. */
    private logOnce(group: DeclaredGroup, line: string): void {
        if (this.markReportedIfNew(group.prefix + line)) logOf(group).line(line, "quiet");
    }

    private warnOnce(group: DeclaredGroup, warning: string): void {
        if (this.markReportedIfNew(group.prefix + warning)) logOf(group).warn(warning);
    }

    private markReportedIfNew(finding: string): boolean {
        if (this.reportedFindings.has(finding)) return false;
        this.reportedFindings.add(finding);
        return true;
    }
}

function formatDepartures(departures: readonly Departure[]): string {
    return shortList(
        departures.map(({ owner, host }) => host ?? parseOwner(owner).name),
        20,
    );
}

/**
 * Checks a control plane that shrinks below `minControllers`. The limit does not block the removal of unhealthy
 * controllers. So this throws if a healthy controller is certain to be removed, and otherwise only warns.
 */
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
export function listedControllerHosts(node: RawObject): string[] {
    return listedHostsOf(node["cluster"]).map(stringify);
}

/** Returns a log whose messages appear on the group's row in Pulumi's output. */
function logOf({ prefix, kind, isComponent }: DeclaredGroup): Log {
    if (isComponent !== true) return rowLog(diagnosticRowOf({ owner: prefix, role: kind }), "info");
    // A component's prefix is the component's own ID followed by a separator character.
    const { stack, parents, name } = parseOwner(prefix.slice(0, -1));
    return rowLog({ name, urn: buildUrn(stack, parents, name) }, "info");
}
