/** `connection.openSsh.client`: the local `ssh` logs in. Loaded only for connections that have this input. */
import { lookup } from "node:dns/promises";
import { isIP, isIPv6, type TcpNetConnectOpts } from "node:net";
import { networkInterfaces } from "node:os";
import type { Deadline } from "../../../../basics/deadline";
import { messageOf } from "../../../../basics/errors";
import { omitUndefined } from "../../../../basics/omit-undefined";
import type { OpenSshSettings } from "../../../../model/inputs";
import { type Credentials, PASSPHRASE_VARIABLE, readSuppliedKeys, type SshSettings } from "../../credentials";
import type { StartLogin } from "../../login";
import { type HostConfig, hostArguments } from "../config";
import { agentSocket, readIdentities } from "../identities";
import type { KnownHost } from "../known-hosts";
import type { ProxyOptions } from "../proxy";
import { configError } from "../tool";
import { environmentWithoutPrompts } from "./command";
import { localFault } from "./failure";
import { mayTrustCertificate } from "./host-keys";
import { Master } from "./master";
import { endWithThisProcess } from "./watchdog";

export interface ClientTarget {
    readonly connection: SshSettings;
    readonly settings: OpenSshSettings;
    readonly config: HostConfig;
    readonly knownHost: KnownHost | undefined;
}

/** The parts of a `Route` that depend on the client. */
export interface ClientRoute {
    readonly credentials: Credentials;
    readonly knownHost: KnownHost | undefined;
    readonly socketOptions: Pick<TcpNetConnectOpts, "family" | "localAddress" | "noDelay">;
    readonly startLogin: StartLogin;
}

export async function prepareClient(target: ClientTarget, deadline: Deadline): Promise<ClientRoute> {
    const { connection, settings, config, knownHost } = target;
    const host = config.alias;
    if (process.platform === "win32") throw localFault(host, "OpenSSH for Windows cannot share a connection");
    const suppliedKeys = readSuppliedKeys(connection, host);
    // `ssh` could get an IdentityFile's passphrase only by prompting.
    const decryptedKeys = process.env[PASSPHRASE_VARIABLE] ? (await readIdentities(config, deadline)).keys : [];
    const masterSettings = {
        config,
        knownHost,
        hostArguments: hostArguments(host, connection, settings),
        keys: [...suppliedKeys, ...decryptedKeys].map(({ key }) => key),
        userAgent: connection.agentSocketPath ?? agentSocket(config),
    };
    const methodNames = [...suppliedKeys.map(({ label }) => label), "the identities of `ssh`"];
    return {
        credentials: { config: {}, methodNames, skipped: [] },
        // With a known host, dial.ts requests only the types of its plain keys.
        knownHost: mayTrustCertificate(masterSettings) ? undefined : knownHost,
        socketOptions: await socketOptions(config),
        startLogin: (request) => {
            const master = new Master(masterSettings, request);
            master.start();
            return () => master.stop();
        },
    };
}

export function proxyOptions(): ProxyOptions {
    return { env: environmentWithoutPrompts(), onSpawn: endWithThisProcess };
}

/** The settings that `ssh` would apply to a socket of its own. */
async function socketOptions(config: HostConfig): Promise<ClientRoute["socketOptions"]> {
    if (config.proxyCommand !== undefined || config.proxyJump !== undefined) return {};
    const family = { inet: 4, inet6: 6 }[config.getValue("addressfamily") ?? ""];
    const wantsIpv6 = family === 6 || isIPv6(config.hostName);
    const localAddress =
        (await bindAddress(config, wantsIpv6 ? 6 : 4)) ?? interfaceAddress(config, wantsIpv6 ? "IPv6" : "IPv4");
    if (localAddress === undefined) return { noDelay: true, ...omitUndefined({ family }) };
    return { noDelay: true, family: isIP(localAddress), localAddress };
}

/** BindAddress may be a name. */
async function bindAddress({ alias, getValue }: HostConfig, family: 4 | 6): Promise<string | undefined> {
    const name = getValue("bindaddress");
    if (name === undefined || isIP(name) !== 0) return name;
    try {
        return (await lookup(name, family)).address;
    } catch (error) {
        throw configError(
            alias,
            `cannot resolve BindAddress: ${messageOf(error)}`,
            "Correct the OpenSSH configuration.",
        );
    }
}

function interfaceAddress({ alias, getValue }: HostConfig, family: "IPv4" | "IPv6"): string | undefined {
    const name = getValue("bindinterface");
    if (name === undefined) return undefined;
    const address = networkInterfaces()[name]?.find((entry) => entry.family === family && !entry.scopeid)?.address;
    if (address !== undefined) return address;
    throw configError(alias, `BindInterface ${name} has no ${family} address`, "Correct the OpenSSH configuration.");
}
