/** Simulates an administrator who opens the runbook section that an error links to, and runs its repair commands. */
import { execFileSync } from "node:child_process";
import { posix } from "node:path";
import { readSection, replaceExamples, replacementsForNode } from "../../../cli/runbook";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { urlHost } from "../../../provider/model/addresses";
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { newSshKey } from "../support/ssh-key";
import { AUTOPILOT_PLANS, removeMember, resetK0s } from "./manual-changes";
import { dataDirOf, memberAt, runsK0s, apiServerOf } from "./queries";
import type { Outcome } from "./stack";

/** A topic is the anchor of a runbook section. In these topics, the broken node is not the node that failed. */
const BYSTANDER_TOPICS = ["unhealthy-bystander", "quorum"];
const KUBECTL_KINDS = {
    node: RESOURCES.nodes,
    etcdmember: RESOURCES.etcdMembers,
    controlnode: RESOURCES.controlNodes,
    plan: AUTOPILOT_PLANS,
} as const;

/** The facts about a host that decide which commands of a runbook section apply. */
interface HostFacts {
    readonly isAlive: boolean;
    /** etcd has a member with the host's address. */
    readonly isListed: boolean;
    readonly hasK0s: boolean;
    readonly hasData: boolean;
    /** Another machine has the same machine ID. */
    readonly isClone: boolean;
    /** The name of an EtcdMember that has the host's address but another name. */
    readonly staleName: string | undefined;
    /** No program declares the node any more. */
    readonly isRemoved: boolean;
}

/**
 * Maps the runbook's comment above a command, such as `# host, if it is alive`, to its condition. `helper` means a
 * healthy controller. A command whose comment has no entry is skipped.
 */
export const CONDITIONS: readonly [comment: RegExp, holds: (facts: HostFacts) => boolean][] = [
    [/^(host|helper|the broken host|each worker)$/, () => true],
    [/if it is alive$/, ({ isAlive }) => isAlive],
    [/if the host is gone for good$/, ({ isAlive }) => !isAlive],
    [/if etcd lists (the member|it)$/, ({ isListed }) => isListed],
    [/if etcd does not list it$/, ({ isListed }) => !isListed],
    [/(if it stays|to keep it)$/, ({ isRemoved }) => !isRemoved],
    [/(if it goes|to let it go)$/, ({ isRemoved }) => isRemoved],
    [/if its database is there$/, ({ hasData }) => hasData],
    [/if it only stopped or hangs$/, ({ hasData, isListed }) => hasData && isListed],
    [/if it cannot be repaired and is a controller$/, ({ hasData, isListed }) => isListed && !hasData],
    [/afterwards$/, ({ hasData, isListed }) => !(hasData && isListed)],
    [/only if neither list has its address$/, ({ isListed }) => !isListed],
    [/once it is certain that it is the wrong one$/, ({ hasData }) => hasData],
    [/if it is a copy and no node yet$/, ({ isClone, hasK0s }) => isClone && !hasK0s],
    [/if it is empty$/, ({ hasK0s }) => !hasK0s],
    [/the stale one of two objects/, ({ staleName }) => staleName !== undefined],
];

/** `groups` are the capture groups of the command's pattern. */
type Effect = (target: { sim: Simulation; host: SimHost }, ...groups: string[]) => void;

