import { objectOrEmpty, parseJsonObject } from "../../model/raw-object";
import { registryOf } from "./reference";

export interface RegistryCredentials {
    readonly username: string;
    readonly password: string;
}

/**
 * A registry's credentials from a `.dockerconfigjson`, if it has any. The content is secret and must never appear in an
 * error.
 */
export function findRegistryCredentials(dockerConfig: string, registry: string): RegistryCredentials | undefined {
    const auths = Object.entries(objectOrEmpty(parseJsonObject(dockerConfig)["auths"]));
    const registryEntry = auths.find(([address]) => registryOf(address) === registry.toLowerCase())?.[1];
    const { username, password, auth } = objectOrEmpty(registryEntry);
    if (typeof username === "string" && typeof password === "string") return { username, password };
    // `auth` is `username:password` in base64.
    const pair = Buffer.from(typeof auth === "string" ? auth : "", "base64").toString("utf8");
    const colon = pair.indexOf(":");
    return colon < 0 ? undefined : { username: pair.slice(0, colon), password: pair.slice(colon + 1) };
}
