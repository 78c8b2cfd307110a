import assert from "node:assert/strict";
import { it } from "mocha";
import * as mke from "pulumi-mke";
import { programsOf } from "../../docs/blocks";
import { kubeconfig as asK0sWritesIt } from "../../world/sim/model/pki";
import { asProgram } from "../../world/support/guide-program";
import { KUBERNETES } from "../e2e/kubernetes";
import { describeEngine } from "../e2e/scene";

describeEngine("the program of docs/reference.md#functions", (start) => {
    it("hands over one and the same kubeconfig in every run, and goes on in a preview where nobody can be asked", async () => {
        const { sim, engine } = await start([]);
        const c1 = sim.getHost("c1");
        await engine.configure({ "mke:controllers": c1.address, "mke:privateKey": sim.privateKey });
        // The simulated hosts are behind a bastion.
        const way = { cluster: { controllers: [c1.address], connection: sim.connectionArgs("c1") }, timeout: 600 };
        const through = {
            getClusterOutput: (args: mke.GetClusterArgs) => mke.getClusterOutput({ ...args, ...way, optional: false }),
            getKubeconfigOutput: (args: mke.GetKubeconfigArgs) => mke.getKubeconfigOutput({ ...args, ...way }),
        };
        const [printed = ""] = programsOf("docs/reference.md#functions");
        const program = asProgram(printed, {
            "pulumi-mke": through,
            "@pulumi/kubernetes": KUBERNETES,
        });

        sim.renameUser("somebody-else");
        assert.deepEqual(await engine.preview(program), { create: 3 });
        assert.match(engine.output.join(""), /warning: getKubeconfig: the result is unknown in this preview/);
        sim.renameUser("root");

        await engine.up(program);
        const { kubeconfig, clusterIdentifier } = await engine.outputsOf("cluster");
        assert.equal(clusterIdentifier, sim.cluster.id);
        const text = (kubeconfig as { readonly plaintext: string }).plaintext;
        assert.match(JSON.parse(text) as string, new RegExp(`server: https://${c1.address}:6443`));
        assert.doesNotMatch(await engine.stateFiles(), /client-key-data/);

        // As after a restart of k0s: the admin has another certificate.
        const { ca, kubelet } = sim.cluster.pki;
        c1.files.write("/var/lib/k0s/pki/admin.conf", asK0sWritesIt("https://localhost:6443", ca, kubelet));
        assert.deepEqual((await engine.up(program)).changes, { same: 3 });
    });
});