/** The simulated effect of each shell command. The first matching pattern applies. */
const COMMANDS: readonly [pattern: RegExp, effect: Effect][] = [
    [/^mv (\S+\.toml) \/root\/\S+$/, ({ host }, path) => host.files.remove(path)],
    [/^mv ((\S+)\.pulumi-mke-previous) \2$/, ({ host }, previous, binary) => moveFile(host, previous, binary, 0o755)],
    [/^mv (\S+) (\S+)\/$/, ({ host }, file, folder) => moveFile(host, file, posix.join(folder, posix.basename(file)))],
    [/^(?:systemctl (?:disable --now|stop) |k0s stop$)/, ({ host }) => host.stopService()],
    [/^(?:systemctl (?:re)?start |k0s start$)/, ({ host }) => restartService(host)],
    [/^(?:k0s reset|reset_k0s)$/, ({ host }) => resetK0s(host)],
    [/^rm (?:-r?f )?(.+)$/, ({ host }, paths) => paths.split(" ").forEach((path) => host.files.removeTree(path))],
    [/^k0s etcd leave --peer-address (\S+)$/, ({ sim }, address) => removeMember({ address }, sim)],
    [
        /^(?:k0s )?kubectl -n kube-system delete lease (\S+)$/,
        ({ sim }, name) => sim.cluster.store.delete(RESOURCES.leases, name, "kube-system"),
    ],
    [
        /^(?:k0s )?kubectl delete (\S+) (\S+)/,
        ({ sim }, kind, name) => sim.cluster.store.delete(KUBECTL_KINDS[kind as keyof typeof KUBECTL_KINDS], name),
    ],
    [
        /^k0s kubectl patch etcdmember (\S+) .*"leave": false/,
        ({ sim }, name) =>
            sim.cluster.store.update(RESOURCES.etcdMembers, name, (member) => (member.spec = { leave: false })),
    ],
    [
        /^sed -i '(.+)' (\S+)$/,
        ({ host }, script, defaultPath) => {
            const path = defaultPath.replace("/var/lib/k0s", dataDirOf(host));
            host.files.write(path, execFileSync("sed", [script], { input: host.files.text(path) ?? "" }), 0o600);
        },
    ],
    [
        /^k0s kubectl annotate node (\S+) --overwrite ([^\s=]+)=(\S*)$/,
        ({ sim }, name, key, value) =>
            sim.cluster.store.update(RESOURCES.nodes, name, ({ metadata }) => {
                metadata.annotations = { ...metadata.annotations, [key]: value };
            }),
    ],
    [
        /^k0s install controller (.+)$/,
        ({ host }, flags) => {
            // k0s writes each flag into the unit as `--name=value`.
            const args = flags
                .split(/ (?=--)/)
                .map((flag) => (flag.includes(" ") ? flag.replace(" ", "=") : `${flag}=true`));
            host.units.install("k0scontroller", ["/usr/local/bin/k0s", "controller", ...args]);
        },
    ],
    [/^hostnamectl set-hostname (\S+)$/, ({ host }, name) => (host.hostName = name)],
    [
        /^curl .*\/member\/remove -d '\{"ID": "(\d+)"\}'$/,
        ({ sim }, id) => {
            if (sim.members().some((member) => member.id === BigInt(id))) sim.removeEtcdMember(BigInt(id));
        },
    ],
    [/^systemd-machine-id-setup$/, ({ sim, host }) => (host.machineId = sim.world.random.hex(32))],
    [/^ssh-keygen -A$/, ({ host }) => (host.hostKey = newSshKey())],
    [/^(?:ls|journalctl|k0s backup|systemctl status) /, () => undefined],
];

/** An error that links to the runbook. */
interface Refusal extends Pick<HostFacts, "isRemoved"> {
    /** The host that needs the repair. */
    readonly host: SimHost;
    /** The anchor of the runbook section. */
    readonly topic: string;
    /** The Lease that blocks the operation. */
    readonly lease?: string | undefined;
}

export class RunbookFollower {
    constructor(
        private readonly sim: Simulation,
        /** Wraps each repair, for example to log it. */
        private readonly perform = (repair: () => void, _description: string): void => sim.world.runAtomically(repair),
    ) {}

    /** Follows the sections that these errors link to, and returns their topics. */
    follow(outcomes: readonly Outcome[]): string[] {
        const refusals = outcomes.flatMap((outcome) => this.refusalOf(outcome) ?? []);
        const directRefusals = refusals.filter(({ topic }) => !BYSTANDER_TOPICS.includes(topic));
        for (const refusal of directRefusals) this.repair(refusal);
        const topic = refusals[0]?.topic;
        if (directRefusals.length > 0 || topic === undefined) return directRefusals.map((refusal) => refusal.topic);
        // All errors blame bystanders, so the administrator repairs every broken host.
        for (const host of this.brokenHosts())
            this.repair({ topic: isRenamed(host) ? "renamed-machine" : topic, host, isRemoved: false });
        return [topic];
    }

