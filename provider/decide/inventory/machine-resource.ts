/** Recognises the resource of a node's machine in the stack's state, whichever provider manages it. */
import { matchesAnyOf } from "../../model/addresses";
import { typeOfUrn } from "../../model/program/owner";
import type { StoredResource } from "../../model/program/stack-state";
import { asString, isObject, type RawObject } from "../../model/raw-object";

type Resource = Pick<StoredResource, "urn" | "outputs">;

/** These resources refer to a machine's address, often under a name such as `address` or `ipAddress`. */
const REFERRING_TYPE =
    /^kubernetes:|attach|association|backend|command|dns|endpoint|loadbalancer|member|record|rule|target/i;

/** For example `privateIp`, `accessIpV4`, `ipv4Addresses` and `privateDns`, but not `targetIp`, `records` or `host`. */
const OWN_ADDRESS_FIELD =
    /^(access|default|fixed|guest|internal|main|nat|network|primary|private|public)?(ip(v[46])?(address)?|address)(e?s|private)?$|^(private|public)dns$/i;

/** These hold arbitrary values of the user. */
const FREE_FORM_FIELD = /^(connection|environment|labels|metadata|tags|tagsAll|triggers)$/;

/** True if the resource has one of these addresses as its own, as an instance does. */
export function ownsAddress(resource: Resource, addresses: readonly string[]): boolean {
    return matchesAnyOf(addresses)(ownAddressesOf(resource));
}

export function ownAddressesOf({ urn, outputs }: Resource): string[] {
    return REFERRING_TYPE.test(typeOfUrn(urn)) ? [] : listOwnAddresses(outputs, "");
}

/** The addresses in a node's outputs. */
export function addressesOfNode({ host, privateAddress, peerAddress }: RawObject): string[] {
    return [host, privateAddress, peerAddress].flatMap((address) => asString(address)?.split(",") ?? []);
}

function listOwnAddresses(value: unknown, field: string): string[] {
    if (FREE_FORM_FIELD.test(field)) return [];
    if (Array.isArray(value)) return value.flatMap((item) => listOwnAddresses(item, field));
    if (isObject(value)) return Object.entries(value).flatMap(([name, item]) => listOwnAddresses(item, name));
    // A static address may have a prefix length.
    return typeof value === "string" && OWN_ADDRESS_FIELD.test(field) ? [value.replace(/\/\d+$/, "")] : [];
}
