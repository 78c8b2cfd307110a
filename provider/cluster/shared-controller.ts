import { createHash } from "node:crypto";
import type { HostView, ProbePaths } from "../adapters/host";
import { before, Deadline } from "../basics/deadline";
import { ConnectionError, HostKeyError } from "../basics/errors";
import type { Connection, ControllerAddress } from "../model/inputs";
import { Rounds } from "../basics/rounds";
import { FINDING_HELPER } from "./agreement";
import {
    type ClusterConnection,
    type ControllerClients,
    describeController,
    type Material,
    type Described,
    identify,
    openController,
    readAhead,
    Unusable,
} from "./controller";
import type { HostFacts } from "../model/host";
import { Way } from "./way";

/** Milliseconds, for who only looks: the age of what a controller said of its cluster; of its host and files, each of which is a command. */
const IDENTITY_FOR = 2000;
const FACTS_FOR = 60_000;

/** The machine itself does not answer by SSH. */
export class AwayError extends ConnectionError {}

export type OpenHost = (address: string, connection: Connection) => HostView;

/** Whose controller, and who asks. */
export interface ControllerRequest {
    readonly controller: ControllerAddress;
    /** Where the probe looks; what k0s itself says wins. */
    readonly paths: ProbePaths;
    /** It is enough what somebody else has just found. */
    readonly onlyToRead: boolean;
    /** How long its answer is waited for, whenever it is asked. */
    readonly deadline: Deadline;
    /** Milliseconds that it may take to answer, once it is asked. */
    readonly limit: number;
}

/** A controller that answered. */
export interface FoundController {
    readonly facts: HostFacts;
    /** To work through it. Throws where nobody can. */
    connect(): ClusterConnection;
}

interface Usable {
    readonly facts: HostFacts;
    /** Moments at which the host was asked, and its servers. */
    readonly probedAt: number;
    readonly askedAt: number;
    readonly way: Way;
    readonly described: Described;
}

type Inspection = Usable | (Pick<Usable, "facts" | "askedAt"> & { readonly error: unknown });

/** One controller with one login, for all of this process that look at it or work through it. */
class SharedController {
    private host: HostView | undefined;
    private way: Way | undefined;
    private latest: Inspection | undefined;
    private underWay: { readonly askedAt: number; readonly inspection: Promise<Inspection> } | undefined;
    private glance: Promise<HostFacts> | undefined;
    private readonly rounds = new Rounds((asking: readonly ControllerRequest[]) => this.begin(asking));

    constructor(
        private readonly open: () => HostView,
        private readonly paths: ProbePaths,
        private readonly clients: ControllerClients | undefined,
    ) {}

    /** To work through it, it is asked anew, together with others who come now; who only looks takes what was just found. */
    async find(request: ControllerRequest): Promise<FoundController> {
        const inspection = this.recent(request) ?? (await this.inspected(request));
        return {
            facts: inspection.facts,
            connect: () => {
                if ("error" in inspection) throw inspection.error;
                return this.connection(inspection);
            },
        };
    }

    /** For who only looks, and has enough of a look that others are just taking. */
    async glanceAt(look: () => Promise<HostFacts>): Promise<HostFacts> {
        if (this.glance !== undefined) return this.glance.catch(look);
        this.glance = look();
        try {
            return await this.glance;
        } finally {
            this.glance = undefined;
        }
    }

    private connection({ way, described }: Usable): ClusterConnection {
        const { helper, kube, etcd, apiPort } = way.opened;
        const doubt = (): void => {
            if (this.way === way) this.latest = this.underWay = undefined;
        };
        return {
            ...{ helper, kube, etcd, apiPort, doubt },
            ...described,
            kubeAt: (address, timeout) => way.opened.kubeAt(address, timeout),
            etcdAt: (host, timeout) => way.opened.etcdAt(host, timeout),
            close: way.use(),
        };
    }

    private recent({ onlyToRead }: ControllerRequest): Usable | undefined {
        const known = onlyToRead ? this.usable() : undefined;
        return known !== undefined && isYounger(known.askedAt, IDENTITY_FOR) ? known : undefined;
    }

    private inspected(request: ControllerRequest): Promise<Inspection> {
        const { host } = request.controller;
        const late = (): Error => new ConnectionError({ stage: FINDING_HELPER, host, what: "no response in time" });
        return before(request.deadline, this.joined(request) ?? this.rounds.ask(request), late);
    }

    /** What somebody else is just finding out is young enough for who only looks. */
    private joined({ onlyToRead }: ControllerRequest): Promise<Inspection> | undefined {
        const { underWay } = this;
        return onlyToRead && underWay !== undefined && isYounger(underWay.askedAt, IDENTITY_FOR)
            ? underWay.inspection
            : undefined;
    }

    /** What was found last, if it can still be worked through. */
    private usable(): Usable | undefined {
        const { latest } = this;
        if (latest === undefined || "error" in latest) return undefined;
        return latest.way === this.way && !latest.way.isOver ? latest : undefined;
    }

    private begin(asking: readonly ControllerRequest[]): Promise<Inspection> {
        const begun = { askedAt: performance.now(), inspection: this.inspect(asking) };
        const ended = (): void => {
            if (this.underWay === begun) this.underWay = undefined;
        };
        this.underWay = begun;
        begun.inspection.then(ended, ended);
        return begun.inspection;
    }