    /** Runs the section's repair commands. `choice` selects commands by their comments; by default the host's state does. */
    repair({ topic, host, isRemoved, lease }: Refusal, choice?: RegExp): void {
        const member = memberAt(host, this.sim);
        const memberId = member?.id.toString(16);
        const etcdMemberNames = this.sim.cluster.store
            .list(RESOURCES.etcdMembers)
            .filter(({ status }) => status?.["peerAddress"] === host.address)
            .map(({ metadata }) => metadata.name);
        const hasDuplicates = etcdMemberNames.length > 1;
        const staleName = hasDuplicates ? etcdMemberNames.find((name) => name !== host.hostName) : undefined;
        const node = { name: host.name, address: host.address, ...omitUndefined({ memberId }) };
        const helper = this.liveController(apiServerOf(host));
        // The keys are the placeholders and example values that the runbook's commands use.
        const clusterValues = {
            ...omitUndefined({ LEASE: lease }),
            w1: host.name,
            "10.0.0.1": helper,
            ...(topic === "stranded-workers" && {
                "10.0.0.1": urlHost(helper),
                "10.0.0.3": apiServerOf(host).replace(/[[\]]/g, "\\$&"),
            }),
        };
        const section = replaceExamples(readSection(topic), { ...replacementsForNode(node), ...clusterValues });
        const [, instructions = ""] = section.split("**Repair.**");
        const facts = {
            isAlive: runsK0s(host),
            isListed: member !== undefined,
            staleName,
            hasK0s: host.units.installed !== undefined,
            isClone: this.sim.hosts.some(({ name, machineId }) => name !== host.name && machineId === host.machineId),
            hasData: host.files.list(`${dataDirOf(host)}/etcd`).length > 0,
            isRemoved,
        };
        // The error names the EtcdMember, whose name may differ from the node's.
        const text = instructions.replace(/(?<=delete etcdmember )\S+/, staleName ?? etcdMemberNames[0] ?? host.name);
        const applies = (comment: string): boolean =>
            choice?.test(comment) ?? CONDITIONS.some(([pattern, holds]) => pattern.test(comment) && holds(facts));
        const commands = selectCommands(text, applies);
        const description = `an administrator follows ${topic} for ${host.name}: ${commands.join("; ")}`;
        this.perform(() => commands.forEach((command) => runCommand(command, this.sim, host)), description);
    }

    private refusalOf({ node, method, error }: Outcome): Refusal | undefined {
        const message = error?.message ?? "";
        const topic = /Runbook: \S+#(\S+)/.exec(message)?.[1];
        if (topic === undefined) return undefined;
        const lease = /pulumi-mke-\S+(?= is held)/.exec(message)?.[0];
        // The obstacle may be another controller that was asked to leave.
        const leavingName = /EtcdMember (\S+) is leaving/.exec(message)?.[1];
        const leavingHost = this.sim.hosts.find(({ hostName }) => hostName === leavingName);
        if (leavingHost !== undefined) return { topic, lease, host: leavingHost, isRemoved: false };
        return { topic, lease, host: this.sim.getHost(node), isRemoved: method === "delete" };
    }

    /** Returns the address of a live controller, preferably not the worker's `current` API server. */
    private liveController(current: string): string {
        const { etcd } = this.sim.cluster;
        const alive = etcd.voters.filter(({ id }) => etcd.isAlive(id)).map(({ peerAddress }) => peerAddress);
        return alive.find((address) => urlHost(address) !== current) ?? alive[0] ?? "";
    }

    /** Returns the hosts whose Node is NotReady or whose etcd member is down. */
    private brokenHosts(): SimHost[] {
        const { etcd, store } = this.sim.cluster;
        return this.sim.hosts.filter((host) => {
            const member = memberAt(host, this.sim);
            const node = store.get(RESOURCES.nodes, host.hostName) ?? store.get(RESOURCES.nodes, host.name);
            return (member !== undefined && !etcd.isAlive(member.id)) || (node !== undefined && !isReady(node.status));
        });
    }
}

function moveFile({ files }: SimHost, source: string, destination: string, mode?: number): void {
    files.write(destination, files.read(source) ?? "", mode);
    files.remove(source);
}

function restartService(host: SimHost): void {
    host.stopService();
    host.startService();
}

function isRenamed({ name, hostName, units }: SimHost): boolean {
    return units.installed !== undefined && hostName !== name;
}

/** Returns the commands of the Markdown's shell blocks that follow a comment that applies. */
function selectCommands(markdown: string, applies: (comment: string) => boolean): string[] {
    const blocks = [...markdown.matchAll(/```sh\n([^]*?)```/g)].map(([, block = ""]) => block.trim());
    const withoutContinuations = blocks.map((block) => block.replace(/\\\n\s*/g, ""));
    const commands: string[] = [];
    let isSelected = false;
    for (const line of withoutContinuations.flatMap((block) => block.split("\n"))) {
        if (line.startsWith("# ")) isSelected = applies(line.slice(2));
        else if (isSelected) commands.push(line);
    }
    return commands;
}

/** Runs a shell command from the runbook or from an error in the simulation. Throws if the command is unknown. */
export function runCommand(command: string, sim: Simulation, host: SimHost): void {
    for (const [pattern, effect] of COMMANDS) {
        const match = pattern.exec(command);
        if (match !== null) return effect({ sim, host }, ...match.slice(1));
    }
    throw new Error(`the runbook has a command that the simulation does not implement: ${command}`);
}
