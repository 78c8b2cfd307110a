import type { ClusterReport, MemberReport } from "../provider/inspect";
import { type Markup, markup } from "./markup";

const SIZE = 360;
const CENTRE = SIZE / 2;
/** Distance in pixels from the centre to each member. */
const RING = 118;
const MAX_RADIUS = 44;
/** Longer names are truncated to fit in their circle. */
const MAX_NAME_LENGTH = 12;

/** Draws etcd's members as an SVG ring. Ghosts (members without a running controller) have a dashed outline. */
export function membershipOf({ members, ghosts }: ClusterReport): Markup {
    const all = [...members.map((one) => labelOf(one, false)), ...ghosts.map((one) => labelOf(one, true))];
    const voters = [...members, ...ghosts].filter(({ role }) => role !== "learner").length;
    const needed = Math.floor(voters / 2) + 1;
    const healthy = members.filter((one) => one.healthy && one.role !== "learner").length;
    const label = `${healthy} of ${voters} voting members are healthy; quorum is ${needed}`;
    const positions = all.map((_, i) => positionOf(i, all.length));
    // Shrink the circles so that neighbours do not overlap.
    const radius =
        all.length < 3 ? MAX_RADIUS : Math.min(MAX_RADIUS, Math.floor(RING * Math.sin(Math.PI / all.length)) - 3);
    return markup`<svg viewBox="0 0 ${SIZE} ${SIZE}" role="img" aria-label="${label}">
${positions.map(({ x, y }) => markup`<line x1="${CENTRE}" y1="${CENTRE}" x2="${x}" y2="${y}"/>`)}
<circle class="middle" cx="${CENTRE}" cy="${CENTRE}" r="40"/>
<text x="${CENTRE}" y="${CENTRE - 2}" class="name">${healthy} of ${voters}</text>
<text x="${CENTRE}" y="${CENTRE + 14}">quorum ${needed}</text>
${all.map(({ kind, name, words }, i) => {
    const { x, y } = positions[i] ?? { x: CENTRE, y: CENTRE };
    return markup`<g class="${kind}"><circle cx="${x}" cy="${y}" r="${radius}"/><text x="${x}" y="${y - 2}" class="name" style="font-size:${fontSizeFor(name, radius)}px">${name}</text><text x="${x}" y="${y + 14}">${words}</text></g>
`;
})}</svg>`;
}

interface MemberLabel {
    readonly kind: "fine" | "ill" | "ghost";
    readonly name: string;
    readonly words: string;
}

function labelOf({ name, addresses, role, healthy }: MemberReport, isGhost: boolean): MemberLabel {
    const fullName = name === "" ? (addresses[0] ?? "") : name;
    const short = fullName.length > MAX_NAME_LENGTH ? `${fullName.slice(0, MAX_NAME_LENGTH - 1)}…` : fullName;
    if (isGhost) return { kind: "ghost", name: short, words: "ghost" };
    return { kind: healthy ? "fine" : "ill", name: short, words: healthy ? role : "unhealthy" };
}

/** The font size in pixels at which the name fits in its circle. A letter's width is up to 0.7 of the font size. */
function fontSizeFor(name: string, radius: number): number {
    return Math.min(13, Math.floor((1.7 * radius) / (0.7 * name.length)));
}

/** Members are placed clockwise, starting at the top. */
function positionOf(index: number, count: number): { readonly x: number; readonly y: number } {
    const angle = (2 * Math.PI * index) / count - Math.PI / 2;
    return { x: Math.round(CENTRE + RING * Math.cos(angle)), y: Math.round(CENTRE + RING * Math.sin(angle)) };
}
