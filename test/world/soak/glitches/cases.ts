/** Chooses the glitches of a situation, and converts them to and from their notation on the command line. */
import { hostsOf } from "../../engine/scene-program";
import type { SimRequest } from "../../sim/model/requests";
import type { TrialRandom } from "../random";
import { REQUEST_GLITCHES, TIMED_GLITCHES } from "./glitches";
import { firstHostsOf, type Situation } from "./situation";
import { type Glitch, isRead } from "./trial";

/** The share of timed glitches that begin with the run, where the first decisions fall. */
const AT_START = 0.25;
/** The share of timed glitches that hit a host that the edit drops. */
const ON_DROPPED_HOST = 0.6;

export function drawGlitch(situation: Situation, requests: readonly SimRequest[], random: TrialRandom): Glitch {
    // A run that is refused early may never reach the API.
    const applicable = Object.entries(REQUEST_GLITCHES).filter(([, { types }]) =>
        requests.some(({ type }) => types.includes(type)),
    );
    const name = random.pick([...applicable.map(([key]) => key), ...Object.keys(TIMED_GLITCHES)]);
    const types = REQUEST_GLITCHES[name]?.types;
    // Each distinct request is equally likely, because a long wait would otherwise get most glitches.
    const at = random.pick(random.pick(groupRequests(requests, ({ type }) => types?.includes(type) ?? true)));
    const timed = TIMED_GLITCHES[name];
    if (timed === undefined) return { name, at };
    const kept = hostsOf({ ...situation.start, ...situation.edit });
    const hosts = [...new Set([...firstHostsOf(situation), ...kept])].filter(
        (host) => !timed.needsController || host.startsWith("c"),
    );
    const dropped = hosts.filter((host) => !kept.includes(host));
    const host = random.pick(dropped.length > 0 && random.chance(ON_DROPPED_HOST) ? dropped : hosts);
    return { name, at: random.chance(AT_START) ? 0 : at, seconds: random.pick(timed.durations), host };
}

/** Fails each read once. Of a read that is repeated more than `limit` times, takes that many, spread evenly. */
export function listFailedReads(requests: readonly SimRequest[], limit: number): Glitch[] {
    const spread = (indexes: readonly number[]): number[] =>
        indexes.filter((_, position) => (position * limit) % indexes.length < limit);
    return groupRequests(requests, isRead)
        .flatMap((indexes) => (indexes.length > limit ? spread(indexes) : indexes))
        .sort((first, second) => first - second)
        .map((at) => ({ name: requests[at]?.type === "api" ? "500" : "dropped", at }));
}

/** The indexes of the selected requests, with one list for each distinct request. */
function groupRequests(requests: readonly SimRequest[], isSelected: (request: SimRequest) => boolean): number[][] {
    const groups = new Map<string, number[]>();
    for (const [index, request] of requests.entries()) {
        const key = describeRequest(request);
        if (isSelected(request)) groups.set(key, [...(groups.get(key) ?? []), index]);
    }
    return [...groups.values()];
}

export function describeRequest({ type, host, what }: SimRequest): string {
    return `${type} ${host} ${what}`;
}

/** `500@12`, or `reboot:70:w1@12`. */
export function formatGlitch({ name, seconds, host, at }: Glitch): string {
    return `${[name, seconds, host].filter((part) => part !== undefined).join(":")}@${at}`;
}

export function parseGlitch(text: string): Glitch {
    const [, name = "", seconds, host, at] = /^([\w-]+)(?::(\d+):(\w+))?@(\d+)$/.exec(text) ?? [];
    if (host === undefined && name in REQUEST_GLITCHES) return { name, at: Number(at) };
    if (host !== undefined && name in TIMED_GLITCHES) return { name, at: Number(at), seconds: Number(seconds), host };
    const forms = [
        ...Object.keys(REQUEST_GLITCHES),
        ...Object.keys(TIMED_GLITCHES).map((key) => `${key}:SECONDS:HOST`),
    ];
    throw new Error(`${text} is no glitch; use one of these, followed by @REQUEST: ${forms.join(", ")}`);
}
