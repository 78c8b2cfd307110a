import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { omitUndefined } from "../../provider/basics/omit-undefined";
import { InputError } from "../../provider/basics/errors";
import { MkeControllerNode, MkeWorkerNode, type ConnectionArgs, type MkeControllerNodeArgs } from "../../sdk";
import { buildNodeProperties } from "../../sdk/properties";
import { isMarkedSecret, resolveOutput, type RegisteredResource, startMocks } from "../world/support/mocks";
import { root } from "../world/support/root";

const CLUSTER = { controllers: [{ host: "10.0.0.11" }] };

describe("the resource classes", () => {
    let registered: RegisteredResource[];

    beforeEach(() => {
        registered = startMocks();
    });

    it("leave stack traces on, also for the error of a transformation", () => {
        const limit = Error.stackTraceLimit;
        const args = { host: "10.0.0.21", cluster: CLUSTER };
        new MkeWorkerNode("w1", args);
        assert.equal(Error.stackTraceLimit, limit);
        const transformations = [() => assert.fail(new Error("no workers"))];
        assert.throws(() => new MkeWorkerNode("w2", { ...args, host: "10.0.0.22" }, { transformations }), {
            stack: /no workers\n[^]*nodes\.test\./,
        });
        assert.equal(Error.stackTraceLimit, limit);
    });

    it("register under the types and with the text that are in existing states", async () => {
        const nodes = [
            new MkeControllerNode("c2", { host: "10.0.0.12", cluster: CLUSTER }),
            new MkeWorkerNode("w1", { host: "10.0.0.21", cluster: CLUSTER }),
        ];
        await Promise.all(nodes.map((node) => resolveOutput(node.urn)));
        const texts = ["controller", "worker"].map((kind) =>
            readFileSync(join(root, `test/sdk/stub.${kind}.txt`), "utf8"),
        );
        // Which comes first depends on what else this process has registered before.
        assert.deepEqual(registered.map(({ type, name, inputs }) => [type, name, inputs["__provider"]]).sort(), [
            ["pulumi-nodejs:dynamic/mke:ControllerNode", "c2", texts[0]],
            ["pulumi-nodejs:dynamic/mke:WorkerNode", "w1", texts[1]],
        ]);
    });

    it("give outputs that were found, not only those that were asked for", async () => {
        const controller = new MkeControllerNode("c2", { host: "10.0.0.12", cluster: CLUSTER });
        const worker = new MkeWorkerNode("w1", { host: "10.0.0.21", cluster: CLUSTER });
        assert.equal(await resolveOutput(controller.nodeName), "c2");
        assert.equal(await resolveOutput(controller.memberId), "1f");
        assert.equal(await resolveOutput(controller.status), "ready");
        assert.equal(await resolveOutput(worker.apiServer), "https://a:6443");
        for (const name of ["drift", "k0sVersion", "clusterId", "requestedNodeName", "timeouts"] as const) {
            assert.ok(pulumi.Output.isInstance(worker[name]), name);
        }
    });

    it("name only controllers that have an address: a machine that `up --target` leaves out has none", async () => {
        const missing = pulumi.output(undefined as unknown as string);
        const cluster = { controllers: ["10.0.0.11", missing, { host: missing }] };
        const { controllers } = new MkeWorkerNode("w1", { host: "10.0.0.21", cluster });
        assert.deepEqual(await resolveOutput(controllers), ["10.0.0.11"]);
    });

    it("pass the owner, and leave host a plain output beside a secret connection", async () => {
        const connection = { privateKey: "key", user: "root" };
        const node = new MkeControllerNode("c2", { host: "10.0.0.12", cluster: CLUSTER, connection });
        assert.equal(await resolveOutput(node.host), "10.0.0.12");
        assert.equal(await pulumi.isSecret(node.host), false);
        assert.equal(await pulumi.isSecret(node.connection), true);
        const { inputs } = only(registered);
        assert.equal(inputs["owner"], "acme/mke/test/c2");
        assert.equal(inputs["host"], "10.0.0.12");
        assert.equal(isMarkedSecret(inputs["connection"]), true);
        // It has the resource's own key, because the program gives none for the cluster.
        assert.equal(isMarkedSecret(inputs["cluster"]), true);
        assert.deepEqual(
            [await resolveOutput(node.controllers), await pulumi.isSecret(node.controllers)],
            [["10.0.0.11"], false],
        );
    });

    it("tell nodes of one name in components apart, by the types of their parents, as their URNs do", async () => {
        const outer = new pulumi.ComponentResource("acme:index:Region", "eu");
        const pools = [undefined, outer].map(
            (parent, i) =>
                new pulumi.ComponentResource("acme:index:Pool", `pool-${i}`, {}, { ...omitUndefined({ parent }) }),
        );
        const nodes = pools.map(
            (parent, i) => new MkeWorkerNode("w1", { host: `10.0.2.${i}`, cluster: CLUSTER }, { parent }),
        );
        const urns = await Promise.all(nodes.map((node) => resolveOutput(node.urn)));
        const owners = await Promise.all(nodes.map((node) => resolveOutput(node.owner)));
        assert.deepEqual(owners, [
            "acme/mke/test/acme:index:Pool::w1",
            "acme/mke/test/acme:index:Region$acme:index:Pool::w1",
        ]);
        // Mocks write the next parent only.
        for (const urn of urns) assert.match(urn, /::acme:index:Pool\$pulumi-nodejs:dynamic\/mke:WorkerNode::w1$/);
    });

    it("do not change the arguments of the program, which are often shared", () => {
        const shared = Object.freeze({ cluster: Object.freeze(CLUSTER), connection: Object.freeze({ password: "x" }) });
        new MkeControllerNode("c2", Object.freeze({ ...shared, host: "10.0.0.12" }));
        new MkeWorkerNode("w1", Object.freeze({ ...shared, host: "10.0.0.21" }));
    });
});

