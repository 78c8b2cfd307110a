/**
 * Makes `ssh` enforce the pin before it logs in. `ssh` always checks strictly, and calls a KnownHostsCommand of ours with
 * the key that the host presented. That script aborts the connection if the key is not the expected one. Otherwise it
 * either declares the key as known, or leaves it to known_hosts and its certificate authorities.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { algorithmsFor, type HostKey } from "../../host-key";
import type { LoginRequest } from "../../login";
import type { HostConfig } from "../config";
import type { KnownHost } from "../known-hosts";

const CERTIFICATE = "-cert-v01@openssh.com";
const SCRIPT_FILE = "check";

/**
 * The fingerprint of a certificate is that of the key inside it. If `ssh` does not trust a certificate, it calls the
 * script again with that key. Any further arguments are the user's own KnownHostsCommand, whose entries take precedence.
 */
const SCRIPT = `expected=$1 trusted=$2 reason=$3 type=$4 key=$5 fingerprint=$6
shift 6
[ "$reason" = HOSTNAME ] || exit 0
echo "$type $fingerprint" >>"$0.keys" || exit 1
[ "$expected" = any ] || [ "$expected" = "$fingerprint" ] || exit 1
if [ $# -gt 0 ]; then
    known=$("$@") || exit 1
    [ -z "$known" ] || { printf '%s\\n' "$known"; exit 0; }
fi
case $type in *${CERTIFICATE}) exit 0 ;; esac
read -r presented rest <"$0.keys"
case ,$trusted, in *,"$presented",*) echo "* $type $key" ;; esac
`;

/** What the user's configuration requires of a host key. `knownHost` is undefined if `hostKey` alone decides. */
export interface HostKeyPolicy {
    readonly config: HostConfig;
    readonly knownHost: KnownHost | undefined;
}

type KeyRequest = Pick<LoginRequest, "keyTypes" | "expectedKey">;

/** Writes the script into `directory`, and returns the options for `ssh`. */
export function prepareHostKeyCheck(directory: string, policy: HostKeyPolicy, request: KeyRequest): string[] {
    const script = join(directory, SCRIPT_FILE);
    writeFileSync(script, SCRIPT);
    // A pin from the state is not validated elsewhere, and must remain one argument.
    const expected = request.expectedKey?.fingerprint.replace(/[^\w+/:]|^any$|^$/g, "_") ?? "any";
    const trusted = trustedTypes(policy, request).join(",") || "none";
    const command = `/bin/sh ${script} ${expected} ${trusted} %I %t %K %f ${userCommand(policy) ?? ""}`;
    const withoutFiles = ["UserKnownHostsFile=/dev/null", "GlobalKnownHostsFile=/dev/null"];
    return [
        `KnownHostsCommand=${command}`,
        `HostKeyAlgorithms=${algorithms(policy, request).join(",")}`,
        ...(policy.knownHost === undefined ? withoutFiles : []),
        "StrictHostKeyChecking=yes",
        "FingerprintHash=sha256",
        "UpdateHostKeys=no",
        "CheckHostIP=no",
        // Each of these would accept a host without calling the script. Only some builds know the last.
        "VerifyHostKeyDNS=no",
        "NoHostAuthenticationForLocalhost=no",
        ...(policy.config.getValue("gssapikeyexchange") === "yes" ? ["GSSAPIKeyExchange=no"] : []),
    ];
}

/** The key that the host presented, or the key inside its certificate. */
export function readPresentedKey(directory: string): HostKey | undefined {
    const file = join(directory, `${SCRIPT_FILE}.keys`);
    const [type, fingerprint] = existsSync(file) ? readFileSync(file, "utf8").split(/\s/) : [];
    return type && fingerprint ? { type: type.replace(CERTIFICATE, ""), fingerprint } : undefined;
}

/** True if something other than the plain keys in known_hosts may vouch for the host. */
export function mayTrustCertificate(policy: HostKeyPolicy): boolean {
    return policy.knownHost?.hasAuthority === true || userCommand(policy) !== undefined;
}

function userCommand({ config, knownHost }: HostKeyPolicy): string | undefined {
    return knownHost === undefined ? undefined : config.getValue("knownhostscommand");
}

/** The types of key and certificate that need no entry in known_hosts. `ssh` still rejects a revoked key. */
function trustedTypes({ config, knownHost }: HostKeyPolicy, { keyTypes, expectedKey }: KeyRequest): readonly string[] {
    const withCertificates = (types: readonly string[]): string[] =>
        types.flatMap((type) => [type, type + CERTIFICATE]);
    if (knownHost === undefined) return withCertificates(keyTypes);
    const { types: recordedTypes, hasAuthority } = knownHost;
    const isPinned = expectedKey !== undefined;
    if (recordedTypes !== undefined)
        return isPinned ? withCertificates(keyTypes.filter((type) => !recordedTypes.includes(type))) : [];
    const strict = config.strictHostKeyChecking;
    if (strict !== "true" && !(strict === "ask" && hasAuthority)) return withCertificates(keyTypes);
    // The authority may have certified only another of the host's keys than the pinned one.
    return isPinned && hasAuthority ? keyTypes : [];
}

/** Follows the user's HostKeyAlgorithms, except that a pinned key must be found even if those exclude its type. */
function algorithms(policy: HostKeyPolicy, { keyTypes, expectedKey }: KeyRequest): string[] {
    const configured = policy.config.getValue("hostkeyalgorithms")?.split(",") ?? [];
    const recordedTypes = policy.knownHost?.types ?? [];
    const types = keyTypes.toSorted((a, b) => Number(recordedTypes.includes(b)) - Number(recordedTypes.includes(a)));
    const supportedByType = types.map((type) => algorithmsFor([type]).flatMap((name) => [name, name + CERTIFICATE]));
    const isAnyConfigured = supportedByType.flat().some((name) => configured.includes(name));
    const names = supportedByType.flatMap((supported) => {
        const allowed = supported.filter((name) => configured.includes(name));
        if (allowed.length > 0 || (isAnyConfigured && expectedKey === undefined)) return allowed;
        // `ssh-rsa` signs with SHA-1, which only the user may enable.
        return supported.filter((name) => !name.startsWith("ssh-rsa"));
    });
    const certificates = names.filter((name) => name.endsWith(CERTIFICATE));
    const plain = names.filter((name) => !name.endsWith(CERTIFICATE));
    return mayTrustCertificate(policy) ? [...certificates, ...plain] : [...plain, ...certificates];
}
