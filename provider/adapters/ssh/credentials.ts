import type { AnyAuthMethod, AuthenticationType, BaseAgent, ConnectConfig, ParsedKey } from "ssh2";
import { defined } from "../../basics/defined";
import { InputError } from "../../basics/errors";
import type { Connection } from "../../model/inputs";
import { DEFAULT_LOGIN } from "../../model/ssh-login";
import { readPrivateKey } from "./private-key";

export type Login = Omit<Connection, "proxy" | "sudoPassword">;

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

export const AGENT = "SSH agent";
const PASSWORD = ["password", "keyboard-interactive"] as const;

/** The authentication part of ssh2's configuration. */
export interface Credentials {
    readonly config: ConnectConfig;
    /** The names of the methods, in the order in which they are tried, for error messages. */
    readonly methodNames: readonly string[];
    readonly skipped: Identities["skipped"];
}

type UserLogin = Login & { readonly user: string };

interface AuthOption {
    readonly words: string;
    readonly methods: readonly (AuthenticationType | AnyAuthMethod)[];
}

/**
 * Combines the connection's credentials with those from the environment. Throws an InputError if a key is unreadable or
 * there are no credentials.
 */
export function credentialsFor(
    login: Login,
    host: string,
    environment = process.env,
    identities: Identities = { keys: [], skipped: [], agent: environment["SSH_AUTH_SOCK"] || undefined },
): Credentials {
    const { user = DEFAULT_LOGIN.user, agentSocketPath, password } = login;
    const { skipped } = identities;
    const authOptions = authOptionsOf({ ...login, user }, host, environment, identities);
    if (authOptions.length === 0) {
        throw new InputError({
            stage: "connecting",
            host,
            what: [
                "no SSH credentials: connection has no privateKey or password, and no SSH agent was found",
                ...skipped,
            ].join("; "),
            advice: `Set connection.privateKey, connection.password or connection.agentSocketPath, or SSH_AUTH_SOCK or ${KEY_VARIABLE} in the environment.`,
        });
    }
    return {
        skipped,
        methodNames: authOptions.map(({ words }) => words),
        config: {
            username: user,
            // ssh2 accepts a mix of method names and method objects, although its types do not.
            authHandler: authOptions.flatMap(({ methods }) => methods) as AuthenticationType[],
            ...defined({ agent: agentSocketPath }),
            ...(password === undefined ? {} : { password, tryKeyboard: true }),
        },
    };
}

/**
 * Keys come first, because a server that requires both a key and a password accepts them only in that order. The
 * environment's agent comes last, because each of its keys counts against the server's MaxAuthTries.
 */
function authOptionsOf(
    login: UserLogin,
    host: string,
    environment: NodeJS.ProcessEnv,
    identities: Identities,
): AuthOption[] {
    const { user: username, agentSocketPath, password } = login;
    const agent = agentSocketPath === undefined ? identities.agent : undefined;
    return [
        ...ownKey(login, host),
        ...keyOfEnvironment(username, host, environment),
        ...identities.keys.map(({ path, key }) => byKey(path, username, key)),
        ...(agentSocketPath === undefined ? [] : [{ words: AGENT, methods: ["agent"] as const }]),
        ...(password === undefined ? [] : [{ words: "password", methods: PASSWORD }]),
        ...(agent === undefined ? [] : [{ words: AGENT, methods: [{ type: "agent", username, agent } as const] }]),
    ];
}

function ownKey({ user, privateKey, privateKeyPassword }: UserLogin, host: string): AuthOption[] {
    if (privateKey === undefined) return [];
    const from = { host, name: "connection.privateKey", phrase: "privateKeyPassword" };
    return [byKey("private key", user, requireKey(privateKey, privateKeyPassword, from))];
}

function keyOfEnvironment(username: string, host: string, environment: NodeJS.ProcessEnv): AuthOption[] {
    const given = environment[KEY_VARIABLE] || undefined;
    if (given === undefined) return [];
    const from = { host, name: KEY_VARIABLE, phrase: PASSPHRASE_VARIABLE };
    const key = requireKey(given, environment[PASSPHRASE_VARIABLE] || undefined, from);
    return [byKey(`key in ${KEY_VARIABLE}`, username, key)];
}

function byKey(words: string, username: string, key: ParsedKey): AuthOption {
    return { words, methods: [{ type: "publickey", username, key }] };
}

/** `name` and `phrase`: the inputs or environment variables that supply the key and its passphrase. */
function requireKey(
    key: string,
    passphrase: string | undefined,
    { host, name, phrase }: { readonly host: string; readonly name: string; readonly phrase: string },
): ParsedKey {
    const read = readPrivateKey(key, passphrase);
    if ("key" in read) return read.key;
    throw new InputError({
        stage: `reading ${name}`,
        host,
        what: `the key ${read.unusable}`,
        advice: `Provide the contents of a private key (OpenSSH or PEM). If the key is encrypted, set ${phrase}.`,
    });
}
