import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { isDeepStrictEqual } from "node:util";
import { RESOURCES, type SimEvent, type SimHost, type Simulation } from "../sim";
import { NO_QUORUM } from "../sim/invariants";
import type { SimCluster } from "../sim/k0s/cluster";
import { ControllerDaemon } from "../sim/k0s/controller";
import { MKE_CONFIGS } from "../sim/mke";
import type { KubeObject } from "../sim/model/store";
import { LOOKING } from "../support/looking";
import { FOREIGN_HOST } from "./cluster";
import { serverOf, type Stranger } from "../engine/manual-changes";
import type { Outcome } from "../engine/stack";
import { type Circumstances, wrongsOf } from "./writes";

/** As the provider's own errors begin: `<stage> on <host>: ` or `<stage>: `, never as those of a runtime. */
const CLEAR = /^[a-z`][^\n]{0,90}?: \S/;
const CRASH =
    /\b(TypeError|ReferenceError|RangeError|SyntaxError)\b|is not a function|Cannot read prop|undefined|\[object /;
/** All controllers that a node's state names are gone, by another stack; where others are, only a program can say. */
export const PUT_BACK = /If this resource was deleted from the program, restore it with the new list/;
/** Simulated seconds: a drain and more; between the provider's last look and what it does then. */
const CALM = 400;
const STILL = 15;
/** What any controller of the cluster does for nodes that come and go. */
const HELPING = /^(backup|list-files|token-create|token-invalidate|send )/;
/** So many backups stay on a machine. */
const KEPT = 5;
/** A person's file on every machine. */
const NOTES = "/etc/k0s/by-hand.txt";

/** What a person set on a Node, as it stands there: a cordon, a label, a taint. */
export interface ByHand {
    readonly uid: string | undefined;
    readonly what: string;
    readonly isThere: (node: KubeObject) => boolean;
}

interface Backups {
    readonly host: SimHost;
    readonly files: unknown;
    readonly folder: string;
    readonly made: Set<string>;
}

/** A removal copies the run's first backup to its helper, and removes the temporary file if that fails. */
function isBackupCopy({ what, values }: SimEvent): boolean {
    const path = values?.["FILE"] ?? values?.["FILES"] ?? what;
    return /^(upload-|take |remove-files)/.test(what) && path.includes(`${BACKUP_DIRECTORY}/`);
}

/**
 * Looks at the simulated truth, and at nothing that the provider says of it but its errors. Collects what must never happen, in
 * sentences.
 */
export class Judge {
    readonly violations: string[] = [];
    /** Machines that are somebody else's: nothing may change them. */
    readonly strangers = new Map<SimHost, Stranger>();
    /** Those that a person started as clusters of their own, and those that lost their data. */
    readonly alone = new Set<SimHost>();
    readonly lost = new Set<SimHost>();
    /** Those that are met at each other's address, with the tokens of their nodes at that moment. */
    swapped: ReadonlyMap<SimHost, string | undefined> = new Map();
    /** Their Nodes, which go by the old name, say Ready for 40 s after their kubelets have gone (observed.md 5). */
    readonly renamed = new Set<SimHost>();
    /** Something struck while a member was asked to leave, which k0s may get to much later. */
    private strikesLeaver = false;
    strikes = 0;
    private readonly byHand: { readonly node: string; readonly set: ByHand }[] = [];
    private readonly notes = new Map<SimHost, unknown>();
    /** What a success left, until something else happens to it. */
    private readonly steady = new Map<string, Outcome["what"]>();
    /** By machine; `made`: all that were ever seen there. */
    private readonly backups = new Map<string, Backups>();
    private isStriking = false;
    private struckAt = -Infinity;

    constructor(private readonly sim: Simulation) {
        for (const host of sim.hosts) this.leaveNotes(host);
    }

    /** What comes to pass at once is the fault's doing. */
    excuse(strike: () => void): void {
        this.sim.world.act(() => {
            this.strikes += 1;
            this.struckAt = this.sim.now;
            this.steady.clear();
            this.isStriking = true;
            try {
                strike();
            } finally {
                this.isStriking = false;
                const objects = this.sim.cluster.store.list(RESOURCES.etcdMembers);
                this.strikesLeaver ||= objects.some(({ spec }) => spec?.["leave"] === true);
            }
        });
    }

    /** What a killed command was at is known to nobody. */
    forget(): void {
        this.steady.clear();
    }

    /** From now on it must stay, as long as the Node does. */
    keeps(node: string, what: string, isThere: ByHand["isThere"]): void {
        const uid = this.sim.cluster.store.get(RESOURCES.nodes, node)?.metadata.uid;
        this.byHand.push({ node, set: { uid, what, isThere } });
    }

    saw(event: SimEvent): void {
        const { kind, host, what, at } = event;
        const when = `at ${at.toFixed(1)} s`;
        // A program that was cut off on its way.
        if (kind === "problem" && !what.includes("not a pulumi-mke program"))
            this.violations.push(`${host ?? "the simulation"}: ${what} ${when}`);
        // One or two controllers have no API while one of them is restarted for other settings.
        const isLarge = this.sim.cluster.etcd.voters.length > 2;
        const isExcused = this.isStriking || at - this.struckAt < STILL;
        if (kind === "leader" && what === NO_QUORUM && !isExcused && !this.strikesLeaver && isLarge) {
            this.violations.push(`etcd lost its quorum ${when}, and no fault took it`);
        }
        if (kind === "etcd") this.judgeJoin(what, isExcused, when);
        if (kind === "api-write" || kind === "etcd-write") {
            this.violations.push(...wrongsOf(event, this.sim, this.circumstances).map((wrong) => `${wrong}, ${when}`));
        }
        if (kind === "program" && what === "backup") this.sawBackup(event);
        // Whoever stopped its k0s needs nothing of it.
        const isAlone =
            !isExcused && [...this.alone].some(({ name, units }) => name === host && units.daemon !== undefined);
        if (isAlone && kind === "api-write" && !this.isOurs(host) && !this.reachesNothing(event))
            this.violations.push(`${what} went to ${host}, which serves a cluster of its own, ${when}`);
        // Only the guard on the machine itself kept the provider from it.
        if (kind === "refused" && at - this.struckAt > CALM)
            this.violations.push(`${what} was sent to ${host}, another machine than it was meant for, ${when}`);
        if (kind !== "stream" && (kind !== "program" || LOOKING.has(what))) return;
        const stranger = [...this.strangers].find(([{ name }]) => name === host)?.[1];
        const isAsked = stranger?.isHere === true && (HELPING.test(what) || isBackupCopy(event));
        const isStrange = stranger !== undefined && !isAsked && (stranger.mayBeAdopted !== true || what === "reset");
        if (isAlone && !this.isOurs(host))
            this.violations.push(`${what} on ${host}, which serves a cluster of its own, ${when}`);
        if (isStrange) this.violations.push(`${what} on ${host}, which is somebody else's machine, ${when}`);
    }

    /** By now it is a controller of the cluster, whatever it was. */
    private isOurs(name: string | undefined): boolean {
        const { daemon } = this.sim.find(name ?? "").units;
        return daemon instanceof ControllerDaemon && daemon.cluster === this.sim.cluster;
    }

    /** It names the UID of an object that is not there, which the API server refuses; or is a lock, under which all is looked at again. */
    private reachesNothing({ host = "", what, values }: SimEvent): boolean {
        if (/\/namespaces\/kube-system\/leases(\/pulumi-mke-\S+)?$/.test(what)) return true;
        const [, uid] = /"uid":"([^"]+)"/.exec(values?.["body"] ?? "") ?? [];
        const { daemon } = this.sim.find(host).units;
        const there = daemon instanceof ControllerDaemon ? (daemon.cluster?.store.all() ?? []) : [];
        return uid !== undefined && !there.some(({ metadata }) => metadata.uid === uid);
    }

    private sawBackup({ host: name = "", values }: SimEvent): void {
        const host = this.sim.find(name);
        const folder = values?.["DIRECTORY"] ?? "";
        const known = this.backups.get(name);
        const made = known?.files === host.files ? known.made : new Set<string>();
        this.backups.set(name, { host, files: host.files, folder, made });
        this.lookForBackups();
    }

    private get circumstances(): Circumstances {
        const since = this.sim.now - this.struckAt;
        return { strangers: this.strangers, isCalm: since > CALM, isStill: since > STILL };
    }

    private judgeJoin(member: string, isExcused: boolean, when: string): void {
        const { etcd } = this.sim.cluster;
        const joiners = etcd.members.filter(({ name, learner }) => learner || name === "");
        if (joiners.length > 1) this.violations.push(`${joiners.length} members joined at a time ${when}`);
        const dead = etcd.voters.filter(({ id, name }) => name !== "" && !etcd.isAlive(id));
        if (/^\S+ unstarted/.test(member) && dead.length > 0 && !isExcused)
            this.violations.push(`a member joined while ${dead.map(({ name }) => name).join(", ")} was down ${when}`);
    }

    /** After a command. `isQuiet`: no fault struck since it began, and none lasts. */
    judge(outcomes: readonly Outcome[], isQuiet: boolean): void {
        for (const { node, what, error, isStoredOnly = false } of outcomes) {
            this.steady.delete(node);
            if (error !== undefined && (!CLEAR.test(error.message) || CRASH.test(error.message))) {
                this.violations.push(`${what} of ${node} failed without a clear error: ${error.message}`);
            }
            if (error !== undefined && /\nNothing was changed on this node\.$/.test(error.message)) {
                this.violations.push(`${what} of ${node} was refused without a next step: ${error.message}`);
            }
            const host = this.sim.find(node);
            const isMade = error === undefined && (what === "create" || what === "update");
            if (isMade && this.strangers.get(host)?.mayBeAdopted === true) this.strangers.delete(host);
            if (error !== undefined || !isQuiet || what === "read" || isStoredOnly) continue;
            this.judgeSuccess(node, what, "");
            this.steady.set(node, what);
        }
        this.judgeWhatPeopleDid();
        this.lookForBackups();
    }

    /** Nobody works any more. */
    private judgeLocks(): void {
        for (const { metadata, spec } of this.sim.cluster.store.list(RESOURCES.leases, "kube-system")) {
            const holder = spec?.["holderIdentity"] ?? "";
            if (metadata.name.startsWith("pulumi-mke-") && holder !== "")
                this.violations.push(`the lock ${metadata.name} was not given back`);
        }
    }

    /** The last five stay. */
    private lookForBackups(): void {
        for (const { host, files, folder, made } of this.backups.values()) {
            if (host.files !== files) continue;
            const there = host.files.list(folder).filter((name) => name.endsWith(".tar.gz"));
            for (const name of there) made.add(name);
            const expected = Math.min(made.size, KEPT);
            if (there.length < expected)
                this.violations.push(`of the last ${expected} backups on ${host.name} ${there.length} are left`);
        }
    }

    /** Where nothing ever went wrong, nothing is refused either, but for what the program itself or another stack is in the way of. */
    judgeUntroubled(outcomes: readonly Outcome[], isBesideOthers: boolean): void {
        this.judgeLocks();
        for (const { node, what, error } of outcomes) {
            const message = error?.message ?? "";
            const isInTheWay = isBesideOthers && (/#(quorum|lock-held)$/.test(message) || PUT_BACK.test(message));
            if (error !== undefined && !isInTheWay && !this.isStranded(node))
                this.violations.push(`${what} of ${node} failed for no reason: ${error.message}`);
        }
    }

    /** The program lets workers go on without the controller that they ask (`allowStrandedWorkers`). */
    private isStranded(name: string): boolean {
        const server = serverOf(this.sim.find(name));
        const isKnown = this.sim.hosts.some(({ address, units }) => address === server && units.daemon === undefined);
        return name.startsWith("w") && isKnown;
    }

    /** Whoever woke up late has changed nothing of what others had made. */
    judgeRest(): void {
        for (const [node, what] of this.steady) this.judgeSuccess(node, what, "some time ");
    }

    private judgeWhatPeopleDid(): void {
        const { cluster, world } = this.sim;
        for (const { node, set } of [...this.byHand]) {
            const object = cluster.store.get(RESOURCES.nodes, node);
            const isSame = object !== undefined && object.metadata.uid === set.uid;
            if (isSame && set.isThere(object)) continue;
            this.byHand.splice(
                this.byHand.findIndex((one) => one.set === set),
                1,
            );
            if (isSame) this.violations.push(`a person's ${set.what} on ${node} is gone`);
        }
        for (const [host, files] of this.notes) {
            if (host.files !== files) this.leaveNotes(host);
            else if (!host.files.isFile(NOTES)) this.violations.push(`a person's file on ${host.name} is gone`);
        }
        const isOurs = ({ pki, daemons }: SimCluster): boolean =>
            pki === cluster.pki && ![...daemons].some(({ host }) => this.alone.has(host));
        const others = world.clusters.filter((one) => one !== cluster && one.daemons.size > 0 && isOurs(one));
        if (others.length > 0) this.violations.push(`there are ${others.length + 1} clusters with one CA`);
        const [mke] = cluster.store.list(MKE_CONFIGS);
        const hosts = (mke?.spec?.["hosts"] ?? []) as { readonly ssh: { readonly address: string } }[];
        if (mke !== undefined && !hosts.some(({ ssh }) => ssh.address === FOREIGN_HOST))
            this.violations.push("somebody else's host is gone from MkeConfig");
    }

    private leaveNotes(host: SimHost): void {
        host.files.write(NOTES, "mine");
        this.notes.set(host, host.files);
    }

    private judgeSuccess(name: string, what: Outcome["what"], after: string): void {
        const { cluster } = this.sim;
        const host = this.sim.find(name);
        if (what !== "delete" && this.renamed.has(host)) return;
        const member = cluster.etcd.members.find(({ peerAddress }) => peerAddress === host.address);
        const flags = host.units.installed?.args ?? [];
        // Of a node whose machine nobody can reach only the cluster's side goes.
        const isLeftAlone = what === "delete" && this.sim.world.network.isMoved(host);
        const found = {
            k0s: host.units.installed?.active === "active" && !this.strangers.has(host) && !isLeftAlone,
            member: member !== undefined && !member.learner && !this.strangers.has(host),
            node: cluster.store.get(RESOURCES.nodes, host.hostName) !== undefined && !this.strangers.has(host),
            objects: [RESOURCES.etcdMembers, RESOURCES.controlNodes].flatMap(
                (kind) => cluster.store.get(kind, host.hostName)?.metadata.name ?? [],
            ).length,
        };
        const isThere = what !== "delete";
        const isMember = isThere && name.startsWith("c");
        const hasNode = isThere && (!isMember || flags.includes("--enable-worker=true"));
        const expected = { k0s: isThere, member: isMember, node: hasNode, objects: isMember ? 2 : 0 };
        if (this.strangers.has(host)) Object.assign(found, { objects: 0 });
        if (!isDeepStrictEqual(found, expected)) {
            this.violations.push(
                `${after}after the ${what} of ${name}, which succeeded, there are ${JSON.stringify(found)}`,
            );
        }
    }
}
