/**
 * Records removed controllers in the cluster. If a program still lists a controller that does not respond, these
 * records show whether it was removed or is merely down.
 */
import { normalizeAddress, haveCommonAddress, intersectAddresses } from "../model/addresses";
import { omitUndefined } from "../basics/omit-undefined";
import { type Member, memberIdToHex } from "../model/cluster";
import { asArray, tryParseJson, isStringArray, objectOrEmpty } from "../model/raw-object";
import { compareMachineIds } from "../model/membership/machine-id";

/**
 * Holds a JSON array of `RemovedController`. It is set on the `kube-system` namespace, because that object identifies
 * the cluster and exists as long as the cluster does.
 */
export const REMOVED_ANNOTATION = "pulumi-mke/removed-controllers";
/** The number of records to keep, which is more than the number of controllers that a program lists. */
const MAX_RECORDS = 16;

/** A controller that pulumi-mke has completely removed (safety.md 24). */
export interface RemovedController {
    /**
     * Its `host` input and its machine's addresses, except those shared with a surviving controller (such as
     * docker0's).
     */
    readonly addresses: readonly string[];
    /** Both IDs are hexadecimal. The cluster ID distinguishes a restored etcd cluster from the original. */
    readonly memberId: string;
    readonly etcdClusterId: string;
    /** Absent if the machine was unreachable or has no ID, and in records of earlier releases. */
    readonly machineId?: string;
    /** Its member was unhealthy and its machine missing, or a restore has replaced it. Absent if that is not known. */
    readonly wasDead?: true;
}

/** A joining controller, which may reuse the address of a removed one. */
export interface JoiningController {
    /** The addresses by which the program and etcd refer to it. */
    readonly identifyingAddresses: readonly string[];
    /** All addresses of its machine. Other machines may share some, such as that of docker0. */
    readonly addresses: readonly string[];
    readonly machineId: string;
}

type Annotations = Readonly<Record<string, string>>;

/** Malformed records are ignored. */
export function parseRemovedControllers(annotations: Annotations): RemovedController[] {
    return asArray(tryParseJson(annotations[REMOVED_ANNOTATION])).filter(isRemovedController);
}

function isRemovedController(entry: unknown): entry is RemovedController {
    const { addresses, memberId, etcdClusterId, machineId = "" } = objectOrEmpty(entry);
    return isStringArray(addresses) && isStringArray([memberId, etcdClusterId, machineId]);
}

/**
 * Returns the annotation with the record added. An existing record is dropped only if it is for the same member, or if
 * the new record covers all of its addresses. Partly overlapping records stay unchanged.
 */
export function annotationAfterRemoval(annotations: Annotations, removed: RemovedController): string {
    const oldRecords = parseRemovedControllers(annotations);
    const sameMemberRecords = oldRecords.filter((record) => isSameMember(record, removed));
    const addresses = distinctAddresses([removed, ...sameMemberRecords].flatMap((record) => record.addresses));
    const machineId =
        removed.machineId ?? sameMemberRecords.find((record) => record.machineId !== undefined)?.machineId;
    const merged = { ...removed, addresses, ...omitUndefined({ machineId }) };
    const otherRecords = oldRecords.filter(
        (record) => !sameMemberRecords.includes(record) && !coversAllAddresses(merged, record),
    );
    return JSON.stringify([...otherRecords, merged].slice(-MAX_RECORDS));
}

/**
 * Returns the annotation after a join: null to delete it, or undefined if it is unchanged. Records that match the
 * joiner's machine ID or `identifyingAddresses` are dropped. Other records only lose the joiner's addresses.
 */
export function annotationAfterJoin(annotations: Annotations, joining: JoiningController): string | null | undefined {
    const oldRecords = parseRemovedControllers(annotations);
    const newRecords = oldRecords
        .filter((record) => !isSameHost(record, joining))
        .flatMap((record) => withoutAddresses(record, joining.addresses));
    if (JSON.stringify(newRecords) === JSON.stringify(oldRecords)) return undefined;
    return newRecords.length === 0 ? null : JSON.stringify(newRecords);
}

/** True if the controller at this address was removed from this etcd cluster, and its member is not in `members`. */
export function wasRemoved(
    records: readonly RemovedController[],
    address: string,
    { etcdClusterId, members }: { readonly etcdClusterId: bigint; readonly members: readonly Pick<Member, "id">[] },
): boolean {
    const currentMemberIds = new Set(members.map(({ id }) => memberIdToHex(id)));
    return records.some(
        (record) =>
            record.etcdClusterId === memberIdToHex(etcdClusterId) &&
            !currentMemberIds.has(record.memberId) &&
            haveCommonAddress(record.addresses, [address]),
    );
}

/** An etcd cluster never reuses a member ID. */
function isSameMember(record: RemovedController, other: RemovedController): boolean {
    return record.memberId === other.memberId && record.etcdClusterId === other.etcdClusterId;
}

function coversAllAddresses(record: RemovedController, other: RemovedController): boolean {
    const { length } = intersectAddresses(other.addresses, record.addresses);
    return record.etcdClusterId === other.etcdClusterId && length === other.addresses.length;
}

function isSameHost(record: RemovedController, { identifyingAddresses, machineId }: JoiningController): boolean {
    const hasSameId = compareMachineIds(record.machineId, machineId) === "same";
    return hasSameId || haveCommonAddress(record.addresses, identifyingAddresses);
}

function withoutAddresses(record: RemovedController, reusedAddresses: readonly string[]): RemovedController[] {
    const addresses = record.addresses.filter((address) => !haveCommonAddress([address], reusedAddresses));
    return addresses.length === 0 ? [] : [{ ...record, addresses }];
}

function distinctAddresses(addresses: readonly string[]): string[] {
    return [...new Map(addresses.map((address) => [normalizeAddress(address), address])).values()];
}
