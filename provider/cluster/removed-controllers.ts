/**
 * Records removed controllers in the cluster. If a program still lists a controller that does not respond, these
 * records show whether it was removed or is merely down.
 */
import { normalAddress, shareAddress, sharedAddresses } from "../model/addresses";
import { defined } from "../basics/defined";
import { type Member, memberIdToHex } from "../model/cluster";

/**
 * Holds a JSON array of `RemovedController`. It is set on the `kube-system` namespace, because that object identifies
 * the cluster and exists as long as the cluster does.
 */
export const REMOVED_ANNOTATION = "pulumi-mke/removed-controllers";
/** The number of records to keep, which is more than the number of controllers that a program lists. */
const MAX_RECORDS = 16;

/** A controller that pulumi-mke has completely removed (safety.md 24). */
export interface RemovedController {
    /** Its `host` input and its machine's addresses, except those that the surviving controller also has. */
    readonly addresses: readonly string[];
    /** Both IDs are hexadecimal. The cluster ID distinguishes a restored etcd cluster from the original. */
    readonly memberId: string;
    readonly etcdClusterId: string;
    /** Absent if the machine was unreachable or has no ID, and in records of earlier releases. */
    readonly machineId?: string;
}

/** A joining controller, which may reuse the address of a removed one. */
export interface JoiningController {
    /** The addresses by which the program and etcd refer to it. */
    readonly names: readonly string[];
    /** All addresses of its machine. Other machines may share some, such as that of docker0. */
    readonly addresses: readonly string[];
    readonly machineId: string;
}

type Annotations = Readonly<Record<string, string>>;

/** Malformed records are ignored. */
export function removedIn(annotations: Annotations): RemovedController[] {
    try {
        const list = JSON.parse(annotations[REMOVED_ANNOTATION] ?? "[]") as unknown;
        return Array.isArray(list) ? list.filter(isRecord) : [];
    } catch {
        return [];
    }
}

function isRecord(entry: unknown): entry is RemovedController {
    const known = (entry ?? {}) as Partial<Record<keyof RemovedController, unknown>>;
    const { addresses, memberId, etcdClusterId, machineId = "" } = known;
    const isText = (value: unknown): boolean => typeof value === "string";
    return Array.isArray(addresses) && [...(addresses as unknown[]), memberId, etcdClusterId, machineId].every(isText);
}

/**
 * Returns the annotation with the record added. An existing record is dropped only if it is for the same member, or if
 * the new record covers all of its addresses. Partly overlapping records stay unchanged.
 */
export function withRemoved(annotations: Annotations, removed: RemovedController): string {
    const before = removedIn(annotations);
    const ofSameMember = before.filter((one) => isSameMember(one, removed));
    const addresses = distinct([removed, ...ofSameMember].flatMap((one) => one.addresses));
    const machineId = removed.machineId ?? ofSameMember.find((one) => one.machineId !== undefined)?.machineId;
    const merged = { ...removed, addresses, ...defined({ machineId }) };
    const others = before.filter((one) => !ofSameMember.includes(one) && !covers(merged, one));
    return JSON.stringify([...others, merged].slice(-MAX_RECORDS));
}

/**
 * Returns the annotation after a join: null to delete it, or undefined if it is unchanged. Records that match the
 * joiner's machine ID or `names` are dropped. Other records only lose the joiner's addresses.
 */
export function withJoined(annotations: Annotations, joining: JoiningController): string | null | undefined {
    const before = removedIn(annotations);
    const after = before
        .filter((one) => !isSameHost(one, joining))
        .flatMap((one) => withoutAddresses(one, joining.addresses));
    if (JSON.stringify(after) === JSON.stringify(before)) return undefined;
    return after.length === 0 ? null : JSON.stringify(after);
}

/** True if the controller at this address was removed from this etcd cluster, and its member is not in `members`. */
export function wasRemoved(
    list: readonly RemovedController[],
    address: string,
    { etcdClusterId, members }: { readonly etcdClusterId: bigint; readonly members: readonly Pick<Member, "id">[] },
): boolean {
    const present = new Set(members.map(({ id }) => memberIdToHex(id)));
    return list.some(
        (one) =>
            one.etcdClusterId === memberIdToHex(etcdClusterId) &&
            !present.has(one.memberId) &&
            shareAddress(one.addresses, [address]),
    );
}

/** An etcd cluster never reuses a member ID. */
function isSameMember(one: RemovedController, other: RemovedController): boolean {
    return one.memberId === other.memberId && one.etcdClusterId === other.etcdClusterId;
}

function covers(one: RemovedController, other: RemovedController): boolean {
    const { length } = sharedAddresses(other.addresses, one.addresses);
    return one.etcdClusterId === other.etcdClusterId && length === other.addresses.length;
}

function isSameHost(one: RemovedController, { names, machineId }: JoiningController): boolean {
    const isSameMachine = machineId !== "" && one.machineId === machineId;
    return isSameMachine || shareAddress(one.addresses, names);
}

function withoutAddresses(one: RemovedController, taken: readonly string[]): RemovedController[] {
    const addresses = one.addresses.filter((address) => !shareAddress([address], taken));
    return addresses.length === 0 ? [] : [{ ...one, addresses }];
}

function distinct(addresses: readonly string[]): string[] {
    return [...new Map(addresses.map((address) => [normalAddress(address), address])).values()];
}
