/**
 * Validators for miscellaneous string inputs. Each returns an error message, or undefined if the value is valid. No
 * message quotes a value that may be secret.
 */
import { quote } from "./shape";

/** The minimum length that mkectl, MKE's installer, accepts (observed.md 13). */
const PASSPHRASE_BYTES = 12;

export function passphrase(value: string): string | undefined {
    return Buffer.byteLength(value) < PASSPHRASE_BYTES ? `must have ${PASSPHRASE_BYTES} bytes or more` : undefined;
}

export function certificate(value: string): string | undefined {
    return value.includes("-----BEGIN CERTIFICATE-----") ? undefined : "must be a certificate in PEM";
}

export function downloadUrl(value: string): string | undefined {
    if (/\s/.test(value)) return "must be a URL without spaces and line breaks";
    const protocol = URL.canParse(value) ? new URL(value).protocol : "";
    return protocol === "https:" || protocol === "http:" ? undefined : "must be an http:// or https:// URL";
}

export function command(value: string): string | undefined {
    if (value.trim() === "") return "must not be empty";
    return value.includes("\0") ? "must not contain a NUL character" : undefined;
}

export function maintenanceId(value: string): string | undefined {
    return /^[\w.:+-]{1,128}$/.test(value) ? undefined : "must consist of 1 to 128 letters, digits and _ . : + -";
}

export function variableName(name: string): string | undefined {
    return /^[A-Za-z_][A-Za-z0-9_]*$/.test(name)
        ? undefined
        : `contains ${quote(name)}, which is not a valid variable name`;
}

export function variableValue(value: string): string | undefined {
    return /^[^\p{Cc}]*$/u.test(value) ? undefined : "must be a single line without control characters";
}
