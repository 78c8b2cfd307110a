import type { ClusterReport, MemberReport } from "../provider/inspect";
import { type Markup, markup } from "./markup";

const SIZE = 360;
const CENTRE = SIZE / 2;
/** From the centre to each member. */
const RING = 118;
const LARGEST = 44;
/** Longer names would leave their circle. */
const LETTERS = 12;

/** etcd's members in a ring, ghosts with a broken line: who votes, who leads, who is missing. */
export function membershipOf({ members, ghosts }: ClusterReport): Markup {
    const all = [...members.map((one) => seat(one, false)), ...ghosts.map((one) => seat(one, true))];
    const voters = [...members, ...ghosts].filter(({ role }) => role !== "learner").length;
    const needed = Math.floor(voters / 2) + 1;
    const healthy = members.filter((one) => one.healthy && one.role !== "learner").length;
    const label = `${healthy} of ${voters} voting members are healthy; quorum is ${needed}`;
    const places = all.map((_, i) => placeOf(i, all.length));
    // Neighbours leave each other room.
    const radius = all.length < 3 ? LARGEST : Math.min(LARGEST, Math.floor(RING * Math.sin(Math.PI / all.length)) - 3);
    return markup`<svg viewBox="0 0 ${SIZE} ${SIZE}" role="img" aria-label="${label}">
${places.map(({ x, y }) => markup`<line x1="${CENTRE}" y1="${CENTRE}" x2="${x}" y2="${y}"/>`)}
<circle class="middle" cx="${CENTRE}" cy="${CENTRE}" r="40"/>
<text x="${CENTRE}" y="${CENTRE - 2}" class="name">${healthy} of ${voters}</text>
<text x="${CENTRE}" y="${CENTRE + 14}">quorum ${needed}</text>
${all.map(({ kind, name, words }, i) => {
    const { x, y } = places[i] ?? { x: CENTRE, y: CENTRE };
    return markup`<g class="${kind}"><circle cx="${x}" cy="${y}" r="${radius}"/><text x="${x}" y="${y - 2}" class="name" style="font-size:${sizeFor(name, radius)}px">${name}</text><text x="${x}" y="${y + 14}">${words}</text></g>
`;
})}</svg>`;
}

interface Seat {
    readonly kind: "fine" | "ill" | "ghost";
    readonly name: string;
    readonly words: string;
}

function seat({ name, addresses, role, healthy }: MemberReport, isGhost: boolean): Seat {
    const called = name === "" ? (addresses[0] ?? "") : name;
    const short = called.length > LETTERS ? `${called.slice(0, LETTERS - 1)}…` : called;
    if (isGhost) return { kind: "ghost", name: short, words: "ghost" };
    return { kind: healthy ? "fine" : "ill", name: short, words: healthy ? role : "unhealthy" };
}

/** Pixels with which a name leaves its circle some room; a letter is up to 0.7 as wide as it is high. */
function sizeFor(name: string, radius: number): number {
    return Math.min(13, Math.floor((1.7 * radius) / (0.7 * name.length)));
}

/** The first one is on top. */
function placeOf(index: number, count: number): { readonly x: number; readonly y: number } {
    const angle = (2 * Math.PI * index) / count - Math.PI / 2;
    return { x: Math.round(CENTRE + RING * Math.cos(angle)), y: Math.round(CENTRE + RING * Math.sin(angle)) };
}
