/** Confirms how k0s applies and prunes stacks (docs/development/observed.md 15), and that no copy of a stack is partial. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { it } from "mocha";
import { isGeneratedByK0s } from "../../../provider/model/machine/manifest-files";
import { eventually } from "./checks";
import { jsonPath, kubectl } from "./inspect";
import { describeOnOwnLab } from "./lab";
import { bootMachine, c1, c2, c3, c4, type Machine, runOn } from "./machines";

const ROOT = "/var/lib/k0s/manifests";
const LABEL = "k0s.k0sproject.io/stack";
/** Longer than k0s takes to apply and prune a stack. */
const APPLY_MS = 8000;

function manifestOf(name: string, kind = "ConfigMap", metadata: object = {}): string {
    const apiVersion = kind === "EndpointSlice" ? "discovery.k8s.io/v1" : "v1";
    const fields = kind === "EndpointSlice" && { addressType: "IPv4" };
    return JSON.stringify({ apiVersion, kind, metadata: { name, namespace: "default", ...metadata }, ...fields });
}

async function write(machine: Machine, file: string, content: string): Promise<void> {
    await runOn(machine, `mkdir -p $(dirname ${ROOT}/${file}) && echo '${content}' >${ROOT}/${file}`);
}

async function create(stack: string, name: string, kind?: string, metadata: object = {}): Promise<void> {
    // At its start, kube-controller-manager deletes the Endpoints that have no Service.
    if (kind === "Endpoints") await kubectl(c1, `create service externalname ${name} --external-name example.test`);
    await kubectl(
        c1,
        `create -f - <<'EOF'\n${manifestOf(name, kind, { labels: { [LABEL]: stack }, ...metadata })}\nEOF`,
    );
}

async function assertStack(stack: string, expected: string): Promise<void> {
    const query = `configmaps,endpoints,endpointslices -n default -l ${LABEL}=${stack}`;
    await eventually(60, async () =>
        assert.equal((await jsonPath(c1, query, "{.items[*].metadata.name}")).trim(), expected),
    );
}

async function filesOn(machine: Machine, directory = ""): Promise<string[]> {
    return (await runOn(machine, `cd ${ROOT}/${directory} && find . -type f | cut -c3- | sort`))
        .split("\n")
        .filter(Boolean);
}

async function leads({ name }: Machine): Promise<boolean> {
    const holderOf = (lease: string) => jsonPath(c1, `lease -n kube-node-lease ${lease}`, "{.spec.holderIdentity}");
    return (await holderOf("k0s-endpoint-reconciler")) === (await holderOf(`k0s-ctrl-${name}`));
}

describeOnOwnLab("manifests on a real cluster", { controllers: [c1, c2] }, (lab) => {
    const declaring = (...names: string[]) => ({
        controllers: [c2],
        controllerInputs: {
            files: Object.fromEntries(
                names.map((name) => [`${ROOT}/orphans/${name}.yaml`, { content: manifestOf(name) }]),
            ),
        },
    });

    it("knows every file that k0s has generated", async () => {
        const names = await filesOn(c1);
        console.log(`lab: generated manifests: ${names.join(" ")}`);
        assert.deepEqual(
            names.filter((name) => !isGeneratedByK0s(name, { flags: [], config: {} })),
            [],
        );
    });

    it("applies only the *.yaml files directly in a stack", async () => {
        const files = { "a.yaml": "a", ".b.yaml": "b", "c.yml": "c", "d.json": "d", "sub/e.yaml": "e" };
        for (const [file, name] of Object.entries(files)) await write(c1, `names/${file}`, manifestOf(name));
        await sleep(APPLY_MS);
        await assertStack("names", "a b");
    });

    it("prunes what no file has, except Endpoints and owned objects, and not while a file is invalid", async () => {
        const uid = (await jsonPath(c1, "configmap -n default a", "{.metadata.uid}")).trim();
        await create("platform", "stray");
        await create("platform", "owned", undefined, {
            ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "a", uid }],
        });
        await create("platform", "endpoints", "Endpoints");
        await create("platform", "slice", "EndpointSlice");
        await write(c1, "platform/invalid.yaml", "a: [");
        await write(c1, "platform/shop.yaml", manifestOf("shop"));
        await sleep(APPLY_MS);
        await assertStack("platform", "owned stray endpoints slice");
        await runOn(c1, `rm ${ROOT}/platform/invalid.yaml`);
        await assertStack("platform", "owned shop endpoints slice");
    });

    it("deletes the stack of an empty or a removed directory", async () => {
        await create("empty", "in-empty");
        await runOn(c1, `mkdir ${ROOT}/empty`);
        await assertStack("empty", "");
        await write(c1, "removed/a.yaml", manifestOf("in-removed"));
        await assertStack("removed", "in-removed");
        await runOn(c1, `rm -r ${ROOT}/removed`);
        await assertStack("removed", "");
    });

    it("refuses a joiner whose manifest would prune, counting only what k0s prunes", async () => {
        await create("orphans", "old");
        await create("orphans", "old-endpoints", "Endpoints");
        assert.match(
            await lab().failingUp(declaring("new")),
            /k0s would delete 1 object, which .* ConfigMap default\/old Add /,
        );
    });

    it("copies the administrator's stacks to a joiner, and applies only the leader's", async () => {
        await lab().up(declaring("new", "old"));
        assert.deepEqual(await filesOn(c2, "platform"), ["shop.yaml"]);
        assert.deepEqual(await filesOn(c2, "names"), [".b.yaml", "a.yaml"]);
        assert.ok(await leads(c1));
        await sleep(APPLY_MS);
        await assertStack("orphans", "old old-endpoints");
    });

    it("prunes nothing of a stack that the new leader lacks", async () => {
        await write(c1, "late/a.yaml", manifestOf("late"));
        await assertStack("late", "late");
        await eventually(180, async () => {
            if (await leads(c2).catch(() => false)) return;
            await runOn(c1, "systemctl restart k0scontroller");
            await eventually(60, async () => assert.ok(await leads(c2)));
        });
        await assertStack("orphans", "new old old-endpoints");
        await sleep(APPLY_MS);
        await assertStack("late", "late");
        await assertStack("platform", "owned shop endpoints slice");
    });

    it("completes a stack on the running leader, and deletes the objects of a dropped manifest", async () => {
        const { controllers, controllerInputs } = declaring("old");
        const files = { ...controllerInputs.files, [`${ROOT}/late/b.yaml`]: { content: manifestOf("later") } };
        const output = await lab().outputDuring(() => lab().up({ controllers, controllerInputs: { files } }));
        assert.match(output, /k0s DELETES the objects of orphans\/new.yaml/);
        await assertStack("orphans", "old old-endpoints");
        await assertStack("late", "late later");
        assert.deepEqual(await filesOn(c1, "late"), ["a.yaml", "b.yaml"]);
    });

    it("hands a departing controller's stack over, and preserves its undeclared manifests", async () => {
        await lab().up({ controllers: [] });
        assert.deepEqual(await filesOn(c1, "orphans"), ["old.yaml"]);
        const preserved = await runOn(c2, `cd /var/lib/pulumi-mke/preserved/*${ROOT} && ls */*`);
        assert.deepEqual(preserved.trim().split(/\s+/), ["late/a.yaml", "names/a.yaml", "platform/shop.yaml"]);
    });
});

