/** Loads the k0s configurations in `test/world/fixtures/shapes`, and starts a simulated cluster for each. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeProvider } from "../../../provider";
import type { RawObject } from "../../../provider/model/raw-object";
import { LogLines } from "../matrix/log-lines";
import { RESOURCES, type SimHost, type Simulation, startSimulation } from "../../world/sim";
import { checkedInputs, nodeInputsFor } from "../../world/sim/node-inputs";
import { controller, newRun, worker } from "../../world/support/provider";
import { root } from "../../world/support/root";

const FIXTURES = join(root, "test/world/fixtures/shapes");
const SPEED = 60;

/** A realistic k0s.yaml. Comments at the top of the fixture file supply the other fields. */
export interface ConfigFixture {
    readonly name: string;
    readonly description: string;
    readonly role: "controller" | "controller+worker";
    readonly flags: readonly string[];
    readonly node: FixtureOptions;
    readonly text: string;
}

/** The `# node:` header of a fixture: the state of the hosts, and the expected result of c2's join. */
interface FixtureOptions {
    /** If set, the first controller has no k0s.yaml. */
    readonly file?: "absent";
    readonly configPath?: string;
    /** If true, the first controller's k0s.yaml is deleted while k0s runs. */
    readonly gone?: boolean;
    /** If true, all machines are also on a second network, 10.0.1.0/24. */
    readonly two?: boolean;
    /** If true, c1 is also reachable at a NAT address. */
    readonly nat?: boolean;
    readonly balancer?: string;
    /** Files on c1, with their content. */
    readonly files?: Readonly<Record<string, string>>;
    /** Files on c2 before it joins. */
    readonly c2files?: Readonly<Record<string, string>>;
    readonly dirs?: readonly string[];
    /** Scripts that fail on c1, with their error output. */
    readonly failing?: Readonly<Record<string, string>>;
    readonly c1?: RawObject;
    readonly c2?: RawObject;
    readonly w1?: RawObject;
    /** Expectations for c2's k0s.yaml: paths that equal the fixture's (`keep`), are absent (`drop`), or have a given `value`. */
    readonly keep?: readonly string[];
    readonly drop?: readonly string[];
    readonly value?: Readonly<Record<string, unknown>>;
    /** Files that must be copied to c2. */
    readonly copied?: readonly string[];
    /** Flags that c2's service must have. */
    readonly flag?: readonly string[];
    /** Text that c2's k0s.yaml must not contain. */
    readonly dropText?: string;
}

export function readConfigFixtures(): ConfigFixture[] {
    return readdirSync(FIXTURES)
        .sort()
        .map((file) => {
            const text = readFileSync(join(FIXTURES, file), "utf8");
            const header = (key: string): string => new RegExp(`^# ${key}: *(.*)$`, "m").exec(text)?.[1] ?? "";
            return {
                name: file.replace(/\.yaml$/, ""),
                description: header("why"),
                role: header("role") as ConfigFixture["role"],
                flags: header("flags")
                    .split(" ")
                    .filter((flag) => flag !== "")
                    .map((flag) => flag.replaceAll("\\x20", " ")),
                node: JSON.parse(header("node")) as FixtureOptions,
                text,
            };
        });
}

export type CreatedNode = { readonly id: string; readonly outs: RawObject };

/** A cluster with one controller (c1) that uses the fixture's configuration, and two blank machines (c2 and w1). */
export class ConfiguredCluster {
    private constructor(
        readonly fixture: ConfigFixture,
        readonly sim: Simulation,
        private readonly log: LogLines,
    ) {}

    static async start(fixture: ConfigFixture): Promise<ConfiguredCluster> {
        newRun();
        const sim = await startSimulation({ speed: SPEED, flapNewNodes: false });
        const log = new LogLines(/[cw]\d/);
        log.start();
        const cluster = new ConfiguredCluster(fixture, sim, log);
        cluster.setUpHosts();
        return cluster;
    }

    async close(): Promise<void> {
        this.log.stop();
        await this.sim.close();
    }

    /** Returns the provider's log lines about the node. */
    logOf(name: string): string {
        return this.log.of(name).join("\n");
    }

    create(name: "c1" | "c2" | "w1", overrides: RawObject = {}): Promise<CreatedNode> {
        return this.createNode(name, { ...this.fixture.node[name], ...overrides });
    }

    /** Refreshes the node, and returns its `drift` output. */
    async driftOf(name: string, { id, outs }: CreatedNode): Promise<unknown> {
        newRun();
        return (await this.roleOf(name).kind.read(id, outs)).props?.["drift"];
    }

    /** Returns the node's k0s.yaml. */
    configOf(name: string): string {
        return this.sim.getHost(name).files.text("/etc/k0s/k0s.yaml") ?? "";
    }

    flagsOf(name: string): readonly string[] {
        return this.sim.getHost(name).units.installed?.args ?? [];
    }

    /** Returns the API server URL in the annotation of the worker's Node. */
    serverOf(name: string): string | undefined {
        return this.sim.cluster.store.get(RESOURCES.nodes, name)?.metadata.annotations?.["pulumi-mke/api-server"];
    }

    /** Returns the directories and the service that the provider has created on the host. */
    changesOn(name: string): string[] {
        const { files, units } = this.sim.getHost(name);
        const changed = ["/etc/k0s", "/etc/pulumi-mke", "/var/lib/k0s"].filter((path) => files.exists(path));
        return units.installed === undefined ? changed : [...changed, "a service"];
    }

    private async createNode(name: string, overrides: RawObject): Promise<CreatedNode> {
        const { kind, role } = this.roleOf(name);
        const args = nodeInputsFor(this.sim, name, { role, ...overrides });
        return kind.create(await checkedInputs(kind, args));
    }

    private roleOf(name: string): { readonly kind: NodeProvider; readonly role: string | undefined } {
        return name.startsWith("w") ? { kind: worker, role: undefined } : { kind: controller, role: this.fixture.role };
    }

    private setUpHosts(): void {
        const { fixture, sim } = this;
        const { node } = fixture;
        const host = (name: string, last: number): SimHost =>
            sim.addHost(name, {
                address: `10.0.0.${last}`,
                addresses: node.two === true ? [`10.0.1.${last}`] : [],
            });
        const [c1, c2] = [host("c1", 11), host("c2", 12)];
        host("w1", 31);
        for (const user of ["etcd", "kube-apiserver"]) c1.users.add(user);
        for (const [path, content] of Object.entries(node.files ?? {})) c1.files.write(path, content);
        for (const [path, content] of Object.entries(node.c2files ?? {})) c2.files.write(path, content);
        for (const path of node.dirs ?? []) for (const machine of [c1, c2]) machine.files.mkdir(path);
        const ports = fixture.text.includes(`${node.balancer}:8443`) ? { 8443: 6443 } : {};
        if (node.balancer !== undefined) sim.addLoadBalancer(node.balancer, ["c1", "c2"], ports);
        if (node.nat === true) sim.addLoadBalancer("10.0.9.11", ["c1"]);
        const configPath = node.file === "absent" ? "none" : node.configPath;
        const { role, flags, text } = fixture;
        sim.bootstrapController("c1", text, { role, flags, ...(configPath !== undefined && { configPath }) });
        for (const [script, stderr] of Object.entries(node.failing ?? {})) c1.failingScripts.set(script, stderr);
        if (node.gone === true) c1.files.remove(node.configPath ?? "");
    }
}
