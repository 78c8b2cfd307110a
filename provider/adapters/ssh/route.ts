import type { TcpNetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import type { Deadline } from "../../basics/deadline";
import { InputError } from "../../basics/errors";
import { SSH_DEFAULTS } from "../../model/options/ssh-settings";
import { type Credentials, type ResolvedSettings, resolveCredentials, type SshSettings } from "./credentials";
import { expandTokens, type HostConfig, readConfig } from "./openssh/config";
import { certificateSourcesOf, readIdentities } from "./openssh/identities";
import { jumpArguments } from "./openssh/jump";
import { type KnownHost, readKnownHost } from "./openssh/known-hosts";
import { proxyCommand, proxyJump } from "./openssh/proxy";
import type { StartLogin } from "./login";
import { adviseOnCertificate, type CertificateSources } from "./unused-certificate";

/** Opens the stream that carries one connection attempt. */
export type OpenStream = (deadline: Deadline) => Promise<Duplex>;

/** Everything needed to connect to a host, with defaults and the OpenSSH configuration applied. */
export interface Route {
    /** The name or address to connect to. Differs from `host` if that is an alias. */
    readonly hostName: string;
    readonly sshSettings: ResolvedSettings;
    readonly credentials: Credentials;
    /** Undefined for a direct TCP connection. */
    readonly openStream: OpenStream | undefined;
    readonly knownHost?: KnownHost | undefined;
    /** Applies to a direct TCP connection. */
    readonly socketOptions?: Pick<TcpNetConnectOpts, "family" | "localAddress" | "noDelay">;
    /** Undefined for the built-in client. */
    readonly startLogin?: StartLogin;
    /** Only for the built-in client, which cannot use them. */
    readonly certificateSources?: CertificateSources;
}

/** Loaded lazily, because most programs use the built-in client. */
const loadClient = () => require("./openssh/client") as typeof import("./openssh/client");

/**
 * Called for every new connection, so that an edited configuration or a rotated key takes effect at once. `isStrict`
 * overrides StrictHostKeyChecking, so that only a key that known_hosts vouches for gets a login.
 */
export async function resolveRoute(
    host: string,
    connection: SshSettings,
    openViaBastion: OpenStream | undefined,
    deadline: Deadline,
    { isStrict = false } = {},
): Promise<Route> {
    const { openSsh = false } = connection;
    if (openSsh === false) {
        const sshSettings = { ...SSH_DEFAULTS, ...connection };
        return {
            hostName: host,
            sshSettings,
            credentials: resolveCredentials(sshSettings, host),
            certificateSources: {
                files: [],
                usesOpenSsh: false,
                agentSocket: connection.agentSocketPath ?? (process.env["SSH_AUTH_SOCK"] || undefined),
            },
            openStream: openViaBastion,
        };
    }
    const settings = openSsh === true ? {} : openSsh;
    const configured = await readConfig(host, connection, settings, deadline);
    const config = isStrict ? { ...configured, strictHostKeyChecking: "true" } : configured;
    const sshSettings = { ...connection, user: config.user, port: config.port };
    const knownHost = connection.hostKey === undefined ? await readKnownHost(config, deadline) : undefined;
    const login =
        settings.client === true
            ? await loadClient().prepareClient({ connection, settings, config, knownHost }, deadline)
            : await prepareBuiltInClient(sshSettings, config, deadline);
    const route = { hostName: config.hostName, sshSettings, knownHost, ...login };
    const options = settings.client === true ? loadClient().proxyOptions() : {};
    if (config.proxyJump !== undefined) {
        const args = await jumpArguments(config, config.proxyJump, settings, deadline);
        return { ...route, openStream: proxyJump(config.proxyJump, args, options) };
    }
    if (config.proxyCommand === undefined) return { ...route, openStream: undefined };
    return { ...route, openStream: proxyCommand(expandTokens(config.proxyCommand, config, "command"), options) };
}

async function prepareBuiltInClient(
    sshSettings: ResolvedSettings,
    config: HostConfig,
    deadline: Deadline,
): Promise<Pick<Route, "credentials" | "certificateSources">> {
    const identities = await readIdentities(config, deadline);
    const certificateSources = certificateSourcesOf(config, sshSettings.agentSocketPath);
    try {
        return {
            credentials: resolveCredentials(sshSettings, config.alias, process.env, identities),
            certificateSources,
        };
    } catch (error) {
        throw error instanceof InputError ? await adviseOnCertificate(error, certificateSources) : error;
    }
}
