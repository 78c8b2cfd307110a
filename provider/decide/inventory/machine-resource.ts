/** Recognises the resource of a node's machine in the stack's state, whichever provider manages it. */
import { matchesAnyOf } from "../../model/addresses";
import type { StoredResource } from "../../model/program/stack-state";
import { isObject } from "../../model/raw-object";

/** These resources refer to a machine's address, often under a name such as `address` or `ipAddress`. */
const REFERRING_TYPE =
    /^kubernetes:|attach|association|backend|command|dns|endpoint|loadbalancer|member|record|rule|target/i;

/** For example `privateIp`, `accessIpV4`, `ipv4Addresses` and `privateDns`, but not `targetIp`, `records` or `host`. */
const OWN_ADDRESS_FIELD =
    /^(access|default|fixed|guest|internal|main|nat|network|primary|private|public)?(ip(v[46])?(address)?|address)(e?s|private)?$|^(private|public)dns$/i;

/** These hold arbitrary values of the user. */
const FREE_FORM_FIELD = /^(connection|environment|labels|metadata|tags|tagsAll|triggers)$/;

/** True if the resource has one of these addresses as its own, as an instance does. */
export function ownsAddress({ urn, outputs }: StoredResource, addresses: readonly string[]): boolean {
    const type = urn.split("::")[2]?.split("$").at(-1) ?? "";
    return !REFERRING_TYPE.test(type) && matchesAnyOf(addresses)(listOwnAddresses(outputs, ""));
}

function listOwnAddresses(value: unknown, field: string): string[] {
    if (FREE_FORM_FIELD.test(field)) return [];
    if (Array.isArray(value)) return value.flatMap((item) => listOwnAddresses(item, field));
    if (isObject(value)) return Object.entries(value).flatMap(([name, item]) => listOwnAddresses(item, name));
    // A static address may have a prefix length.
    return typeof value === "string" && OWN_ADDRESS_FIELD.test(field) ? [value.replace(/\/\d+$/, "")] : [];
}