const CRD = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: "orders.example.test" },
    spec: {
        group: "example.test",
        scope: "Cluster",
        names: { kind: "Order", plural: "orders" },
        versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } }],
    },
};

describeOnOwnLab("an administrator's objects on a real cluster", { controllers: [c1, c2] }, (lab) => {
    const existing = { "platform/shop.yaml": manifestOf("shop", "Namespace"), "orders/crd.yaml": JSON.stringify(CRD) };
    const created = { "platform/trial.yaml": manifestOf("trial", "Namespace") };
    let controllers: [Machine, Machine] = [c1, c2];
    let uids = "";

    const program = (manifests: Record<string, string> = {}) => {
        const files = Object.entries(manifests).map(
            ([name, text]) => [`${ROOT}/${name}`, { content: `${text}\n` }] as const,
        );
        return { controllers, controllerInputs: { files: Object.fromEntries(files) } };
    };
    const readUids = (): Promise<string> =>
        jsonPath(controllers[0], "-n shop secret/key order/first", "{.items[*].metadata.uid}");

    async function assertSurvived(): Promise<void> {
        await sleep(APPLY_MS);
        assert.equal(await readUids(), uids);
        assert.equal(await jsonPath(controllers[0], "namespace shop", "{.status.phase}"), "Active");
    }

    async function revert(): Promise<string> {
        const output = await lab().outputDuring(() => lab().up(program()));
        for (const name of Object.keys(existing)) assert.ok(output.includes(`${name} is released from`), name);
        await assertSurvived();
        return output;
    }

    it("survive the revert of the commit that declares their manifests", async () => {
        for (const [name, text] of Object.entries(existing)) await write(c1, name, text);
        await eventually(60, () => kubectl(c1, "create secret generic key -n shop"));
        const order = { apiVersion: "example.test/v1", kind: "Order", metadata: { name: "first" } };
        await eventually(60, () => kubectl(c1, `create -f - <<'EOF'\n${JSON.stringify(order)}\nEOF`));
        uids = await readUids();
        await lab().up(program());
        await lab().up(program(existing));
        await revert();
    });

    it("survive that revert after all controllers are replaced, unlike those that the commit created", async () => {
        await lab().up(program({ ...existing, ...created }));
        for (const machine of [c3, c4]) await bootMachine(machine);
        lab().controllers.push(c3, c4);
        controllers = [c3, c4];
        await lab().up(program({ ...existing, ...created }));
        lab().controllers.splice(0, 2);
        await assertSurvived();
        assert.match(await revert(), /k0s DELETES the objects of platform\/trial.yaml[^]*Namespace trial/);
        await eventually(120, async () =>
            assert.equal(await kubectl(c3, "get namespace trial --ignore-not-found"), ""),
        );
    });

    it("survive a move to another stack that follows the refusal's advice", async () => {
        await lab().up(program(existing));
        const moved = program({
            "apps/shop.yaml": existing["platform/shop.yaml"],
            "apps/crd.yaml": JSON.stringify(CRD),
        });
        const error = await lab().failingUp(moved);
        const commands = new Set(error.match(/(?<=kubectl )label \S+ \S+ k0s.k0sproject.io\/stack-/g));
        assert.equal(commands.size, 2, error);
        for (const command of commands) await kubectl(c3, command);
        await lab().up(moved);
        await assertSurvived();
        assert.deepEqual(await filesOn(c3, "apps"), ["crd.yaml", "shop.yaml"]);
        assert.ok(!(await filesOn(c3)).includes("platform/shop.yaml"));
    });
});
