/** Finds the ghosts that a stack reports as drift. No node's own checks would notice them. */
import { formatCount } from "../../basics/text";
import { haveCommonAddress } from "../../model/addresses";
import type { Drift } from "../../model/drift";
import { type ClusterFacts, type Member, memberIdToHex } from "../../model/cluster";
import { findGhostReason, type Ghost, ORPHANED } from "../../model/membership/ghost";
import { heartbeatAge } from "../../model/membership/heartbeats";
import { type DepartingNode, removeUnreachableCommand } from "../../model/program/intent";
import { majority } from "../../model/membership/majority";
import { isNodeOfMember } from "../../model/membership/node-identity";
import { areInSameStack, stackOfOwner } from "../../model/program/owner";
import { countVoters } from "../plans/plan-common";
import { statusOf } from "../dead-nodes/dead-nodes";
import { recordedControllers } from "../identity/recorded-nodes";
import type { StoredNode } from "./stored-nodes";

/** A controller that was last heard from within this time may be rebooting. */
const REBOOT_MS = 300_000;

/** The members that are proven dead (safety.md 25), and that none of the `stored` nodes manages. */
export function listGhosts(cluster: ClusterFacts, owner: string, stored: readonly StoredNode[] | undefined): Ghost[] {
    return cluster.members
        .filter(({ health }) => health === "unhealthy")
        .map((member) => toGhost(member, cluster, owner))
        .filter(({ member, node }) => {
            const isDead = statusOf(node, cluster).livenessState === "dead";
            const isManaged = hasResource(member, cluster, owner, stored);
            return findGhostReason(member, cluster, { isDead, isManaged }) === ORPHANED;
        });
}

/** `stored` is undefined if the state cannot be read. Whatever the cluster records as this stack's then counts as managed. */
function hasResource(
    member: Member,
    cluster: ClusterFacts,
    stackOwner: string,
    stored: readonly StoredNode[] | undefined,
): boolean {
    const recordedOwner = findRecordedOwner(member, cluster);
    if (stored === undefined) return recordedOwner !== undefined && areInSameStack(recordedOwner, stackOwner);
    return stored.some(({ kind, owner, host = "", memberId }) =>
        memberId === undefined
            ? kind === "controller" && (owner === recordedOwner || haveCommonAddress([host], member.peerHosts))
            : memberId === memberIdToHex(member.id),
    );
}

function findRecordedOwner({ id }: Member, cluster: ClusterFacts): string | undefined {
    return recordedControllers(cluster, []).find(({ memberId }) => memberId === memberIdToHex(id))?.owner || undefined;
}

function toGhost(member: Member, cluster: ClusterFacts, owner: string): Ghost {
    const { id, name, peerHosts } = member;
    const [host = ""] = peerHosts;
    const node = cluster.nodes.find((candidate) => isNodeOfMember(candidate, member));
    const age = heartbeatAge(member, cluster);
    return {
        member,
        node: {
            owner: findRecordedOwner(member, cluster) ?? owner,
            host,
            peerAddress: host,
            nodeName: node?.name ?? (name.toLowerCase() || `member-${memberIdToHex(id)}`),
            memberId: memberIdToHex(id),
            machineId: node?.machineId,
            isGhost: true,
        },
        // A member without any heartbeat may be joining by other means.
        mayBeStarting: age < REBOOT_MS || age === cluster.now,
    };
}

/** The drift of each of `owner`'s controllers. The command has `--refresh`, because `refresh --preview-only` stores nothing. */
export function ghostDrift(ghosts: readonly Ghost[], cluster: ClusterFacts, owner: string): Drift[] {
    const { voters, healthy } = countVoters(cluster);
    const tolerated = formatCount(Math.max(0, healthy - majority(voters)), "more failure");
    const ownHosts = listRemovableGhosts(ghosts, owner).map(({ host }) => host);
    return ghosts.map(({ member, node }) => {
        const values = {
            subject: member.name === "" ? "<unnamed>" : member.name,
            hosts: member.peerHosts.join(", "),
            id: memberIdToHex(member.id),
            healthy: String(healthy),
            voters: String(voters),
            tolerated,
        };
        return areInSameStack(node.owner, owner)
            ? { kind: "ghost", ...values, command: `${removeUnreachableCommand(ownHosts)} --refresh` }
            : { kind: "foreign-ghost", ...values, stack: stackOfOwner(node.owner) };
    });
}

/** The ghosts that `PULUMI_MKE_REMOVE_UNREACHABLE` can remove: all but another stack's controllers. */
export function listRemovableGhosts(ghosts: readonly Ghost[], owner: string): DepartingNode[] {
    return ghosts.map(({ node }) => node).filter((node) => areInSameStack(node.owner, owner));
}
