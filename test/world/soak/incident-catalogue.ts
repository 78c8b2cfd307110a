import { INCIDENTS } from "./incident";
import { edit, type Means, reinstall, type Slip } from "./slip-catalogue";
import type { Kind, ProgramText } from "./slip-program";

function onNewMachines(text: ProgramText, { dice, spare }: Means, kind: Kind): ProgramText {
    const { hosts } = text[kind];
    const moved = kind === "pool" ? hosts : [dice.pick(hosts)];
    return edit(text, kind, { hosts: hosts.map((host) => (moved.includes(host) ? [host[0], spare(kind)] : host)) });
}

/** A list whose only address changes would lead to no cluster. */
function mayMovePlane({ plane }: ProgramText): boolean {
    return plane.isKeyed || plane.hosts.length > 1;
}

const EDITS: Readonly<Record<string, (text: ProgramText, means: Means) => ProgramText | undefined>> = {
    "a new pool replaces the old one": (text, means) =>
        edit(onNewMachines(text, means, "pool"), "pool", { name: `pool${means.dice.word(3).toLowerCase()}` }),
    "a controller and all workers are replaced": (text, means) =>
        mayMovePlane(text) ? onNewMachines(onNewMachines(text, means, "plane"), means, "pool") : undefined,
    "the pool is reinstalled": (text, means) => reinstall(text, means, "pool"),
    "a controller is replaced and the workers get a flag": (text, means) => {
        const installFlags = [`--kubelet-extra-args=--max-pods=${100 + Math.floor(means.dice.next() * 99)}`];
        return edit(mayMovePlane(text) ? onNewMachines(text, means, "plane") : text, "pool", { installFlags });
    },
    "the pool shrinks to one new worker": (text, { spare }) => edit(text, "pool", { hosts: [["only", spare("pool")]] }),
};

/** Every valid edit with every way to go wrong. Five edits and four incidents, so that consecutive entries differ in both. */
export const EDITS_WITH_INCIDENTS: readonly Slip[] = Array.from(
    { length: Object.keys(EDITS).length * INCIDENTS.length },
    (_, at) => {
        const [title = "", change] = Object.entries(EDITS)[at % Object.keys(EDITS).length] ?? [];
        const incident = INCIDENTS[at % INCIDENTS.length] ?? "Ctrl-C";
        return {
            title: `${title}, but ${incident}`,
            make: (before, means) => {
                const text = change?.(before, means);
                return text && { text, incident, correction: text };
            },
        };
    },
);
