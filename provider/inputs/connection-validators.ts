/** Validators for passwords and addresses. Each returns an error message, or undefined if the value is valid. */
import { isIP } from "node:net";
import { quote } from "./shape";

/** For values that a line break would cut short, such as the password that sudo reads from standard input. */
export function validateSingleLine(value: string): string | undefined {
    if (value === "") return "must not be empty";
    return /[\r\n]/.test(value) ? "must be a single line" : undefined;
}

/** One IP address, or an IPv4 and an IPv6 address separated by a comma, with the primary address first. */
export function validatePrivateAddress(value: string): string | undefined {
    const addresses = value.split(",");
    if (addresses.length === 1) return validateReachableAddress(value);
    const reason = addresses.map(validateReachableAddress).find((problem) => problem !== undefined);
    return (
        reason ?? (isDualStack(value) ? undefined : `must be one address, or one of each family, got ${quote(value)}`)
    );
}

/** `10.0.0.12,fd00::12`, or the other way round. */
export function isDualStack(value: string): boolean {
    const families = value.split(",").map((address) => isIP(address));
    return families.length === 2 && families.includes(4) && families.includes(6);
}

/** Rejects loopback, unspecified and IPv6 link-local addresses, which etcd peers and the API server cannot reach. */
function validateReachableAddress(value: string): string | undefined {
    if (isIP(value) === 0) return `must be an IP address, got ${quote(value)}`;
    const isLocal = /^(127\.|0\.0\.0\.0$|::1?$|fe[89ab][0-9a-f]:)/i.test(value);
    return isLocal ? `must be an address that other machines can reach, got ${quote(value)}` : undefined;
}