describe("secrets in arguments", () => {
    let registered: RegisteredResource[];

    beforeEach(() => {
        registered = startMocks();
    });

    const LOGIN = { user: "root", privateKey: "k", privateKeyPassword: "p", password: "w", hostKey: "SHA256:x" };

    async function secretsOf(fields: object): Promise<string[]> {
        const marks = await Promise.all(
            Object.entries(fields).map(async ([name, value]) => ((await isSecretOutput(value)) ? [name] : [])),
        );
        return marks.flat().sort();
    }

    async function isSecretOutput(value: unknown): Promise<boolean> {
        return pulumi.Output.isInstance(value) && (await pulumi.isSecret(value));
    }

    it("are the contents of files; of a source the program tells the hash, and that it cannot be read", async () => {
        const cluster = { controllers: ["10.0.0.11"] };
        const source = join(root, "test/sdk/stub.worker.txt");
        const sha256 = createHash("sha256").update(readFileSync(source)).digest("hex");
        const files = { "/a": { content: "k3y" }, "/b": { source: relative(process.cwd(), source) } };
        new MkeWorkerNode("w1", { host: "10.0.0.21", cluster, files });
        new MkeWorkerNode("w2", { host: "10.0.0.22", cluster, files: pulumi.output({ "/b": { source } }) });
        const given = buildNodeProperties("w3", { host: "10.0.0.23", cluster, files })["files"] as typeof files;
        assert.deepEqual(await secretsOf(given["/a"]), ["content"]);
        assert.deepEqual(await resolveOutput(pulumi.output(given["/b"])), { source, sha256 });
        const missing = { "/a": { source: "/no/such/file" } };
        assert.throws(() => new MkeWorkerNode("w4", { host: "10.0.0.24", cluster, files: missing }), {
            message: /^validating the Pulumi program: files\["\/a"\]\.source cannot be read: ENOENT/,
        });
    });

    it("are wrapped field by field, also in the proxy and in the controllers' logins", async () => {
        const connection = { ...LOGIN, sudoPassword: "s", proxy: { host: "b", ...LOGIN } };
        const args = { host: "10.0.0.12", connection, cluster: { controllers: [{ host: "a", connection: LOGIN }] } };
        const properties = buildNodeProperties("c2", args) as unknown as typeof args;
        const secrets = ["password", "privateKey", "privateKeyPassword"];
        assert.deepEqual(await secretsOf(properties.connection), [...secrets, "sudoPassword"]);
        assert.deepEqual(await secretsOf(properties.connection.proxy), secrets);
        assert.deepEqual(await secretsOf(properties.cluster.controllers[0]?.connection ?? {}), secrets);
    });

    it("are the variables of the service, one by one", async () => {
        const args = { host: "10.0.0.12", cluster: CLUSTER, environment: { HTTP_PROXY: "http://a", NO_PROXY: "b" } };
        const { environment } = buildNodeProperties("w1", args) as unknown as typeof args;
        assert.deepEqual(await secretsOf(environment), ["HTTP_PROXY", "NO_PROXY"]);
    });

    it("are a chart's values, a repository's password and authPass, and nothing else of k0sConfig", async () => {
        const chart = { name: "db", values: "password: a" };
        const helm = { charts: [chart, { name: "plain" }], repositories: [{ name: "r", password: "b" }] };
        const keepalived = { vrrpInstances: [{ virtualIPs: [], authPass: "c" }] };
        const spec = { extensions: { helm }, network: { controlPlaneLoadBalancing: { keepalived } } };
        const args = { host: "10.0.2.1", cluster: CLUSTER, k0sConfig: { spec } };
        const marked = (buildNodeProperties("c1", args) as unknown as typeof args).k0sConfig.spec;
        const { charts, repositories } = marked.extensions.helm;
        const entries = [
            ...charts,
            ...repositories,
            ...marked.network.controlPlaneLoadBalancing.keepalived.vrrpInstances,
        ];
        assert.deepEqual(await Promise.all(entries.map(secretsOf)), [["values"], [], ["password"], ["authPass"]]);
        assert.deepEqual(await resolveOutput(pulumi.output(marked)), spec);

        const late = { ...args, host: "10.0.2.2", k0sConfig: pulumi.output({ spec }) };
        assert.ok(await pulumi.isSecret(pulumi.output([buildNodeProperties("c2", late)["k0sConfig"]])));
    });

    it("are the address of a download with a login or a signature in it, and no other", async () => {
        let made = 0;
        const hidden = async (downloadUrl: pulumi.Input<string>): Promise<string[]> => {
            const args = { host: `10.0.1.${(made += 1)}`, cluster: CLUSTER, k0s: { version: "v1.36.3", downloadUrl } };
            return secretsOf((buildNodeProperties("w1", args) as unknown as typeof args).k0s);
        };
        assert.deepEqual(await hidden("https://example.com/k0s"), []);
        for (const url of ["https://me:word@example.com/k0s", "https://example.com/k0s?signature=a"]) {
            assert.deepEqual(await hidden(url), ["downloadUrl"]);
            assert.deepEqual(await hidden(pulumi.output(url)), ["downloadUrl"]);
        }
    });

    it("are hidden where they stand in the wrong place, as Pulumi prints what is refused", async () => {
        const wrong = {
            host: "10.0.0.12",
            cluster: CLUSTER,
            conection: LOGIN,
            token: "t",
            connection: "key",
            registry: "me:w",
        };
        const properties = buildNodeProperties("w1", wrong as unknown as MkeControllerNodeArgs);
        assert.deepEqual(await secretsOf(properties), ["conection", "connection", "registry", "token"]);
    });

    it("leave it to the provider to say that the controllers are no list", () => {
        const args = { host: "10.0.0.12", cluster: { controllers: { host: "10.0.0.11" } } };
        const properties = buildNodeProperties("w1", args as unknown as MkeControllerNodeArgs);
        assert.deepEqual(properties["cluster"], { ...args.cluster, connection: {} });
    });

    it("are marked where a part is an output", async () => {
        const connection: pulumi.Output<ConnectionArgs> = pulumi.output({ password: "w" });
        const cluster = pulumi.output({ controllers: [{ host: "a", connection: { password: "w" } }] });
        await resolveOutput(new MkeWorkerNode("w1", { host: "10.0.0.12", connection, cluster }).urn);
        const { inputs } = only(registered);
        assert.equal(isMarkedSecret(inputs["connection"]), true);
        assert.equal(isMarkedSecret(inputs["cluster"]), true);
    });

    it("go to the controllers where the program gives no login for them, but never the host key nor the host", async () => {
        const args = { host: "10.0.0.12", connection: { host: "10.0.0.12", ...LOGIN }, cluster: CLUSTER };
        const { cluster } = buildNodeProperties("c2", args) as unknown as { cluster: { connection: object } };
        const fields = ["user", "privateKey", "privateKeyPassword", "password"];
        assert.deepEqual(Object.keys(cluster.connection), fields);
        assert.deepEqual(await secretsOf(cluster.connection), fields.slice(1).sort());
    });

    it("leave the addresses of controllers plain, whatever form these have", async () => {
        const host = pulumi.output("10.0.0.13");
        const controllers = ["10.0.0.11", { host: "10.0.0.12" }, host, host.apply((known) => ({ host: known }))];
        const args = { host: "10.0.0.21", cluster: { controllers, connection: LOGIN } };
        const { cluster } = buildNodeProperties("w1", args) as unknown as typeof args;
        assert.equal(await pulumi.isSecret(pulumi.output(cluster.controllers)), false);
        assert.deepEqual(await secretsOf(cluster.connection), ["password", "privateKey", "privateKeyPassword"]);
    });
});

