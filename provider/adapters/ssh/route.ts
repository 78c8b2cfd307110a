import type { Duplex } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { DEFAULT_LOGIN } from "../../model/ssh-login";
import { type Credentials, credentialsFor, type Login } from "./credentials";
import { expandTokens, readConfig } from "./openssh/config";
import { readIdentities } from "./openssh/identities";
import { jumpArguments } from "./openssh/jump";
import { type KnownHost, readKnownHost } from "./openssh/known-hosts";
import { proxyCommand, proxyJump } from "./openssh/proxy";

/** Opens the stream that carries one connection attempt. */
export type OpenStream = (deadline: Deadline) => Promise<Duplex>;

/** Everything needed to connect to a host, with defaults and the OpenSSH configuration applied. */
export interface Route {
    /** The name or address to connect to. Differs from `host` if that is an alias. */
    readonly hostName: string;
    readonly login: Login & { readonly user: string; readonly port: number };
    readonly credentials: Credentials;
    /** Undefined for a direct TCP connection. */
    readonly open: OpenStream | undefined;
    readonly knownHost?: KnownHost | undefined;
}

/** Called for every new connection, so that an edited configuration or a rotated key takes effect at once. */
export async function resolveRoute(
    host: string,
    given: Login,
    bastion: OpenStream | undefined,
    deadline: Deadline,
): Promise<Route> {
    const { openSsh = false } = given;
    if (openSsh === false) {
        const login = { ...DEFAULT_LOGIN, ...given };
        return { hostName: host, login, credentials: credentialsFor(login, host), open: bastion };
    }
    const settings = openSsh === true ? {} : openSsh;
    const config = await readConfig(host, given, settings, deadline);
    const login = { ...given, user: config.user, port: config.port };
    const credentials = credentialsFor(login, host, process.env, await readIdentities(config, deadline));
    const knownHost = given.hostKey === undefined ? await readKnownHost(config, deadline) : undefined;
    const route = { hostName: config.hostName, login, credentials, knownHost };
    if (config.proxyJump !== undefined) {
        const args = await jumpArguments(config, config.proxyJump, settings, deadline);
        return { ...route, open: proxyJump(config.proxyJump, args) };
    }
    if (config.proxyCommand === undefined) return { ...route, open: undefined };
    return { ...route, open: proxyCommand(expandTokens(config.proxyCommand, config, "command")) };
}
