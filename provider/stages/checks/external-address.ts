/** The external address must keep working while a controller leaves or stops (safety.md 37). */
import { externalHostOf, externalServerOf, joinPortOf } from "../../adapters/k0s/api-address";
import { virtualAddressesOf } from "../../adapters/k0s/network";
import { Deadline, type Look, waitFor } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { sampleResponders } from "../../cluster/external-address";
import { unchanged } from "../../decide/plans/refusal";
import {
    type Coverage,
    coverageOf,
    type Departure,
    isInRotation,
    stayingMembers,
} from "../../decide/state/external-address";
import { memberAt, type Responders, shareAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import { allPassed, CHECK, type NodeHealth, overrideAdvice } from "../../model/health";
import { expectedOf } from "../node/node-host";
import type { HostOperation, Operation } from "../operation";
import { milestone, nothingToDo, onlyWhere, stage } from "../stage";
import { commandDeadline } from "../timing";

const CHECKING = "checking the external address";
const RETURNING = "waiting for the load balancer";

/** Milliseconds to wait for a second controller behind the address, which a failover balancer never shows. */
const WARM_UP = { removal: 240_000, stop: 30_000 };
/** How long a balancer may take to fail over. */
const FAILOVER_SECONDS = 60;

const REGISTER = "Register the other controllers with the load balancer";

type Controller = Operation & Partial<Pick<HostOperation, "target" | "hostFacts">>;

/** The member of a healthy controller that shares an external address with others. A dead controller can always leave. */
function balancedMember({ kind, cluster, clusterFacts: { members }, peerAddress }: Controller): Member | undefined {
    const own = kind === "controller" && members.length > 1 ? memberAt(members, peerAddress) : undefined;
    return own?.health === "healthy" && externalServerOf(cluster.config) !== undefined ? own : undefined;
}

/** Refuses the removal of a controller unless the address works without it. Before a stop, which is temporary, it only warns. */
export const checkExternalAddress = onlyWhere(
    (operation: Controller, _: keyof typeof WARM_UP) =>
        balancedMember(operation) !== undefined && !operation.inputs.allowStrandedWorkers,
    stage(
        CHECKING,
        ({ timeouts }) => timeouts.api,
        async (operation: Controller, reason: keyof typeof WARM_UP, deadline: Deadline) => {
            const { cluster, clusterFacts, hostFacts, inputs, log } = operation;
            const [own = 0n, host = ""] = [balancedMember(operation)?.id, externalHostOf(cluster.config)];
            const address = `spec.api.externalAddress (${host})`;
            const warn = (text: string): void => log.warn(text);
            if (shareAddress([host], virtualAddressesOf(cluster.config)))
                return nothingToDo("k0s moves its virtual IP");
            if (shareAddress([host], hostFacts?.addresses ?? [])) {
                warn(
                    `this host holds ${address}, so that address works without it only if it is a virtual IP that moves`,
                );
                return;
            }

            const others = clusterFacts.members.map(({ id }) => id).filter((id) => id !== own);
            const staying =
                reason === "stop" ? others : stayingMembers(clusterFacts, own, inputs.owner, operation.departures());
            const coverage = await untilCovered(
                operation,
                { own, staying },
                { deadline, ifSole: deadline.within(WARM_UP[reason]) },
            );
            if (coverage === "covered" || coverage === "elsewhere") return;
            if (coverage === "unknown") {
                warn(`no controller was recognised behind ${address}, so it may not work without this one`);
                return;
            }
            if (reason === "stop") {
                warn(`${address} leads only to this controller, so it is down meanwhile unless it fails over`);
                return;
            }
            const problem =
                coverage === "sole"
                    ? await testFailover(operation, { own, staying: others })
                    : "leads only to controllers that this run removes";
            if (problem === undefined) return "it fails over";
            throw new RefusedError({
                stage: CHECKING,
                host: inputs.host,
                what: `${address} ${problem}`,
                advice: `${unchanged(operation.begunBefore)} ${REGISTER}, then run the command again. To remove it anyway, set \`allowStrandedWorkers: true\`.`,
                topic: "stranded-workers",
            });
        },
    ),
);

/** Registering a target takes minutes. Returns the last result once the time is up. */
async function untilCovered(
    operation: Controller,
    departure: Departure,
    { deadline, ifSole }: Readonly<Record<"deadline" | "ifSole", Deadline>>,
): Promise<Coverage> {
    let known: Coverage = "unknown";
    const look = async (): Promise<Look<Coverage>> => {
        const found = await sampleCoverage(operation, departure);
        // One round without responses does not withdraw earlier evidence.
        if (found !== "unknown") known = found;
        const waits = (known === "departing" && !deadline.expired) || (known === "sole" && !ifSole.expired);
        return waits ? { seen: "waiting for the load balancer to use a controller that stays" } : { done: known };
    };
    return waitFor({
        stage: CHECKING,
        host: operation.inputs.host,
        deadline,
        look,
        interval: 5000,
        maxInterval: 10_000,
    });
}

/** Rejects new connections to this controller until another one responds at the address. Returns the problem, or undefined. */
async function testFailover(operation: Controller, departure: Departure): Promise<string | undefined> {
    const { target, cluster, inputs, held, log } = operation;
    const rule = { ports: [cluster.apiPort, joinPortOf(cluster.config)], dataDir: inputs.dataDir };
    const deadline = Deadline.afterSeconds(Math.min(FAILOVER_SECONDS, inputs.timeouts.api));
    await held.prove();
    if ((await target?.rejectConnections(rule, FAILOVER_SECONDS, commandDeadline())) !== true)
        return "leads only to this controller, and testing a failover requires SSH and iptables on it";
    log.warn(`testing a failover: this controller rejects new API connections for up to ${FAILOVER_SECONDS} s`);
    const look = async (): Promise<Look<string | undefined>> => {
        if ((await sampleCoverage(operation, departure)) === "covered") return { done: undefined };
        return deadline.expired
            ? { done: "leads only to this controller, and did not fail over in a test" }
            : { seen: "no failover yet" };
    };
    try {
        return await waitFor({ stage: CHECKING, deadline, look, interval: 2000 });
    } finally {
        await target?.rejectConnections(rule, 0, commandDeadline());
    }
}

async function sampleCoverage(operation: Controller, departure: Departure): Promise<Coverage> {
    return coverageOf(
        await sample(operation, (responders) => coverageOf(responders, departure) === "covered"),
        departure,
    );
}

function sample(operation: Controller, suffices: (responders: Responders) => boolean): Promise<Responders> {
    const { cluster, clusterFacts, target, hostOf } = operation;
    const worker = clusterFacts.nodes.find((node) => node.ready && hostOf?.(node) !== undefined);
    const sources = [cluster.helper, target, worker && hostOf?.(worker)].filter((source) => source !== undefined);
    return sampleResponders({ cluster, clusterFacts, sources }, suffices);
}

/** For a controller's baseline. */
export async function measureRotation(operation: HostOperation): Promise<NodeHealth> {
    const own = balancedMember(operation)?.id;
    if (own === undefined) return {};
    const isUsed = (responders: Responders): boolean => isInRotation(responders, own);
    return allPassed(isUsed(await sample(operation, isUsed)) ? [CHECK.balanced] : []);
}

/** A controller that the balancer used before its turn must be used again before the next one stops. */
export const waitForRotation = onlyWhere(
    (operation: HostOperation) =>
        CHECK.balanced in expectedOf(operation) && externalServerOf(operation.cluster.config) !== undefined,
    milestone(
        RETURNING,
        ({ timeouts }) => timeouts.api,
        (operation: HostOperation, deadline: Deadline) => {
            const { clusterFacts, peerAddress, nodeName, inputs } = operation;
            // The facts may predate its recovery.
            const members = clusterFacts.members
                .filter(({ peerHosts }) => shareAddress(peerHosts, [peerAddress]))
                .map((own): Member => ({ ...own, health: "healthy" }));
            const hasResponded = (responders: Responders): boolean => responders.flat().length > 0;
            return waitFor<string>({
                stage: RETURNING,
                host: inputs.host,
                deadline,
                interval: 2000,
                advice: `Check this target's health in the load balancer, and that \`hooks.afterStart\` undoes \`hooks.beforeStop\`. ${overrideAdvice(nodeName)}`,
                look: async () =>
                    hasResponded(
                        await sample({ ...operation, clusterFacts: { ...clusterFacts, members } }, hasResponded),
                    )
                        ? { done: "it uses this controller again" }
                        : { seen: "the load balancer does not use this controller again" },
            });
        },
    ),
);
