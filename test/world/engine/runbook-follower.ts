/** Simulates an administrator who opens the runbook section that an error links to, and runs its repair commands. */
import { execFileSync } from "node:child_process";
import { posix } from "node:path";
import { replacementsForNode, replaceExamples, readSection } from "../../../cli/runbook";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { newSshKey } from "../support/ssh-key";
import { AUTOPILOT_PLANS, removeMember, resetK0s } from "./manual-changes";
import { dataDirOf, memberAt, runsK0s, serverOf } from "./queries";
import type { Outcome } from "./stack";

const TOPIC = /Runbook: \S+#(\S+)/;
/** A topic is the anchor of a runbook section. In these topics, a node other than the failed one needs the repair. */
const BYSTANDER_TOPICS = ["unhealthy-bystander", "quorum"];
const KINDS = {
    node: RESOURCES.nodes,
    etcdmember: RESOURCES.etcdMembers,
    controlnode: RESOURCES.controlNodes,
    plan: AUTOPILOT_PLANS,
} as const;

/** The facts about a host that decide which commands of a runbook section apply. */
interface HostFacts {
    readonly host: SimHost;
    readonly isAlive: boolean;
    /** etcd has a member with the host's address. */
    readonly isListed: boolean;
    readonly hasK0s: boolean;
    readonly hasData: boolean;
    /** Another machine has the same machine ID. */
    readonly isCopy: boolean;
    /** The name of an EtcdMember that has the host's address but another name. */
    readonly stale: string | undefined;
    /** No program declares the node any more. */
    readonly isRemoved: boolean;
}

/**
 * Maps the runbook's comment above a command, such as `# host, if it is alive`, to its condition. `helper` means a
 * healthy controller. A command whose comment has no entry is skipped.
 */
const CONDITIONS: readonly (readonly [RegExp, (facts: HostFacts) => boolean])[] = [
    [/^(host|helper|the broken host|each worker|helper: tell this package)$/, () => true],
    [/if it is alive$/, ({ isAlive }) => isAlive],
    [/if the host is gone for good$/, ({ isAlive }) => !isAlive],
    [/if etcd lists (the member|it)$/, ({ isListed }) => isListed],
    [/if etcd does not list it$/, ({ isListed }) => !isListed],
    [/(if it stays|to keep it)$/, ({ isRemoved }) => !isRemoved],
    [/(if it goes|to let it go)$/, ({ isRemoved }) => isRemoved],
    [/if its database is there$/, ({ hasData }) => hasData],
    [/if it only stopped or hangs$/, ({ hasData, isListed }) => hasData && isListed],
    [/if it cannot be mended and is a controller$/, ({ hasData, isListed }) => isListed && !hasData],
    [/afterwards$/, ({ hasData, isListed }) => !(hasData && isListed)],
    [/only if neither list has its address$/, ({ isListed }) => !isListed],
    [/once it is certain that it is the wrong one$/, ({ hasData }) => hasData],
    [/if it is a copy and no node yet$/, ({ isCopy, hasK0s }) => isCopy && !hasK0s],
    [/if it is empty$/, ({ hasK0s }) => !hasK0s],
    [/the stale one of two objects/, ({ stale }) => stale !== undefined],
];

type Effect = (sim: Simulation, host: SimHost, argument: string) => void;