    private async inspect(asking: readonly ControllerRequest[]): Promise<Inspection> {
        const deadline = Deadline.after(Math.max(...asking.map(({ limit }) => limit))).heardBy((seen) =>
            asking.forEach((request) => request.deadline.tell(seen)),
        );
        const found = (await this.renewed(asking)) ?? (await this.inspectAnew(asking, deadline));
        // Rounds may overtake each other.
        if (this.latest === undefined || this.latest.askedAt <= found.askedAt) this.latest = found;
        return found;
    }

    /** The same with its cluster and member as they are now: enough for who only looks, and no command. */
    private async renewed(asking: readonly ControllerRequest[]): Promise<Usable | undefined> {
        const known = asking.every(({ onlyToRead }) => onlyToRead) ? this.usable() : undefined;
        if (known === undefined || !isYounger(known.probedAt, FACTS_FOR)) return undefined;
        const { way, described } = known;
        const askedAt = performance.now();
        try {
            const helperFacts = { ...described.helperFacts, ...(await way.using(identify)) };
            return { ...known, askedAt, described: { ...described, helperFacts } };
        } catch {
            return undefined;
        }
    }

    private async inspectAnew(asking: readonly ControllerRequest[], deadline: Deadline): Promise<Inspection> {
        const askedAt = performance.now();
        const host = this.livingHost();
        const look = (): Promise<HostFacts> => host.probe(this.paths, deadline);
        const isGlance = asking.every(({ onlyToRead }) => onlyToRead);
        const ahead = this.readAhead(host, deadline);
        const facts = await (isGlance ? this.glanceAt(look) : look()).catch((error: unknown) => {
            if (this.host === host) this.host = undefined;
            throw away(error);
        });
        try {
            return { facts, probedAt: askedAt, askedAt, ...(await this.describe(host, facts, await ahead, deadline)) };
        } catch (error) {
            this.way = undefined;
            return { facts, askedAt, error };
        }
    }

    /** An operation stays with the machine that answered first; whoever comes later may meet another one. */
    private livingHost(): HostView {
        if (this.host?.isLost !== false) this.host = this.open();
        return this.host;
    }

    /** Whoever has clients needs no new ones, most likely. */
    private async readAhead(host: HostView, deadline: Deadline): ReturnType<typeof readAhead> {
        const isNew = this.way?.isOver !== false;
        return isNew ? readAhead(host, this.paths.dataDir, deadline, this.clients) : undefined;
    }

    /** Through the clients that there are; where they are of no use any more, through new ones. */
    private async describe(
        host: HostView,
        facts: HostFacts,
        early: Material | undefined,
        deadline: Deadline,
    ): Promise<Pick<Usable, "way" | "described">> {
        const known = this.way;
        const fits = known !== undefined && known.host === host && !known.isOver && known.opened.fits(facts);
        if (fits) {
            try {
                return {
                    way: known,
                    described: await known.using((opened) => describeController(opened, facts, early, deadline)),
                };
            } catch (error) {
                if (error instanceof Unusable) throw error;
            }
        }
        const way = new Way(host, await openController(host, facts, early, deadline, this.clients));
        const described = await way.using((opened) => describeController(opened, facts, early, deadline));
        this.way = way;
        return { way, described };
    }
}

/** Those who open hosts in the same way share what they find. */
const known = new WeakMap<OpenHost, Map<string, SharedController>>();

/** Looks at a controller. Fails with an AwayError where its machine does not answer. */
export function findController(
    request: ControllerRequest,
    openHost: OpenHost,
    clients: ControllerClients | undefined,
): Promise<FoundController> {
    return sharedController(request, openHost, clients).find(request);
}

/** `look`, or what it would find: a controller that is read itself may be the way to others that are read, too. */
export function glanceAt(
    asked: Pick<ControllerRequest, "controller" | "paths">,
    openHost: OpenHost,
    look: () => Promise<HostFacts>,
): Promise<HostFacts> {
    return sharedController(asked, openHost).glanceAt(look);
}

function sharedController(
    { controller, paths }: Pick<ControllerRequest, "controller" | "paths">,
    openHost: OpenHost,
    clients?: ControllerClients,
): SharedController {
    const controllers = known.get(openHost) ?? new Map<string, SharedController>();
    known.set(openHost, controllers);
    const key = keyOf(controller, paths);
    const open = (): HostView => openHost(controller.host, controller.connection);
    const shared = controllers.get(key) ?? new SharedController(open, paths, clients);
    controllers.set(key, shared);
    return shared;
}

/** Whoever logs in otherwise, expects another host key or looks elsewhere has nothing in common. */
function keyOf({ host, connection }: ControllerAddress, { dataDir, k0sPath, kubeletRootDir }: ProbePaths): string {
    return createHash("sha256")
        .update(JSON.stringify([host, connection, dataDir, k0sPath, kubeletRootDir]))
        .digest("hex");
}

function isYounger(moment: number, milliseconds: number): boolean {
    return performance.now() - moment < milliseconds;
}

function away(error: unknown): unknown {
    const isAway = error instanceof ConnectionError && !(error instanceof HostKeyError);
    return isAway ? new AwayError({ ...error.details, retryable: error.retryable, cause: error }) : error;
}
