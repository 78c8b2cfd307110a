import { createHash } from "node:crypto";
import { hostname, userInfo } from "node:os";
import type { Deadline } from "../../../basics/deadline";
import type { Connection, OpenSshSettings } from "../../../model/inputs";
import { SHELL_SAFE_NAME } from "../../../model/options/ssh-settings";
import { configError, runTool, summarizeStderr } from "./tool";

/** The effective configuration of one host, as `ssh -G` prints it. */
export interface HostConfig {
    /** The `host` input. */
    readonly alias: string;
    readonly hostName: string;
    readonly user: string;
    readonly port: number;
    /** With tokens not yet expanded. */
    readonly identityFiles: readonly string[];
    /** With tokens not yet expanded. */
    readonly certificateFiles: readonly string[];
    readonly identitiesOnly: boolean;
    readonly identityAgent: string | undefined;
    /** With tokens not yet expanded. */
    readonly proxyCommand: string | undefined;
    readonly proxyJump: string | undefined;
    readonly hostKeyAlias: string | undefined;
    /** Paths separated by spaces, unquoted. */
    readonly knownHostsFiles: string;
    /** `true`, `false`, `ask` or `accept-new`. */
    readonly strictHostKeyChecking: string | undefined;
    /** Any other setting, by its name in lower case. Undefined if it is unset or "none". */
    readonly getValue: (name: string) => string | undefined;
}

type Overrides = Pick<Connection, "user" | "port">;

/** Lets OpenSSH evaluate its own configuration, including `Match`, `Include` and the system-wide file. */
export async function readConfig(
    host: string,
    overrides: Overrides,
    settings: OpenSshSettings,
    deadline: Deadline,
): Promise<HostConfig> {
    const { exitCode, stdout, stderr } = await runTool(
        "ssh",
        queryArguments(host, overrides, settings),
        host,
        deadline,
    );
    if (exitCode !== 0) {
        const advice = "Correct the OpenSSH configuration or `connection.openSsh`.";
        throw configError(host, `\`ssh -G\` failed: ${summarizeStderr(stderr)}`, advice);
    }
    const lines = stdout.split(/\r?\n/);
    const getValues = (name: string): string[] =>
        lines.filter((line) => line.startsWith(`${name} `)).map((line) => line.slice(name.length + 1));
    const getValue = (name: string): string | undefined => getValues(name).find((value) => value !== "none");
    const unsupportedOptionError = (name: string, disablingValue: string): Error =>
        configError(
            host,
            `${name} is not supported`,
            `Set \`connection.openSsh.options.${name}\` to "${disablingValue}" to connect without it.`,
        );
    if (getValue("proxyusefdpass") === "yes" && getValue("proxycommand") !== undefined)
        throw unsupportedOptionError("ProxyUseFdpass", "no");
    for (const name of settings.client === true ? [] : ["RevokedHostKeys", "KnownHostsCommand"])
        if (getValue(name.toLowerCase()) !== undefined) throw unsupportedOptionError(name, "none");
    return {
        alias: host,
        hostName: getValues("hostname")[0] ?? host,
        user: getValues("user")[0] ?? userInfo().username,
        port: Number(getValue("port")),
        identityFiles: getValues("identityfile").filter((path) => path !== "none"),
        certificateFiles: getValues("certificatefile").filter((path) => path !== "none"),
        identitiesOnly: getValue("identitiesonly") === "yes",
        identityAgent: getValues("identityagent")[0],
        proxyCommand: getValue("proxycommand"),
        proxyJump: getValue("proxyjump"),
        hostKeyAlias: getValue("hostkeyalias"),
        knownHostsFiles: [...getValues("userknownhostsfile"), ...getValues("globalknownhostsfile")].join(" "),
        strictHostKeyChecking: getValue("stricthostkeychecking"),
        getValue,
    };
}

export function queryArguments(host: string, overrides: Overrides, settings: OpenSshSettings): string[] {
    return ["-G", "-T", ...hostArguments(host, overrides, settings)];
}

/**
 * The last arguments for `ssh`. The host and user names are validated here, because even `ssh -G` passes them to the
 * shell of a `Match exec`.
 */
export function hostArguments(host: string, { user, port }: Overrides, settings: OpenSshSettings): string[] {
    const { identityFile, options = {} } = settings;
    const args = configArguments(settings);
    if (user !== undefined) args.push("-l", requireShellSafe(user, host));
    if (port !== undefined) args.push("-p", String(port));
    if (identityFile !== undefined) args.push("-o", identityFileOption(identityFile));
    for (const [name, value] of Object.entries(options)) args.push("-o", `${name}=${value}`);
    return [...args, "--", requireShellSafe(host, host)];
}

/** Unlike -i, this keeps a missing file in the list, so that an authentication error can name it. */
export function identityFileOption(path: string): string {
    return `IdentityFile="${path.replace(/["\\]/g, "\\$&")}"`;
}

export function configArguments({ configFile }: OpenSshSettings): string[] {
    return configFile === undefined ? [] : ["-F", expandHome(configFile)];
}

/** Like OpenSSH, uses the password database rather than $HOME. */
export function expandHome(path: string): string {
    return path.replace(/^~(?=\/|$)/, () => userInfo().homedir);
}

/**
 * Expands the tokens of ssh_config(5), such as `%h`, that `ssh -G` leaves in IdentityFile (a "path") and ProxyCommand
 * (a "command"). `${VARIABLE}` is expanded only in a path.
 */
export function expandTokens(text: string, config: HostConfig, kind: "path" | "command"): string {
    const tokens = tokenValues(config);
    return text.replace(/%(.?)|\$\{(\w+)\}/g, (match: string, letter?: string, variable: string = "") => {
        if (letter === undefined) return kind === "path" ? (process.env[variable] ?? match) : match;
        if (letter === "%") return "%";
        const value = tokens[letter];
        if (value === undefined)
            throw configError(config.alias, `unknown token ${match}`, "Write %% for a percent sign.");
        return kind === "command" ? requireShellSafe(value, config.alias) : value;
    });
}

/** The value of each token by its letter, as listed under TOKENS in ssh_config(5). */
function tokenValues({
    alias,
    hostName,
    port,
    user,
    hostKeyAlias,
    proxyJump = "",
}: HostConfig): Readonly<Record<string, string>> {
    const { homedir, uid, username } = userInfo();
    const localHostname = hostname();
    return {
        h: hostName,
        n: alias,
        p: String(port),
        r: user,
        k: hostKeyAlias ?? alias,
        j: proxyJump,
        d: homedir,
        i: String(uid),
        u: username,
        l: localHostname,
        L: localHostname.replace(/\..*/, ""),
        C: createHash("sha1").update(`${localHostname}${hostName}${port}${user}`).digest("hex"),
    };
}

/**
 * Rejects names that would need shell quoting. A token such as %h may appear inside nested quotes (`sh -c "… %h"`), so
 * there is no safe way to quote its value.
 */
function requireShellSafe(name: string, host: string): string {
    if (SHELL_SAFE_NAME.test(name)) return name;
    const advice = "With `connection.openSsh`, host and user names may contain only letters, digits and _ . : @ + -.";
    throw configError(host, `the name ${JSON.stringify(name)} cannot be passed to a shell safely`, advice);
}
