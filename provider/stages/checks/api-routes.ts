/** What the checks for a pinned address and for a virtual IP share. */
import { formatMessage } from "../../basics/message";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { nothingChangedNote, RefusedError } from "../../basics/errors";
import { remainingMemberIds } from "../../decide/api-access/external-address";
import type { Member } from "../../model/cluster";
import type { HostContext, HostOperation, Operation } from "../operation";
import { stage, stageValue } from "../stage";

const STAGE = "checking the routes to the API";
/** Milliseconds in which k0s applies a chart, or a kubelet reports a static pod, that this run has edited. */
const SETTLE_TIME = 60_000;

const ACCEPT_ADVICE =
    "To remove it anyway, set `allowStrandedWorkers: true` on it. Workers may then lose the API, and the run redirects none.";
export const STORE_SETTING_ADVICE =
    "This delete uses the stored setting, so first store it with a `pulumi up` that keeps this controller and its machine.";

export type RouteCheck = Operation & Pick<HostOperation, "isDryRun">;

export interface LostRoute {
    readonly what: string;
    readonly advice: string;
}

/**
 * Refuses the removal if `find` keeps reporting a loss. A dry run only warns, because any resource of the run may provide
 * the route first. Returns whether it has warned.
 */
export const requireRoute = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    async (operation: RouteCheck, find: () => Promise<LostRoute | undefined>, deadline: Deadline) => {
        const { inputs, handover, isDryRun, log, wasAlreadyChanged } = operation;
        const settling = deadline.within(SETTLE_TIME);
        const poll = async (): Promise<PollResult<boolean>> => {
            const loss = await find();
            if (loss === undefined) return { done: false };
            if (isDryRun === true) {
                log.warn(
                    formatMessage({
                        what: "the removal is refused unless this changes first",
                        evidence: loss.what,
                        advice: loss.advice,
                    }),
                );
                return { done: true };
            }
            if (!settling.expired) return { pendingReason: loss.what };
            const storeAdvice = handover?.isStillDeclared === false ? [STORE_SETTING_ADVICE] : [];
            throw new RefusedError({
                stage: STAGE,
                host: inputs.host,
                what: "it stays in the cluster, because clients would lose their route to the API",
                evidence: loss.what,
                advice: [nothingChangedNote(wasAlreadyChanged), loss.advice, ACCEPT_ADVICE, ...storeAdvice],
                concern: "stranded-workers",
            });
        };
        return stageValue(await waitFor({ stage: STAGE, deadline, poll, interval: 5000, isReversible: true }));
    },
    { retriesApi: true },
);

/**
 * Connects to the controllers that remain after the whole run. Undefined unless it reaches all of them. A caller
 * that polls passes the same `opened` each time, so that no controller is probed twice.
 */
export async function openStayingControllers(
    { clusterFacts, departures, inputs, peers }: Operation,
    leaving: Member,
    opened = new Map<bigint, HostContext | undefined>(),
): Promise<HostContext[] | undefined> {
    const ids = remainingMemberIds(clusterFacts, leaving.id, inputs.owner, departures());
    const members = clusterFacts.members.filter(({ id }) => ids.includes(id));
    const staying = await Promise.all(
        members.map(async (member) => {
            const host = opened.get(member.id) ?? (await peers.openMember(member));
            opened.set(member.id, host);
            return host;
        }),
    );
    return staying.length > 0 && staying.every((host) => host !== undefined) ? staying : undefined;
}
