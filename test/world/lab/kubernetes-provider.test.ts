/** Replaces the controller that a kubeconfig points at, under the real plugin of `@pulumi/kubernetes`. */
import assert from "node:assert/strict";
import { mkdir, symlink } from "node:fs/promises";
import { join, resolve } from "node:path";
import { it } from "mocha";
import { skipWithout } from "../support/prerequisites";
import { assertCluster, eventually } from "./checks";
import { jsonPath, kubectl, readClusterId } from "./inspect";
import { describeOnOwnLab, folderOfSuite } from "./lab";
import { c1, c2, c3, CONTROLLER_FLAGS, type Machine, runOn } from "./machines";

const PLUGIN = process.env["KUBERNETES_PROVIDER_BINARY"];
const CLAIM = "persistentvolumeclaim/data --namespace shop";

if (PLUGIN === undefined) console.log("lab: skipped kubernetes-provider, KUBERNETES_PROVIDER_BINARY is not set");
else describeScene(resolve(PLUGIN));

function describeScene(plugin: string): void {
    const options = { controllers: [c1, c2, c3], balancer: false };
    describeOnOwnLab("a Kubernetes provider, without an external address", options, (lab) => {
        const folder = folderOfSuite("pulumi-mke-kubernetes");
        let uid = "";

        const readUid = (): Promise<string> => jsonPath(c2, CLAIM, "{.metadata.uid}");

        /** Returns the exit status, and the output with its whitespace collapsed. */
        async function pulumi(command: string): Promise<{ status: number; output: string }> {
            const { status, stdout } = await lab().engine.shell(
                `PATH="${join(folder, "bin")}:$PATH" pulumi ${command} --yes --suppress-progress 2>&1`,
            );
            console.log(`$ pulumi ${command}\n${stdout}`);
            return { status, output: stdout.replace(/\s+/g, " ") };
        }

        /** Declares plain resources instead of those of the npm package, which the plugin does not need. */
        function saveProgram(first: Machine, hasIdentifier: boolean): Promise<void> {
            const { cluster: _, ...inputs } = lab().inputs([]);
            const args = { ...inputs, installFlags: CONTROLLER_FLAGS, hosts: { a: first.address, b: c2.address } };
            return lab().engine.saveProgram(`
                const pulumi = require("@pulumi/pulumi");
                const mke = require("pulumi-mke");
                const { cluster, kubeconfig } = new mke.MkeControlPlane("controller", ${JSON.stringify(args)});
                const provider = new pulumi.ProviderResource("kubernetes", "cluster", {
                    kubeconfig,
                    ${hasIdentifier ? "clusterIdentifier: mke.getClusterOutput({ cluster }).id," : ""}
                });
                const deploy = (kind, name, fields, dependsOn) =>
                    new pulumi.CustomResource("kubernetes:core/v1:" + kind, name, { apiVersion: "v1", kind, ...fields }, { provider, dependsOn });
                const namespace = deploy("Namespace", "shop", { metadata: { name: "shop" } }, []);
                // No volume ever binds the claim.
                const metadata = { name: "data", namespace: "shop", annotations: { "pulumi.com/skipAwait": "true" } };
                const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
                deploy("PersistentVolumeClaim", "data", { metadata, spec }, [namespace]);`);
        }

        it("deploys a namespace and a volume claim", async function () {
            skipWithout(this, "pulumi-language-nodejs");
            await mkdir(join(folder, "bin"));
            await symlink(plugin, join(folder, "bin", "pulumi-resource-kubernetes"));
            await lab().placeImage(c2, c3);
            await saveProgram(c1, false);
            assert.equal((await pulumi("up --skip-preview")).status, 0);
            uid = await readUid();
            assert.notEqual(uid, "");
        });

        it("changes nothing while the first controller's sshd is stopped", async function () {
            skipWithout(this, "pulumi-language-nodejs");
            // The test cannot log in either, so the machine starts sshd again when this object appears.
            const resume = "until k0s kubectl get configmap resume-sshd; do sleep 2; done; systemctl start ssh";
            await runOn(c1, `systemd-run --setenv=PATH="$PATH" sh -c 'systemctl stop ssh; ${resume}'`);
            await eventually(30, () => assert.rejects(runOn(c1, "true"), Error));
            const { status, output } = await pulumi("up --expect-no-changes");
            await kubectl(c2, "create configmap resume-sshd");
            await eventually(60, () => runOn(c1, "true"));
            assert.equal(status, 0);
            assert.match(output, /keeps pointing at controller/);
            assert.equal(await readUid(), uid);
        });

        it("refuses to replace that controller, and keeps the claim once the advice is followed", async function () {
            skipWithout(this, "pulumi-language-nodejs");
            await saveProgram(c3, false);
            const refused = await pulumi("up");
            assert.notEqual(refused.status, 0);
            const [, target = ""] =
                /pulumi up (--target \S+)/.exec(refused.output) ?? assert.fail("there is no advice");

            await saveProgram(c3, true);
            assert.equal((await pulumi(`up ${target}`)).status, 0);
            assert.equal((await pulumi("up")).status, 0);

            await assertCluster({ controllers: [c2, c3], blank: [c1] });
            assert.equal(await readUid(), uid);
            assert.equal((await lab().engine.outputsOf("cluster"))["clusterIdentifier"], await readClusterId(c2));
            // The refresh reads both objects through the new controller.
            assert.equal((await pulumi("refresh --skip-preview")).status, 0);
            assert.deepEqual(await lab().engine.resourceNames("PersistentVolumeClaim"), ["data"]);
        });
    });
}