describe("two resources with one host", () => {
    beforeEach(() => void startMocks());

    it("are an error of the constructor where the host is known", () => {
        new MkeControllerNode("c2", { host: "C2.example.", cluster: CLUSTER });
        assert.throws(
            () => new MkeWorkerNode("w1", { host: "c2.example", cluster: CLUSTER }),
            (error) => error instanceof InputError && /"c2" and "w1" have the same host/.test(error.message),
        );
    });

    it("are an error if they spell one IPv6 address differently", () => {
        new MkeControllerNode("c2", { host: "fd00::12", cluster: CLUSTER });
        assert.throws(() => new MkeWorkerNode("w1", { host: "fd00:0:0::0012", cluster: CLUSTER }), {
            message: /"c2" and "w1" have the same host/,
        });
    });

    it("are an error of the registration where it becomes known later", async () => {
        new MkeControllerNode("c2", { host: "10.0.0.12", cluster: CLUSTER });
        const { host } = buildNodeProperties("c3", { host: pulumi.output("10.0.0.12"), cluster: CLUSTER });
        // What Pulumi asks of an output when it registers a resource.
        const asked = host as { promise(): Promise<unknown>; isKnown: Promise<boolean>; isSecret: Promise<boolean> };
        const answers = [asked.promise(), asked.isKnown, asked.isSecret];
        await Promise.all(answers.map((answer) => assert.rejects(answer, /"c2" and "c3" have the same host/)));
    });

    it("are none in another run of the program in the same process", () => {
        for (let run = 0; run < 2; run++) {
            startMocks();
            new MkeControllerNode("c2", { host: "10.0.0.12", cluster: CLUSTER });
        }
    });
});

