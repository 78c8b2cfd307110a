import { execFileSync } from "node:child_process";
import { posix } from "node:path";
import { replacementsForNode, replaceExamples, readSection } from "../../../cli/runbook";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { resetHost } from "../sim/programs/k0s";
import { newSshKey } from "../support/ssh-key";
import { PLANS } from "../soak/deeds";
import type { Judge } from "../soak/judge";
import { dataDirOf, memberAt, removeMember, serverOf } from "./manual-changes";
import type { Outcome } from "./stack";

const TOPIC = /Runbook: \S+#(\S+)/;
/** What these say ends with another node's trouble. */
const ABOUT_OTHERS = ["unhealthy-bystander", "quorum"];
const KINDS = {
    node: RESOURCES.nodes,
    etcdmember: RESOURCES.etcdMembers,
    controlnode: RESOURCES.controlNodes,
    plan: PLANS,
} as const;

/** The machine that a section is about, as somebody sees it who has to choose among its commands. */
interface Seen {
    readonly host: SimHost;
    readonly lives: boolean;
    readonly isListed: boolean;
    readonly hasK0s: boolean;
    readonly hasData: boolean;
    /** Another machine has its machine id. */
    readonly isCopy: boolean;
    /** The EtcdMember that has its address and another name. */
    readonly stale: string | undefined;
    /** No program has it any more. */
    readonly goes: boolean;
}

/** Which commands are meant, by the comment above them: `# host, if it is alive`. What is not here is not for this person. */
const CONDITIONS: readonly (readonly [RegExp, (seen: Seen) => boolean])[] = [
    [/^(host|helper|the broken host|each worker|helper: tell this package)$/, () => true],
    [/if it is alive$/, ({ lives }) => lives],
    [/if the host is gone for good$/, ({ lives }) => !lives],
    [/if etcd lists (the member|it)$/, ({ isListed }) => isListed],
    [/if etcd does not list it$/, ({ isListed }) => !isListed],
    [/(if it stays|to keep it)$/, ({ goes }) => !goes],
    [/(if it goes|to let it go)$/, ({ goes }) => goes],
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

type Does = (sim: Simulation, host: SimHost, argument: string) => void;

const COMMANDS: readonly (readonly [RegExp, Does])[] = [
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
    [/^(?:k0s reset|reset_k0s)$/, (_sim, host) => resetHost(host, dataDirOf(host), `${dataDirOf(host)}/kubelet`)],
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
            // As k0s writes them into the unit.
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
            if (member !== undefined) sim.removeMemberFromOutside(member.id);
        },
    ],
    [/^systemd-machine-id-setup$/, ({ world }, host) => (host.machineId = world.random.hex(32))],
    [/^ssh-keygen -A$/, (_sim, host) => (host.hostKey = newSshKey())],
    [/^(?:ls|journalctl|k0s backup|systemctl status) /, () => undefined],
];

interface Refused extends Pick<Seen, "host" | "goes"> {
    /** Section of the runbook. */
    readonly topic: string;
    /** Whose holder is in the way. */
    readonly lease?: string;
}

/** Somebody who reads the section that an error names, and types what stands there. */
export class Reader {
    constructor(
        private readonly sim: Simulation,
        private readonly judge: Judge,
        private readonly tell: (what: string) => void,
    ) {}

    /** Answers which sections: none where no error names any. */
    follow(outcomes: readonly Outcome[]): string[] {
        const refused = outcomes.flatMap(({ node, what, error }) => {
            const [, topic] = TOPIC.exec(error?.message ?? "") ?? [];
            const [lease] = /pulumi-mke-\S+(?= is held)/.exec(error?.message ?? "") ?? [];
            // Not the node itself is in the way, but somebody who was asked to go.
            const [, leaving] = /EtcdMember (\S+) is leaving/.exec(error?.message ?? "") ?? [];
            const other = this.sim.hosts.find(({ hostName }) => hostName === leaving);
            const about = { host: other ?? this.sim.find(node), goes: other === undefined && what === "delete" };
            return topic === undefined ? [] : [{ topic, ...about, ...omitUndefined({ lease }) }];
        });
        const own = refused.filter(({ topic }) => !ABOUT_OTHERS.includes(topic));
        for (const one of own) this.mend(one);
        const [other] = own.length === 0 ? refused : [];
        if (other !== undefined) {
            for (const host of this.broken())
                this.mend({ topic: isRenamed(host) ? "renamed-machine" : other.topic, host, goes: false });
        }
        return [...own, ...(other === undefined ? [] : [other])].map(({ topic }) => topic);
    }

