import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { InputError } from "../../../provider/basics/errors";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeWorkerPool } from "../../../sdk";
import { requireMatchingAddress } from "../../../sdk/components/hosts";
import {
    resolveOutput,
    recordOptions,
    type RegisteredResource,
    startMocks,
    type RegisteredOptions,
} from "../../world/support/mocks";
import { Instance } from "./machine";

const HOSTS = ["10.0.1.1", "10.0.1.2", "10.0.1.3"] as const;
const [FIRST, SECOND, THIRD] = ["c-10.0.1.1", "c-10.0.1.2", "c-10.0.1.3"] as const;

describe("a control plane", () => {
    let registered: RegisteredResource[];
    let told: Map<string, RegisteredOptions>;

    beforeEach(() => {
        registered = startMocks();
        told = recordOptions();
    });

    const made = async (
        args: MkeControlPlaneArgs,
        opts?: pulumi.ComponentResourceOptions,
    ): Promise<MkeControlPlane> => {
        const plane = new MkeControlPlane("c", args, opts);
        await Promise.all(Object.values(plane.nodes).map((node) => resolveOutput(node.urn)));
        return plane;
    };
    const inputsOf = (name: string): Record<string, unknown> =>
        registered.find((one) => one.name === name && "host" in one.inputs)?.inputs ??
        assert.fail(`${name} is not registered`);
    const waits = (): Record<string, readonly string[]> =>
        Object.fromEntries([...told].map(([name, { waitsFor }]) => [name, waitsFor]));

    it("is its hosts: they are the controllers to ask, and none may be missing", async () => {
        const { nodes } = await made({ hosts: HOSTS, connection: { user: "ops" }, role: "controller" });
        assert.deepEqual(Object.keys(nodes), HOSTS);
        for (const name of [FIRST, SECOND, THIRD]) {
            const { host, role, owner, cluster, onLastController } = inputsOf(name);
            assert.deepEqual([`c-${String(host)}`, role, onLastController], [name, "controller", "fail"]);
            assert.equal(owner, `acme/mke/test/mke:index:ControlPlane::${name}`);
            assert.deepEqual(cluster, { controllers: HOSTS, connection: { user: "ops" }, minControllers: 3 });
        }
    });

    it("joins side by side after its first host, and as a chain in place", async () => {
        await made({ hosts: HOSTS });
        assert.deepEqual(waits(), { c: [], [FIRST]: [], [SECOND]: [FIRST], [THIRD]: [FIRST] });
        startMocks();
        told = recordOptions();
        const { nodes } = await made({ hosts: HOSTS, strategy: "in-place" });
        assert.deepEqual(waits(), { c: [], [FIRST]: [], [SECOND]: [FIRST], [THIRD]: [SECOND] });
        assert.equal((await resolveOutput(nodes[HOSTS[0]]?.cluster ?? assert.fail())).minControllers, 2);
    });

    it("makes all machines before its nodes, which then are the controllers to ask", async () => {
        await made({ hosts: ["a", "b"], machine: (name, options) => ({ host: new Instance(name, options).id }) });
        const machines = registered.filter(({ type }) => type === "test:index:Instance");
        assert.deepEqual(machines.map(({ name }) => name).sort(), ["c-a", "c-b"]);
        assert.deepEqual((inputsOf("c-b")["cluster"] as { readonly controllers: unknown }).controllers, ["c-a", "c-b"]);
    });

    it("lets each machine wait for the node before in place, where it can be made only after the old one is gone", async () => {
        const keys: string[] = [];
        await made({
            hosts: HOSTS,
            strategy: "in-place",
            machine: (name, options, key) => {
                keys.push(key);
                return { triggers: [new Instance(`vm-${name}`, options).id] };
            },
        });
        assert.deepEqual(keys, HOSTS);
        assert.deepEqual(waits(), {
            ...{ c: [], [`vm-${FIRST}`]: [], [`vm-${SECOND}`]: [FIRST], [`vm-${THIRD}`]: [SECOND] },
            ...{ [FIRST]: [`vm-${FIRST}`], [SECOND]: [FIRST, `vm-${SECOND}`], [THIRD]: [SECOND, `vm-${THIRD}`] },
        });
        assert.equal(told.get(`vm-${FIRST}`)?.deletedFirst, true);
        assert.deepEqual(inputsOf(SECOND)["triggers"], [`vm-${SECOND}`]);
    });

    it("refuses a machine in place at an address that the others were not told", () => {
        assert.equal(requireMatchingAddress("c-a", "fd00:0::1", "fd00::1"), "fd00::1");
        assert.equal(
            requireMatchingAddress("c-a", "c1.example.com", "10.0.1.1"),
            "10.0.1.1",
            "that may be its address",
        );
        for (const told of ["a", "10.0.1.2"]) {
            assert.throws(() => requireMatchingAddress("c-a", told, "10.0.1.1"), {
                message: new RegExp(
                    `"c-a" has the address 10.0.1.1, but \`hosts\` has ${told}\n.*"in-place", list the addresses`,
                ),
            });
        }
    });

    it("takes a machine in place that a test gives no address for one at that of its host", async () => {
        const machine = () => ({ host: pulumi.output(undefined) as unknown as pulumi.Output<string> });
        await made({ hosts: HOSTS, strategy: "in-place", machine });
        assert.equal(inputsOf(FIRST)["host"], HOSTS[0]);
    });

    it("refuses a machine that could be replaced under its node", () => {
        const hosts = { a: pulumi.output("10.0.1.1") };
        for (const machine of [() => ({}), () => ({ host: "10.0.1.9" })]) {
            assert.throws(
                () => new MkeControlPlane("c", { hosts, machine }),
                (error) =>
                    error instanceof InputError &&
                    /"c-a" would not be removed from the cluster before/.test(error.message),
            );
        }
    });

    it("can be destroyed only where the program says so, and then ends with its first host", async () => {
        await made({ hosts: HOSTS, onDestroy: "reset", cluster: { minControllers: 3 } });
        const ends = [FIRST, SECOND, THIRD].map((name) => {
            const { cluster, onLastController } = inputsOf(name);
            return [(cluster as { readonly minControllers: number }).minControllers, onLastController];
        });
        assert.deepEqual(ends, [
            [1, "reset"],
            [1, "fail"],
            [1, "fail"],
        ]);
    });

    it("takes what a host has of its own before what all have, and the program's word on the cluster", async () => {
        const login = { user: "other" };
        await made({
            hosts: { a: { host: "10.0.1.1", labels: { zone: "a" }, connection: login }, b: pulumi.output("10.0.1.2") },
            labels: { zone: "b" },
            cluster: { id: "of-the-cluster", minControllers: 1 },
        });
        assert.deepEqual([inputsOf("c-a")["labels"], inputsOf("c-b")["labels"]], [{ zone: "a" }, { zone: "b" }]);
        assert.deepEqual(inputsOf("c-b")["cluster"], {
            controllers: [{ host: "10.0.1.1", connection: login }, "10.0.1.2"],
            ...{ connection: {}, id: "of-the-cluster", minControllers: 1 },
        });
    });

    it("takes what is undefined for not given", async () => {
        const hosts = { "10.0.1.1": { host: undefined, labels: undefined }, "10.0.1.2": {} };
        const cluster = { minControllers: undefined, connection: undefined };
        // As a program in JavaScript, or one that is less strict, has them.
        await made({ hosts, cluster, labels: { zone: "a" } } as unknown as MkeControlPlaneArgs);
        const { host, labels, cluster: known } = inputsOf(FIRST);
        assert.deepEqual([host, labels], ["10.0.1.1", { zone: "a" }]);
        assert.deepEqual(known, { controllers: ["10.0.1.1", "10.0.1.2"], connection: {}, minControllers: 2 });
    });

    it("tells what was found, and asks for a kubeconfig only when that is read", async () => {
        let asked = 0;
        const mocks: pulumi.runtime.Mocks = {
            newResource: ({ name, inputs }) => {
                const drift = name === "c-b" ? ["k0scontroller is not running"] : [];
                return { id: name, state: { ...(inputs as object), nodeName: name, memberId: `id-${name}`, drift } };
            },
            call: () => ({ kubeconfig: `text ${(asked += 1)}` }),
        };
        void pulumi.runtime.setMocks(mocks, "mke", "test", false);
        const plane = await made({ hosts: { a: "10.0.1.1", b: "10.0.1.2" } });
        assert.deepEqual(await resolveOutput(plane.members), { a: "id-c-a", b: "id-c-b" });
        assert.deepEqual(await resolveOutput(plane.drift), ["c-b: k0scontroller is not running"]);
        assert.equal(asked, 0);
        assert.deepEqual(
            [await resolveOutput(plane.kubeconfig), await resolveOutput(plane.kubeconfig)],
            ["text 1", "text 1"],
        );
        assert.equal(await pulumi.isSecret(plane.kubeconfig), true);
    });

    it("passes its kubeconfig inputs to getKubeconfig and not to its nodes", async () => {
        const nodeInputs: string[] = [];
        const mocks: pulumi.runtime.Mocks = {
            newResource: ({ name, inputs }) => {
                nodeInputs.push(...Object.keys(inputs as object));
                return { id: name, state: inputs as object };
            },
            call: ({ inputs }) => {
                const { failover, tlsServerName } = inputs as { failover?: boolean; tlsServerName?: string };
                return { kubeconfig: `${failover} ${tlsServerName}` };
            },
        };
        void pulumi.runtime.setMocks(mocks, "mke", "test", false);
        const plane = await made({ hosts: HOSTS, kubeconfigFailover: true, kubeconfigTlsServerName: "kubernetes" });
        assert.equal(await resolveOutput(plane.kubeconfig), "true kubernetes");
        assert.ok(nodeInputs.includes("host") && !nodeInputs.some((name) => name.startsWith("kubeconfig")));
        const byDefault = new MkeControlPlane("e", { hosts: ["10.0.2.1"] });
        assert.equal(await resolveOutput(byDefault.kubeconfig), "undefined undefined");
        const invalid = { hosts: HOSTS, kubeconfigFailover: "yes" as never };
        assert.throws(() => new MkeControlPlane("d", invalid), /`kubeconfigFailover` must be/);
    });

    it("lets workers wait until all of it is there, and keeps its limit and its keys to itself", async () => {
        const { cluster } = await made({ hosts: HOSTS, connection: { privateKey: "k" } });
        assert.equal(await pulumi.isSecret(cluster), true);
        const pool = new MkeWorkerPool("w", { hosts: ["10.0.2.1"], cluster });
        await resolveOutput(pool.drift);
        assert.deepEqual(told.get("w-10.0.2.1")?.waitsFor, [FIRST, SECOND, THIRD]);
        assert.deepEqual(await resolveOutput(cluster), { controllers: HOSTS, connection: { privateKey: "k" } });
    });

    it("is refused with an option that its nodes would inherit and that skips their removal", async () => {
        const opts = { retainOnDelete: true };
        assert.throws(() => new MkeControlPlane("c", { hosts: HOSTS }, opts), /skips its removal from etcd/);
        await made({ hosts: HOSTS, allowSkippedRemoval: true }, opts);
    });
});