describe("a controller whose removal would be skipped", () => {
    const args = { host: "10.0.0.12", cluster: CLUSTER };
    let registered: RegisteredResource[];

    beforeEach(() => {
        registered = startMocks();
    });

    it("is refused, unless the program says that it may be", async () => {
        const parent = new MkeWorkerNode("w1", { host: "10.0.0.21", cluster: CLUSTER });
        for (const opts of [{ retainOnDelete: true }, { deletedWith: parent }]) {
            assert.throws(() => new MkeControllerNode("c2", args, opts), /skips its removal from etcd/);
        }
        const node = new MkeControllerNode("c2", { ...args, allowSkippedRemoval: true }, { deletedWith: parent });
        await resolveOutput(node.urn);
        assert.equal("allowSkippedRemoval" in (registered.at(-1)?.inputs ?? {}), false);
    });

    it("leaves no claim on its host behind", () => {
        assert.throws(() => new MkeControllerNode("c2", args, { retainOnDelete: true }), /skips its removal/);
        new MkeControllerNode("c2", args, { retainOnDelete: false });
    });

    it("may be a worker, which leaves no member behind", () => {
        new MkeWorkerNode("w1", args, { retainOnDelete: true });
    });
});

describe("a node that is to be imported", () => {
    beforeEach(() => void startMocks());

    it("is refused with the way to adopt it, in an error that Pulumi shows without a stack", () => {
        for (const node of [MkeControllerNode, MkeWorkerNode]) {
            assert.throws(
                () => new node("c2", { host: "10.0.0.12", cluster: CLUSTER }, { import: "c2" }),
                (error: Error) => {
                    assert.match(
                        error.message,
                        /"c2" has the option import.*cannot be imported\n.*adopted automatically/,
                    );
                    assert.equal(error.stack, error.message);
                    return pulumi.RunError.isInstance(error) && error instanceof InputError;
                },
            );
        }
        new MkeWorkerNode("c2", { host: "10.0.0.12", cluster: CLUSTER });
    });
});

describe("a program under test", () => {
    it("needs mocks for a project and a stack only", async () => {
        const registered: RegisteredResource[] = [];
        const newResource: pulumi.runtime.Mocks["newResource"] = ({ type, name, inputs }) => {
            registered.push({ type, name, inputs: inputs as Record<string, unknown> });
            return { id: name, state: inputs as object };
        };
        void pulumi.runtime.setMocks({ newResource, call: () => ({}) }, "mke", "test", false);
        await resolveOutput(new MkeWorkerNode("w1", { host: "10.0.0.21", cluster: CLUSTER }).urn);
        assert.equal(only(registered).inputs["owner"], "organization/mke/test/w1");
    });
});

function only(registered: readonly RegisteredResource[]): RegisteredResource {
    const [first, ...more] = registered;
    assert.ok(first !== undefined && more.length === 0);
    return first;
}
