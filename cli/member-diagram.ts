import type { ClusterReport, MemberReport } from "../provider/inspect";
import { majority } from "../provider/model/membership/majority";
import { type Markup, markup } from "./markup";

const SIZE = 360;
const CENTRE = SIZE / 2;
/** Distance in pixels from the centre to each member. */
const RING_RADIUS = 118;
const MAX_MEMBER_RADIUS = 44;
/** Longer names are truncated to fit in their circle. */
const MAX_NAME_LENGTH = 12;

/** Draws etcd's members as an SVG ring. Ghosts (members without a running controller) have a dashed outline. */
export function renderMemberDiagram({ members, ghosts }: ClusterReport): Markup {
    const memberLabels = [...members.map(buildMemberLabel), ...ghosts.map(buildGhostLabel)];
    const voterCount = [...members, ...ghosts].filter(({ role }) => role !== "learner").length;
    const quorum = majority(voterCount);
    const healthyCount = members.filter((member) => member.healthy && member.role !== "learner").length;
    const ariaLabel = `${healthyCount} of ${voterCount} voting members are healthy; quorum is ${quorum}`;
    const positions = memberLabels.map((_, i) => positionOf(i, memberLabels.length));
    const radius = memberRadiusFor(memberLabels.length);
    return markup`<svg viewBox="0 0 ${SIZE} ${SIZE}" role="img" aria-label="${ariaLabel}">
${positions.map(({ x, y }) => markup`<line x1="${CENTRE}" y1="${CENTRE}" x2="${x}" y2="${y}"/>`)}
<circle class="middle" cx="${CENTRE}" cy="${CENTRE}" r="40"/>
<text x="${CENTRE}" y="${CENTRE - 2}" class="name">${healthyCount} of ${voterCount}</text>
<text x="${CENTRE}" y="${CENTRE + 14}">quorum ${quorum}</text>
${memberLabels.map(({ cssClass, name, statusText }, i) => {
    const { x, y } = positions[i] ?? { x: CENTRE, y: CENTRE };
    return markup`<g class="${cssClass}"><circle cx="${x}" cy="${y}" r="${radius}"/><text x="${x}" y="${y - 2}" class="name" style="font-size:${fontSizeFor(name, radius)}px">${name}</text><text x="${x}" y="${y + 14}">${statusText}</text></g>
`;
})}</svg>`;
}

interface MemberLabel {
    readonly cssClass: "fine" | "ill" | "ghost";
    readonly name: string;
    readonly statusText: string;
}

function buildMemberLabel(member: MemberReport): MemberLabel {
    const { role, healthy } = member;
    return { cssClass: healthy ? "fine" : "ill", name: shortNameOf(member), statusText: healthy ? role : "unhealthy" };
}

function buildGhostLabel(ghost: MemberReport): MemberLabel {
    return { cssClass: "ghost", name: shortNameOf(ghost), statusText: "ghost" };
}

function shortNameOf({ name, addresses }: MemberReport): string {
    const fullName = name === "" ? (addresses[0] ?? "") : name;
    return fullName.length > MAX_NAME_LENGTH ? `${fullName.slice(0, MAX_NAME_LENGTH - 1)}…` : fullName;
}

/** Shrinks the circles so that neighbours do not overlap. */
function memberRadiusFor(memberCount: number): number {
    if (memberCount < 3) return MAX_MEMBER_RADIUS;
    const halfDistanceToNeighbour = Math.floor(RING_RADIUS * Math.sin(Math.PI / memberCount));
    return Math.min(MAX_MEMBER_RADIUS, halfDistanceToNeighbour - 3);
}

/** The font size in pixels at which the name fits in its circle. A letter's width is up to 0.7 of the font size. */
function fontSizeFor(name: string, radius: number): number {
    return Math.min(13, Math.floor((1.7 * radius) / (0.7 * name.length)));
}

/** Members are placed clockwise, starting at the top. */
function positionOf(index: number, count: number): { readonly x: number; readonly y: number } {
    const angle = (2 * Math.PI * index) / count - Math.PI / 2;
    return {
        x: Math.round(CENTRE + RING_RADIUS * Math.cos(angle)),
        y: Math.round(CENTRE + RING_RADIUS * Math.sin(angle)),
    };
}
