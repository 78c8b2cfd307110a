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
    const configArgs = configArguments(settings);

    async function buildForwarding(
        { hostName, port }: Destination,
        hopChain: string,
        depth: number,
    ): Promise<Forwarding> {
        const hops = hopChain.split(",");
        const lastHopArgs = hopArguments(hops.pop() ?? "");
        const explicitEarlierHops = hops.length === 0 ? undefined : hops.join(",");
        const jumpHost =
            depth < MAX_HOPS ? await readJumpHost([...configArgs, ...lastHopArgs], target.alias, deadline) : undefined;
        const earlierHops = explicitEarlierHops ?? jumpHost?.proxyJump;
        const innerForwarding =
            jumpHost === undefined || earlierHops === undefined
                ? undefined
                : await buildForwarding(jumpHost, earlierHops, depth + 1);
        const jumpFlagArgs = explicitEarlierHops === undefined ? [] : ["-J", explicitEarlierHops];
        // `ssh` does not pass its options on to the hops of -J, so a hop that needs an override uses ProxyCommand.
        const routeArgs =
            innerForwarding?.hasOverride === true
                ? ["-o", `ProxyCommand=${formatProxyCommand(innerForwarding.args)}`]
                : jumpFlagArgs;
        const overrideArgs = jumpHost?.becomesMaster === true ? ["-o", "ControlMaster=no"] : [];
        return {
            args: [
                ...configArgs,
                ...routeArgs,
                ...overrideArgs,
                "-o",
                "BatchMode=yes",
                "-W",
                `[${hostName}]:${port}`,
                ...lastHopArgs,
            ],
            hasOverride: overrideArgs.length > 0 || innerForwarding?.hasOverride === true,
        };
    }

    return (await buildForwarding(target, chain, 0)).args;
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
    const getValue = (name: string): string | undefined => new RegExp(`^${name} (?!none$)(.*)$`, "m").exec(stdout)?.[1];
    const hostName = getValue("hostname");
    if (exitCode !== 0 || hostName === undefined) return undefined;
    const isMultiplexed = getValue("controlpath") !== undefined && getValue("controlmaster") !== "false";
    return {
        hostName,
        port: Number(getValue("port")),
        proxyJump: getValue("proxyjump"),
        becomesMaster: isMultiplexed && getValue("controlpersist") === "no",
    };
}

/** `ssh` expands % tokens in a ProxyCommand and then passes it to a shell. */
function formatProxyCommand(args: readonly string[]): string {
    return `ssh ${args.map(shellQuote).join(" ")}`.replaceAll("%", "%%");
}
