/**
 * `spec.api.sans` in k0s.yaml lists extra names for the API server's certificate. Some are cluster-wide, such as a load
 * balancer's name. Others name a single controller ("host SANs"), and a joining controller must not inherit them. An
 * annotation in k0s.yaml records which entries are host SANs.
 */
import { isIP } from "node:net";
import { DNS_NAME, normalizeAddress, haveCommonAddress } from "../../model/addresses";
import { annotationPath, withField } from "../../model/settings/config-fields";
import { type RawObject, stringify, objectAt } from "../../model/raw-object";

const ANNOTATION = "pulumi-mke/host-sans";
/** k0s includes these names in every API server certificate. */
const LOOPBACK = ["localhost", "127.0.0.1", "::1"];

/**
 * The extra SAN that a host needs in order to be reached as `name`. Empty if `name` is one of the host's interface
 * `addresses`, because k0s adds those itself.
 */
export function extraSansFor(name: string, addresses: readonly string[]): string[] {
    const san = normalizeAddress(name);
    // k0s fails to start if a SAN is neither an IP address nor a DNS name.
    const isValid = isIP(san) !== 0 || DNS_NAME.test(san);
    return isValid && !haveCommonAddress([san], [...addresses, ...LOOPBACK]) ? [san] : [];
}

export function readSans(config: unknown): string[] {
    const { sans } = objectAt(config, "spec", "api");
    return Array.isArray(sans) ? sans.map(stringify) : [];
}

export function readHostSans(config: RawObject): string[] {
    const annotation = objectAt(config["metadata"], "annotations")[ANNOTATION];
    return typeof annotation === "string" ? readSans(config).filter((san) => annotation.split(",").includes(san)) : [];
}

/** Replaces the host-specific SANs. A name that is already a cluster-wide SAN is not marked as host-specific. */
export function withHostSans(config: RawObject, names: readonly string[]): RawObject {
    const oldHostSans = readHostSans(config);
    const clusterSans = readSans(config).filter((san) => !oldHostSans.includes(san));
    const newHostSans = names.filter((name) => !haveCommonAddress([name], clusterSans));
    if (oldHostSans.length + newHostSans.length === 0) return config;
    const configWithSans = withSans(config, [...clusterSans, ...newHostSans]);
    return withField(configWithSans, annotationPath(ANNOTATION), newHostSans.join(",") || undefined);
}

export function withSans(config: RawObject, sans: readonly string[]): RawObject {
    return withField(config, ["spec", "api", "sans"], sans.length === 0 ? undefined : sans);
}
