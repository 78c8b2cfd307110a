import { asNonEmptyString, objectOrEmpty } from "../../model/raw-object";

/** What a registry asks for in `WWW-Authenticate`. */
export type Challenge =
    | { readonly scheme: "basic" }
    /** `tokenUrl` includes the service and scope that the registry specified. */
    | { readonly scheme: "bearer"; readonly tokenUrl: URL };

/** Returns undefined if the header is missing or its scheme is unsupported. */
export function parseChallenge(header: string | undefined): Challenge | undefined {
    const [, scheme = "", parameters = ""] = /^\s*(\w+)\s*(.*)$/s.exec(header ?? "") ?? [];
    if (scheme.toLowerCase() === "basic") return { scheme: "basic" };
    if (scheme.toLowerCase() !== "bearer") return undefined;
    const fields = Object.fromEntries(
        [...parameters.matchAll(/(\w+)=(?:"([^"]*)"|([^\s,]+))/g)].map(([, key = "", quoted, bare]) => [
            key.toLowerCase(),
            quoted ?? bare ?? "",
        ]),
    );
    const { realm = "", service, scope } = fields;
    const tokenUrl = URL.parse(realm);
    if (tokenUrl === null) return undefined;
    if (service !== undefined) tokenUrl.searchParams.set("service", service);
    if (scope !== undefined) tokenUrl.searchParams.set("scope", scope);
    return { scheme: "bearer", tokenUrl };
}

/** Token servers return either `token` or `access_token`. */
export function parseBearerToken(response: unknown): string | undefined {
    const { token, access_token: accessToken } = objectOrEmpty(response);
    return asNonEmptyString(token) ?? asNonEmptyString(accessToken);
}