/** The simulated effect of each shell command. `argument` is the pattern's first capture group. */
const COMMANDS: readonly (readonly [RegExp, Effect])[] = [
    [/^mv (\S+\.toml) \/root\/\S+$/, (_sim, { files }, path) => files.remove(path)],
    [
        /^mv (\S+)\.pulumi-mke-previous \1$/,
        (_sim, { files }, path) => {
            files.write(path, files.read(`${path}.pulumi-mke-previous`) ?? "", 0o755);
            files.remove(`${path}.pulumi-mke-previous`);
        },
    ],
    [/^(?:systemctl (?:disable --now|stop) |k0s stop$)/, (_sim, host) => host.stopService()],
    [
        /^(?:systemctl (?:re)?start |k0s start$)/,
        (_sim, host) => {
            host.stopService();
            host.startService();
        },
    ],
    [/^(?:k0s reset|reset_k0s)$/, (_sim, host) => resetK0s(host)],
    [/^rm (?:-rf )?(.+)$/, (_sim, { files }, paths) => paths.split(" ").forEach((path) => files.removeTree(path))],
    [/^k0s etcd leave --peer-address (\S+)$/, (sim, _host, address) => removeMember({ address }, sim)],
    [
        /^(?:k0s )?kubectl -n kube-system delete lease (\S+)$/,
        ({ cluster: { store } }, _host, name) => store.delete(RESOURCES.leases, name, "kube-system"),
    ],
    [
        /^(?:k0s )?kubectl delete (\S+ \S+)/,
        ({ cluster: { store } }, _host, what) => {
            const [kind = "", name = ""] = what.split(" ");
            store.delete(KINDS[kind as keyof typeof KINDS], name);
        },
    ],
    [
        /^k0s kubectl patch etcdmember (\S+) .*"leave": false/,
        ({ cluster: { store } }, _host, name) =>
            store.update(RESOURCES.etcdMembers, name, (object) => (object.spec = { leave: false })),
    ],
    [
        /^sed -i '(.+' \S+)$/,
        (_sim, host, args) => {
            const [script = "", example = ""] = args.split("' ");
            const path = example.replace("/var/lib/k0s", dataDirOf(host));
            host.files.write(path, execFileSync("sed", [script], { input: host.files.text(path) ?? "" }), 0o600);
        },
    ],
    [
        /^k0s kubectl annotate node (\S+ --overwrite \S+)$/,
        ({ cluster: { store } }, _host, what) => {
            const [name = "", , mark = ""] = what.split(" ");
            store.update(RESOURCES.nodes, name, ({ metadata }) => {
                const [key = "", value = ""] = mark.split("=");
                metadata.annotations = { ...metadata.annotations, [key]: value };
            });
        },
    ],
    [
        /^mv (\S+ \S+)\/$/,
        (_sim, { files }, paths) => {
            const [file = "", folder = ""] = paths.split(" ");
            files.write(posix.join(folder, posix.basename(file)), files.text(file) ?? "");
            files.remove(file);
        },
    ],
    [
        /^k0s install controller (.+)$/,
        (_sim, { units }, flags) => {
            // k0s writes the flags into the unit in this form.
            const args = flags
                .split(/ (?=--)/)
                .map((flag) => (flag.includes(" ") ? flag.replace(" ", "=") : `${flag}=true`));
            units.install("k0scontroller", ["/usr/local/bin/k0s", "controller", ...args]);
        },
    ],
    [/^hostnamectl set-hostname (\S+)$/, (_sim, host, name) => (host.hostName = name)],
    [
        /^curl .*\/member\/remove -d '\{"ID": "(\d+)"\}'$/,
        (sim, _host, id) => {
            const member = sim.members().find((one) => one.id === BigInt(id));
            if (member !== undefined) sim.removeEtcdMember(member.id);
        },
    ],
    [/^systemd-machine-id-setup$/, ({ world }, host) => (host.machineId = world.random.hex(32))],
    [/^ssh-keygen -A$/, (_sim, host) => (host.hostKey = newSshKey())],
    [/^(?:ls|journalctl|k0s backup|systemctl status) /, () => undefined],
];

interface Refusal extends Pick<HostFacts, "host" | "isRemoved"> {
    /** The anchor of the runbook section. */
    readonly topic: string;
    /** The Lease that blocks the operation. */
    readonly lease?: string;
}

export class RunbookFollower {
    constructor(
        private readonly sim: Simulation,
        /** Wraps each repair, for example to log it. */
        private readonly perform = (repair: () => void, _description: string): void => sim.world.runAtomically(repair),
    ) {}

    /** Follows the sections that these errors link to, and returns their topics. */
    follow(outcomes: readonly Outcome[]): string[] {
        const refused = outcomes.flatMap(({ node, what, error }) => {
            const [, topic] = TOPIC.exec(error?.message ?? "") ?? [];
            const [lease] = /pulumi-mke-\S+(?= is held)/.exec(error?.message ?? "") ?? [];
            // The obstacle may be another controller that was asked to leave.
            const [, leaving] = /EtcdMember (\S+) is leaving/.exec(error?.message ?? "") ?? [];
            const other = this.sim.hosts.find(({ hostName }) => hostName === leaving);
            const about = {
                host: other ?? this.sim.getHost(node),
                isRemoved: other === undefined && what === "delete",
            };
            return topic === undefined ? [] : [{ topic, ...about, ...omitUndefined({ lease }) }];
        });
        const own = refused.filter(({ topic }) => !BYSTANDER_TOPICS.includes(topic));
        for (const one of own) this.repair(one);
        const [other] = own.length === 0 ? refused : [];
        if (other !== undefined) {
            for (const host of this.brokenHosts())
                this.repair({ topic: isRenamed(host) ? "renamed-machine" : other.topic, host, isRemoved: false });
        }
        return [...own, ...(other === undefined ? [] : [other])].map(({ topic }) => topic);
    }

