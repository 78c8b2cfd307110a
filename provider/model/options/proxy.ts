import type { NodeInputs } from "../inputs";

/** The HTTP proxy of a node. The URLs may contain a password. Unset values are empty. */
export interface HttpProxy {
    readonly http: string;
    readonly https: string;
    /** Hosts that are reached directly, separated by commas. */
    readonly noProxy: string;
}

/** As in Go, and therefore in k0s, an upper-case variable takes precedence. Undefined if no proxy is set. */
export function parseProxySettings(environment: NodeInputs["environment"]): HttpProxy | undefined {
    const read = (name: string): string => environment[name] || environment[name.toLowerCase()] || "";
    const proxy = { http: read("HTTP_PROXY"), https: read("HTTPS_PROXY"), noProxy: read("NO_PROXY") };
    return proxy.http === "" && proxy.https === "" ? undefined : proxy;
}

/** Any `@` is taken as a sign of credentials. The URLs are not parsed, because a proxy URL may omit its scheme. */
export function hasProxyCredentials(environment: NodeInputs["environment"]): boolean {
    const proxy = parseProxySettings(environment);
    return proxy !== undefined && `${proxy.http}${proxy.https}`.includes("@");
}
