/** The command line and environment of a master `ssh`. Neither contains a secret. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SSH_KEEPALIVE } from "../../../../model/options/ssh-settings";
import { KEY_VARIABLE, PASSPHRASE_VARIABLE } from "../../credentials";
import type { LoginRequest } from "../../login";
import { type HostConfig, identityFileOption } from "../config";
import type { AgentKeys } from "./agent";
import { type HostKeyPolicy, prepareHostKeyCheck } from "./host-keys";

/** Names in the master's private directory. */
export const CONTROL_SOCKET = "control";
export const AGENT_SOCKET = "agent";

export interface MasterSettings extends HostKeyPolicy, AgentKeys {
    /** The arguments that select the user's configuration and name the host. */
    readonly hostArguments: readonly string[];
}

const OVERRIDES = [
    "BatchMode=yes",
    "LogLevel=INFO",
    "AddKeysToAgent=no",
    "ProxyCommand=-",
    "ProxyUseFdpass=no",
    // `perDialTimeout` applies instead.
    "ConnectTimeout=0",
    `ServerAliveInterval=${SSH_KEEPALIVE.interval / 1000}`,
    `ServerAliveCountMax=${SSH_KEEPALIVE.count}`,
    "ControlMaster=yes",
    "ControlPersist=no",
    "RemoteCommand=none",
    "PermitLocalCommand=no",
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "ForwardX11=no",
    "Tunnel=no",
];

/** Also writes the files that the command refers to into `directory`. */
export function prepareCommand(
    directory: string,
    settings: MasterSettings,
    request: LoginRequest,
): { readonly args: string[]; readonly env: NodeJS.ProcessEnv } {
    const options = [
        ...OVERRIDES,
        ...conditionalOverrides(settings.config),
        `ControlPath=${join(directory, CONTROL_SOCKET)}`,
        ...prepareHostKeyCheck(directory, settings, request),
        ...prepareIdentities(directory, settings),
    ];
    // `ssh` uses the first value that it gets for an option, so these precede the user's.
    const args = ["-N", "-T", ...options.flatMap((option) => ["-o", option]), ...settings.hostArguments];
    const agent = settings.keys.length > 0 ? join(directory, AGENT_SOCKET) : settings.userAgent;
    return { args, env: { ...environmentWithoutPrompts(), SSH_AUTH_SOCK: agent } };
}

/** Unlike BatchMode, this also reaches the `ssh` of every jump host. The provider's own secrets are left out. */
export function environmentWithoutPrompts(): NodeJS.ProcessEnv {
    return {
        ...process.env,
        [KEY_VARIABLE]: undefined,
        [PASSPHRASE_VARIABLE]: undefined,
        SSH_ASKPASS_REQUIRE: "never",
    };
}

function conditionalOverrides({ getValue, proxyCommand, proxyJump }: HostConfig): string[] {
    const isDirect = proxyCommand === undefined && proxyJump === undefined;
    return [
        // OpenSSH 8.5 and 8.6 do not know this option.
        ...(getValue("forkafterauthentication") === "yes" ? ["ForkAfterAuthentication=no"] : []),
        // With "yes", `ssh` would skip the canonicalisation because of our ProxyCommand.
        ...(isDirect && getValue("canonicalizehostname") === "true" ? ["CanonicalizeHostname=always"] : []),
    ];
}

/**
 * `ssh` prefers an agent's key if an IdentityFile has its public half, and with IdentitiesOnly it uses no other. So the
 * provider's keys get such files, and are tried before the user's keys have used up the server's MaxAuthTries.
 */
function prepareIdentities(directory: string, { keys, config }: MasterSettings): string[] {
    const agent = "IdentityAgent=SSH_AUTH_SOCK";
    if (keys.length === 0) return [agent];
    const publicKeyFiles = keys.map((key, index) => {
        const file = join(directory, `${index}.pub`);
        writeFileSync(file, `${key.type} ${key.getPublicSSH().toString("base64")}\n`);
        return file;
    });
    // Any IdentityFile replaces the default ones, so those are repeated.
    return [agent, ...[...publicKeyFiles, ...config.identityFiles].map(identityFileOption)];
}
