/** Builds the `ssh -W` command that reaches a host through its ProxyJump chain. */
import type { Deadline } from "../../../basics/deadline";
import { shellQuote } from "../../../basics/shell";
import type { OpenSshSettings } from "../../../model/inputs";
import { configArguments, type HostConfig } from "./config";
import { runTool } from "./tool";

/** Jump hosts can name each other in a loop. Hops beyond this number are left to `ssh`. */
const MAX_HOPS = 8;
const HOP = /^(?:(?<user>.*)@)?(?:\[(?<address>.*)\]|(?<name>[^:]*))(?::(?<port>[^:]+))?$/;

type Destination = Pick<HostConfig, "hostName" | "port">;

interface JumpHost extends Destination {
    readonly proxyJump: string | undefined;
    /**
     * The hop's `ssh` would become the ControlMaster, so its exit would close other connections through this jump host.
     */
    readonly becomesMaster: boolean;
}

interface Forwarding {
    readonly args: readonly string[];
    /** Whether ControlMaster is overridden for any hop. */
    readonly hasOverride: boolean;
}

/**
 * Returns the arguments for `ssh`. A hop that is configured with ControlMaster but without ControlPersist may reuse a
 * running master connection, but is prevented from becoming the master.
 */
export async function jumpArguments(
    target: HostConfig,
    chain: string,
    settings: OpenSshSettings,
    deadline: Deadline,
): Promise<readonly string[]> {
    const common = configArguments(settings);

    async function forward({ hostName, port }: Destination, through: string, depth: number): Promise<Forwarding> {
        const hops = through.split(",");
        const last = hopArguments(hops.pop() ?? "");
        const listed = hops.length === 0 ? undefined : hops.join(",");
        const jump = depth < MAX_HOPS ? await readJumpHost([...common, ...last], target.alias, deadline) : undefined;
        const earlier = listed ?? jump?.proxyJump;
        const inner = jump === undefined || earlier === undefined ? undefined : await forward(jump, earlier, depth + 1);
        const usual = listed === undefined ? [] : ["-J", listed];
        // `ssh` does not pass its options on to the hops of -J, so a hop that needs an override uses ProxyCommand.
        const route = inner?.hasOverride === true ? ["-o", `ProxyCommand=${commandLine(inner.args)}`] : usual;
        const override = jump?.becomesMaster === true ? ["-o", "ControlMaster=no"] : [];
        return {
            args: [...common, ...route, ...override, "-o", "BatchMode=yes", "-W", `[${hostName}]:${port}`, ...last],
            hasOverride: override.length > 0 || inner?.hasOverride === true,
        };
    }

    return (await forward(target, chain, 0)).args;
}

/** A hop is a URI or [user@]host[:port]. The latter is not turned into a URI, in which `ssh` rejects IPv6 addresses. */
function hopArguments(hop: string): string[] {
    const parts = hop.startsWith("ssh://") ? undefined : HOP.exec(hop)?.groups;
    const { user, address, name = hop, port } = parts ?? {};
    return [
        ...(user === undefined ? [] : ["-l", user]),
        ...(port === undefined ? [] : ["-p", port]),
        ...["--", address ?? name],
    ];
}

/** Undefined if the configuration is invalid, which `ssh -W` then reports. */
async function readJumpHost(args: readonly string[], host: string, deadline: Deadline): Promise<JumpHost | undefined> {
    const { exitCode, stdout } = await runTool("ssh", ["-G", "-T", ...args], host, deadline);
    const value = (name: string): string | undefined => new RegExp(`^${name} (?!none$)(.*)$`, "m").exec(stdout)?.[1];
    const hostName = value("hostname");
    if (exitCode !== 0 || hostName === undefined) return undefined;
    const isShared = value("controlpath") !== undefined && value("controlmaster") !== "false";
    return {
        hostName,
        port: Number(value("port")),
        proxyJump: value("proxyjump"),
        becomesMaster: isShared && value("controlpersist") === "no",
    };
}

/** `ssh` expands % tokens in a ProxyCommand and then passes it to a shell. */
function commandLine(args: readonly string[]): string {
    return `ssh ${args.map(shellQuote).join(" ")}`.replaceAll("%", "%%");
}
