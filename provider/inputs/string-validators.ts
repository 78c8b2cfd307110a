/**
 * Validators for miscellaneous string inputs. Each returns an error message, or undefined if the value is valid. No
 * message quotes a value that may be secret.
 */
import { quote } from "./shape";

/** The minimum length that mkectl, MKE's installer, accepts (observed.md 13). */
const MIN_PASSPHRASE_BYTES = 12;

export function validatePassphrase(value: string): string | undefined {
    return Buffer.byteLength(value) < MIN_PASSPHRASE_BYTES
        ? `must have ${MIN_PASSPHRASE_BYTES} bytes or more`
        : undefined;
}

export function validateCertificate(value: string): string | undefined {
    return value.includes("-----BEGIN CERTIFICATE-----") ? undefined : "must be a certificate in PEM";
}

export function validateDownloadUrl(value: string): string | undefined {
    if (/\s/.test(value)) return "must be a URL without spaces and line breaks";
    const protocol = URL.parse(value)?.protocol;
    return protocol === "https:" || protocol === "http:" ? undefined : "must be an http:// or https:// URL";
}

export function validateCommand(value: string): string | undefined {
    if (value.trim() === "") return "must not be empty";
    return value.includes("\0") ? "must not contain a NUL character" : undefined;
}

export function validateMaintenanceId(value: string): string | undefined {
    return /^[\w.:+-]{1,128}$/.test(value) ? undefined : "must consist of 1 to 128 letters, digits and _ . : + -";
}

export function validateVariableName(name: string): string | undefined {
    return /^[A-Za-z_][A-Za-z0-9_]*$/.test(name)
        ? undefined
        : `contains ${quote(name)}, which is not a valid variable name`;
}

export function validateVariableValue(value: string): string | undefined {
    return /^[^\p{Cc}]*$/u.test(value) ? undefined : "must be a single line without control characters";
}
