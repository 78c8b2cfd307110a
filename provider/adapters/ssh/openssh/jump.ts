/**
 * Builds the `ssh -W` command that reaches a host through its ProxyJump chain. For host c1 with `ProxyJump j1,j2`, the
 * command is essentially `ssh -J j1 -W [c1]:22 j2`. Each jump host is a "hop".
 *
 * Connection sharing complicates this. If a hop has ControlMaster but no ControlPersist, the first `ssh` process to
 * that hop becomes the master. Ending c1's process would then also close c2's connection through the same hop. Such a
 * hop therefore gets the override `ControlMaster=no`, which still lets `ssh` reuse a running master.
 */
import type { Deadline } from "../../../basics/deadline";
import { shellQuote } from "../../../basics/shell";
import type { OpenSshSettings } from "../../../model/inputs";
import { configArguments, type HostConfig } from "./config";
import { runTool } from "./tool";

/** Limits how many hops are inspected, because ProxyJump settings can form a loop. `ssh` handles any further hops. */
const MAX_HOPS = 8;
const HOP = /^(?:(?<user>.*)@)?(?:\[(?<address>.*)\]|(?<name>[^:]*))(?::(?<port>[^:]+))?$/;

type Destination = Pick<HostConfig, "hostName" | "port">;

interface JumpHost extends Destination {
    readonly proxyJump: string | undefined;
    /** True if the hop has ControlMaster but no ControlPersist, and so needs the override. */
    readonly becomesMaster: boolean;
}

/** What stays the same for every hop of a chain. */
interface ChainContext {
    /** The arguments that select the OpenSSH configuration file. */
    readonly configArgs: readonly string[];
    /** The host at the end of the chain, for error messages. */
    readonly host: string;
    readonly deadline: Deadline;
}

/** One `ssh -W` command. */
interface Forwarding {
    readonly args: readonly string[];
    /** Whether ControlMaster is overridden for any hop. */
    readonly hasOverride: boolean;
}

/** Returns the arguments for `ssh`. `chain` is the ProxyJump value of `target`, such as `j1,j2`. */
export async function jumpArguments(
    target: HostConfig,
    chain: string,
    settings: OpenSshSettings,
    deadline: Deadline,
): Promise<readonly string[]> {
    const context = { configArgs: configArguments(settings), host: target.alias, deadline };
    return (await buildForwarding(context, target, chain)).args;
}

/** Forwards from the last hop to the destination, and recurses to work out how to reach that last hop. */
async function buildForwarding(
    context: ChainContext,
    { hostName, port }: Destination,
    chain: string,
    depth = 0,
): Promise<Forwarding> {
    const { configArgs, host, deadline } = context;
    const hops = chain.split(",");
    const lastHopArgs = hopArguments(hops.pop() ?? "");
    const lastHop = depth < MAX_HOPS ? await readJumpHost([...configArgs, ...lastHopArgs], host, deadline) : undefined;

    // In the chain `j1,j2`, j2 is reached through j1. In the chain `j2`, its own ProxyJump setting applies, if any.
    const explicitEarlierHops = hops.length === 0 ? undefined : hops.join(",");
    const earlierHops = explicitEarlierHops ?? lastHop?.proxyJump;
    let forwardingToLastHop: Forwarding | undefined;
    if (lastHop !== undefined && earlierHops !== undefined)
        forwardingToLastHop = await buildForwarding(context, lastHop, earlierHops, depth + 1);

    const args = [...configArgs];
    if (forwardingToLastHop?.hasOverride === true) {
        // `ssh` does not pass its options on to the hops of -J, so a hop that needs an override uses ProxyCommand.
        args.push("-o", `ProxyCommand=${formatProxyCommand(forwardingToLastHop.args)}`);
    } else if (explicitEarlierHops !== undefined) {
        args.push("-J", explicitEarlierHops);
    }
    const lastHopNeedsOverride = lastHop?.becomesMaster === true;
    if (lastHopNeedsOverride) args.push("-o", "ControlMaster=no");
    args.push("-o", "BatchMode=yes", "-W", `[${hostName}]:${port}`, ...lastHopArgs);
    return { args, hasOverride: lastHopNeedsOverride || forwardingToLastHop?.hasOverride === true };
}

/** A hop is a URI or [user@]host[:port]. The latter is not turned into a URI, in which `ssh` rejects IPv6 addresses. */
function hopArguments(hop: string): string[] {
    const parts = hop.startsWith("ssh://") ? undefined : HOP.exec(hop)?.groups;
    const { user, address, name = hop, port } = parts ?? {};
    const args: string[] = [];
    if (user !== undefined) args.push("-l", user);
    if (port !== undefined) args.push("-p", port);
    return [...args, "--", address ?? name];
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