    /** Runs the section's repair commands. `choice` selects commands by their comments; by default the host's state does. */
    repair({ topic, host, isRemoved, lease }: Refusal, choice?: RegExp): void {
        const member = memberAt(host, this.sim);
        const memberId = member?.id.toString(16);
        const objects = this.sim.cluster.store
            .list(RESOURCES.etcdMembers)
            .filter(({ status }) => status?.["peerAddress"] === host.address)
            .map(({ metadata }) => metadata.name);
        const stale = objects.length > 1 ? objects.find((name) => name !== host.hostName) : undefined;
        const names = replacementsForNode({ name: host.name, address: host.address, ...omitUndefined({ memberId }) });
        const helper = this.liveController(serverOf(host));
        // The keys are the placeholders and example values that the runbook's commands use.
        const others = {
            ...omitUndefined({ LEASE: lease }),
            w1: host.name,
            "10.0.0.1": helper,
            ...(topic === "stranded-workers" && {
                "10.0.0.1": hostInUrl(helper),
                "10.0.0.3": serverOf(host).replace(/[[\]]/g, "\\$&"),
            }),
        };
        const [, instructions = ""] = replaceExamples(readSection(topic), { ...names, ...others }).split("**Repair.**");
        const facts = {
            host,
            isAlive: runsK0s(host),
            isListed: member !== undefined,
            stale,
            hasK0s: host.units.installed !== undefined,
            isCopy: this.sim.hosts.some(({ name, machineId }) => name !== host.name && machineId === host.machineId),
            hasData: host.files.list(`${dataDirOf(host)}/etcd`).length > 0,
            isRemoved,
        };
        // The error names the EtcdMember, whose name may differ from the node's.
        const text = instructions.replace(/(?<=delete etcdmember )\S+/, stale ?? objects[0] ?? host.name);
        const commands = selectCommands(
            text,
            (comment) =>
                choice?.test(comment) ?? CONDITIONS.some(([pattern, holds]) => pattern.test(comment) && holds(facts)),
        );
        this.perform(
            () => commands.forEach((command) => runCommand(command, this.sim, host)),
            `an administrator follows ${topic} for ${host.name}: ${commands.join("; ")}`,
        );
    }

    /** Returns the address of a live controller, preferably not the worker's `current` API server. */
    private liveController(current: string): string {
        const { etcd } = this.sim.cluster;
        const alive = etcd.voters.filter(({ id }) => etcd.isAlive(id)).map(({ peerAddress }) => peerAddress);
        return alive.find((address) => hostInUrl(address) !== current) ?? alive[0] ?? "";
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

function hostInUrl(address: string): string {
    return address.includes(":") ? `[${address}]` : address;
}

function isRenamed({ name, hostName, units }: SimHost): boolean {
    return units.installed !== undefined && hostName !== name;
}

function selectCommands(repair: string, applies: (comment: string) => boolean): string[] {
    const blocks = [...repair.matchAll(/```sh\n([^]*?)```/g)].flatMap(([, block = ""]) =>
        block
            .trim()
            .replace(/\\\n\s*/g, "")
            .split("\n"),
    );
    let isSelected = false;
    return blocks.filter((line) => {
        const [, comment] = /^# (.+)/.exec(line) ?? [];
        if (comment === undefined) return isSelected;
        isSelected = applies(comment);
        return false;
    });
}

/** Runs a shell command from the runbook or from an error in the simulation. Throws if the command is unknown. */
export function runCommand(command: string, sim: Simulation, host: SimHost): void {
    for (const [pattern, effect] of COMMANDS) {
        const match = pattern.exec(command);
        if (match !== null) return effect(sim, host, match[1] ?? "");
    }
    throw new Error(`the runbook has a command that the simulation does not implement: ${command}`);
}
