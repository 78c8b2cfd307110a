import type { AnyAuthMethod, AuthenticationType, BaseAgent, ConnectConfig, ParsedKey } from "ssh2";
import { omitUndefined } from "../../basics/omit-undefined";
import { InputError } from "../../basics/errors";
import type { Connection } from "../../model/inputs";
import { SSH_DEFAULTS } from "../../model/options/ssh-settings";
import { readPrivateKey } from "./private-key";

export type SshSettings = Omit<Connection, "proxy" | "sudoPassword" | "tunnel">;

/** With the defaults or the OpenSSH configuration applied. */
export type ResolvedSettings = SshSettings & { readonly user: string; readonly port: number };

/** The keys and the agent that the local machine provides for a host. */
export interface Identities {
    readonly keys: readonly { readonly path: string; readonly key: ParsedKey }[];
    /** Key files that cannot be used, each with the reason. */
    readonly skipped: readonly string[];
    readonly agent: string | BaseAgent | undefined;
}

/**
 * The environment variable for a private key that is tried after the connection's own key. It exists because
 * `pulumi refresh` and `pulumi destroy` know only the keys in the state, which may be outdated.
 */
export const KEY_VARIABLE = "PULUMI_MKE_PRIVATE_KEY";
/** Holds the passphrase of that key. */
export const PASSPHRASE_VARIABLE = "PULUMI_MKE_PRIVATE_KEY_PASSWORD";

export const AGENT_LABEL = "SSH agent";
const PASSWORD_METHODS = ["password", "keyboard-interactive"] as const;

/** The authentication part of ssh2's configuration. */
export interface Credentials {
    readonly config: ConnectConfig;
    /** The names of the methods, in the order in which they are tried, for error messages. */
    readonly methodNames: readonly string[];
    readonly skipped: Identities["skipped"];
}

interface LabelledKey {
    readonly label: string;
    readonly key: ParsedKey;
}

interface AuthOption {
    readonly label: string;
    readonly methods: readonly (AuthenticationType | AnyAuthMethod)[];
}

/**
 * Combines the connection's credentials with those from the environment. Throws an InputError if a key is unreadable or
 * there are no credentials.
 */
export function resolveCredentials(
    settings: SshSettings,
    host: string,
    environment = process.env,
    identities: Identities = { keys: [], skipped: [], agent: environment["SSH_AUTH_SOCK"] || undefined },
): Credentials {
    const { user = SSH_DEFAULTS.user, agentSocketPath, password } = settings;
    const { skipped } = identities;
    const authOptions = listAuthOptions({ ...settings, user }, host, environment, identities);
    if (authOptions.length === 0) {
        throw new InputError({
            stage: "connecting",
            host,
            what: [
                "no SSH credentials: connection has no privateKey or password, and no SSH agent was found",
                ...skipped,
            ].join("; "),
            lacksCredentials: true,
            advice: `Set connection.privateKey, connection.password or connection.agentSocketPath, or SSH_AUTH_SOCK or ${KEY_VARIABLE} in the environment.`,
        });
    }
    return {
        skipped,
        methodNames: authOptions.map(({ label }) => label),
        config: {
            username: user,
            // ssh2 accepts a mix of method names and method objects, although its types do not.
            authHandler: authOptions.flatMap(({ methods }) => methods) as AuthenticationType[],
            ...omitUndefined({ agent: agentSocketPath }),
            ...(password === undefined ? {} : { password, tryKeyboard: true }),
        },
    };
}

/**
 * Keys come first, because a server that requires both a key and a password accepts them only in that order. The
 * environment's agent comes last, because each of its keys counts against the server's MaxAuthTries.
 */
function listAuthOptions(
    settings: SshSettings & { readonly user: string },
    host: string,
    environment: NodeJS.ProcessEnv,
    identities: Identities,
): AuthOption[] {
    const { user: username, agentSocketPath, password } = settings;
    const options = readSuppliedKeys(settings, host, environment).map(({ label, key }) =>
        publicKeyOption(label, username, key),
    );
    options.push(...identities.keys.map(({ path, key }) => publicKeyOption(path, username, key)));
    if (agentSocketPath !== undefined) options.push({ label: AGENT_LABEL, methods: ["agent"] });
    if (password !== undefined) options.push({ label: "password", methods: PASSWORD_METHODS });
    if (agentSocketPath === undefined && identities.agent !== undefined)
        options.push({ label: AGENT_LABEL, methods: [{ type: "agent", username, agent: identities.agent }] });
    return options;
}

/** The connection's key, and then the environment's. Throws an InputError if one is unreadable. */
export function readSuppliedKeys(
    { privateKey, privateKeyPassword }: SshSettings,
    host: string,
    environment = process.env,
): LabelledKey[] {
    const keys: LabelledKey[] = [];
    if (privateKey !== undefined) {
        const source = { host, name: "connection.privateKey", passphraseName: "privateKeyPassword" };
        keys.push({ label: "private key", key: requireKey(privateKey, privateKeyPassword, source) });
    }
    if (environment[KEY_VARIABLE]) {
        const source = { host, name: KEY_VARIABLE, passphraseName: PASSPHRASE_VARIABLE };
        const key = requireKey(environment[KEY_VARIABLE], environment[PASSPHRASE_VARIABLE] || undefined, source);
        keys.push({ label: `key in ${KEY_VARIABLE}`, key });
    }
    return keys;
}

function publicKeyOption(label: string, username: string, key: ParsedKey): AuthOption {
    return { label, methods: [{ type: "publickey", username, key }] };
}

/** `name` and `passphraseName`: the inputs or environment variables that supply the key and its passphrase. */
function requireKey(
    key: string,
    passphrase: string | undefined,
    { host, name, passphraseName }: { readonly host: string; readonly name: string; readonly passphraseName: string },
): ParsedKey {
    const parseResult = readPrivateKey(key, passphrase);
    if ("key" in parseResult) return parseResult.key;
    throw new InputError({
        stage: `reading ${name}`,
        host,
        what: `the key ${parseResult.unusable}`,
        advice: `Provide the contents of a private key (OpenSSH or PEM). If the key is encrypted, set ${passphraseName}.`,
    });
}
