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

/** A key's content, tried after those of a login: `refresh` and `destroy` know only the keys in state, which may be old ones. */
export const KEY_VARIABLE = "PULUMI_MKE_PRIVATE_KEY";
/** Its passphrase. */
export const PASSPHRASE_VARIABLE = "PULUMI_MKE_PRIVATE_KEY_PASSWORD";

export const AGENT = "SSH agent";
const PASSWORD = ["password", "keyboard-interactive"] as const;

/** Who we are, in ssh2's words. */
export interface Credentials {
    readonly config: ConnectConfig;
    /** What is tried, in that order, in words for an error. */
    readonly ways: readonly string[];
    readonly skipped: Identities["skipped"];
}

type UserLogin = Login & { readonly user: string };

/** One way to log in. */
interface Way {
    readonly words: string;
    readonly methods: readonly (AuthenticationType | AnyAuthMethod)[];
}

/**
 * The part of ssh2's configuration that says who we are: the login's own ways first, then what the environment offers.
 * Throws InputError where a key cannot be read or nothing is given at all.
 */
export function credentialsFor(
    login: Login,
    host: string,
    environment = process.env,
    identities: Identities = { keys: [], skipped: [], agent: environment["SSH_AUTH_SOCK"] || undefined },
): Credentials {
    const { user = DEFAULT_LOGIN.user, agentSocketPath, password } = login;
    const { skipped } = identities;
    const ways = waysOf({ ...login, user }, host, environment, identities);
    if (ways.length === 0) {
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
        ways: ways.map(({ words }) => words),
        config: {
            username: user,
            // ssh2 takes names and descriptions side by side; its types do not say so.
            authHandler: ways.flatMap(({ methods }) => methods) as AuthenticationType[],
            ...defined({ agent: agentSocketPath }),
            ...(password === undefined ? {} : { password, tryKeyboard: true }),
        },
    };
}

/**
 * Keys first: a server that wants a key and then a password takes the password only after it. The agent of the environment
 * last: all its keys count as failures where the server has a limit.
 */
function waysOf(login: UserLogin, host: string, environment: NodeJS.ProcessEnv, identities: Identities): Way[] {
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

function ownKey({ user, privateKey, privateKeyPassword }: UserLogin, host: string): Way[] {
    if (privateKey === undefined) return [];
    const from = { host, name: "connection.privateKey", phrase: "privateKeyPassword" };
    return [byKey("private key", user, requireKey(privateKey, privateKeyPassword, from))];
}

function keyOfEnvironment(username: string, host: string, environment: NodeJS.ProcessEnv): Way[] {
    const given = environment[KEY_VARIABLE] || undefined;
    if (given === undefined) return [];
    const from = { host, name: KEY_VARIABLE, phrase: PASSPHRASE_VARIABLE };
    const key = requireKey(given, environment[PASSPHRASE_VARIABLE] || undefined, from);
    return [byKey(`key in ${KEY_VARIABLE}`, username, key)];
}

function byKey(words: string, username: string, key: ParsedKey): Way {
    return { words, methods: [{ type: "publickey", username, key }] };
}

/** `name` and `phrase`: where key and passphrase come from, an input or a variable of the environment. */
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