    /** Runs the section's repair commands. `choice` selects them by their comments; by default the machine's state does. */
    mend({ topic, host, goes, lease }: Refused, choice?: RegExp): void {
        const member = memberAt(host, this.sim);
        const memberId = member?.id.toString(16);
        const objects = this.sim.cluster.store
            .list(RESOURCES.etcdMembers)
            .filter(({ status }) => status?.["peerAddress"] === host.address)
            .map(({ metadata }) => metadata.name);
        const stale = objects.length > 1 ? objects.find((name) => name !== host.hostName) : undefined;
        const names = replacementsForNode({ name: host.name, address: host.address, ...omitUndefined({ memberId }) });
        const living = this.living(serverOf(host));
        const others = {
            ...omitUndefined({ LEASE: lease }),
            w1: host.name,
            "10.0.0.1": living,
            ...(topic === "stranded-workers" && {
                "10.0.0.1": hostInUrl(living),
                "10.0.0.3": serverOf(host).replace(/[[\]]/g, "\\$&"),
            }),
        };
        const [, repair = ""] = replaceExamples(readSection(topic), { ...names, ...others }).split("**Repair.**");
        const seen = {
            host,
            lives: host.powered && host.units.installed?.active === "active",
            isListed: member !== undefined,
            stale,
            hasK0s: host.units.installed !== undefined,
            isCopy: this.sim.hosts.some(({ name, machineId }) => name !== host.name && machineId === host.machineId),
            hasData: host.files.list(`${dataDirOf(host)}/etcd`).length > 0,
            goes,
        };
        // The error names its object, which may have another name than the node.
        const text = repair.replace(/(?<=delete etcdmember )\S+/, stale ?? objects[0] ?? host.name);
        const commands = meant(
            text,
            (comment) =>
                choice?.test(comment) ?? CONDITIONS.some(([pattern, holds]) => pattern.test(comment) && holds(seen)),
        );
        this.tell(`a person reads ${topic} for ${host.name}: ${commands.join("; ")}`);
        this.judge.excuse(() => commands.forEach((command) => runCommand(command, this.sim, host)));
    }

    /** A controller that somebody would take for the helper: if possible not `current`, a worker's present server. */
    private living(current: string): string {
        const { etcd } = this.sim.cluster;
        const alive = etcd.voters.filter(({ id }) => etcd.isAlive(id)).map(({ peerAddress }) => peerAddress);
        return alive.find((address) => hostInUrl(address) !== current) ?? alive[0] ?? "";
    }

    /** Machines whose Node or member does not answer. */
    private broken(): SimHost[] {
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

function meant(repair: string, applies: (comment: string) => boolean): string[] {
    const blocks = [...repair.matchAll(/```sh\n([^]*?)```/g)].flatMap(([, block = ""]) =>
        block
            .trim()
            .replace(/\\\n\s*/g, "")
            .split("\n"),
    );
    let isMeant = false;
    return blocks.filter((line) => {
        const [, comment] = /^# (.+)/.exec(line) ?? [];
        if (comment === undefined) return isMeant;
        isMeant = applies(comment);
        return false;
    });
}

/** Runs a shell command from the runbook or from an error in the simulation. Throws if the command is unknown. */
export function runCommand(command: string, sim: Simulation, host: SimHost): void {
    const [found] = COMMANDS.flatMap(([pattern, does]) => {
        const match = pattern.exec(command);
        return match === null ? [] : [{ does, argument: match[1] ?? "" }];
    });
    if (found === undefined) throw new Error(`the runbook has a command that nobody here knows: ${command}`);
    found.does(sim, host, found.argument);
}
