/** Tests the CLI's `convert`, `inspect` and `kubeconfig` commands on a cluster that was installed manually. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, it } from "mocha";
import { pulumiMke } from "../../cli/command";
import { asProgram } from "../support/guide-program";
import { assertCluster } from "./checks";
import { describeOnOwnLab, folderOfSuite, k0sUnderTest } from "./lab";
import { c1, c2, CONTROLLER_FLAGS, type Machine, runOn, w1, WORKER_FLAGS } from "./machines";
import { joinManually } from "./manual-join";
import { deployWith } from "./pods";

const ALL = [c1, c2, w1];

describeOnOwnLab("a cluster that is described by a k0sctl.yaml", { controllers: [c1, c2] }, (lab) => {
    const folder = folderOfSuite("lab-convert");
    const file = (name: string): string => join(folder, name);

    before("joins the nodes manually", async () => {
        await writeFile(file("id"), lab().connection.privateKey, { mode: 0o600 });
        await writeFile(file("k0sctl.yaml"), k0sctlYaml(file("id")));
        const k0s = k0sUnderTest().localPath;
        for (const machine of [c2, w1]) {
            await lab().placeImage(machine);
            await joinManually(machine, c1, { k0s, isWorker: machine === w1 });
        }
    });

    it("adopts the cluster with the converted program, without restarting k0s", async () => {
        const starts = await k0sStartTimes();
        const { code, stdout: program, stderr } = await pulumiMke(["convert", file("k0sctl.yaml")]);
        assert.equal(code, 0, stderr);
        const withKubeconfig = `${program}\nexport const kubeconfig = mke.getKubeconfigOutput({ cluster });\n`;
        assert.deepEqual((await lab().engine.up(asProgram(withKubeconfig, {}))).changes, { create: 4 });
        assert.deepEqual(await k0sStartTimes(), starts);
        await assertCluster({ controllers: [c1, c2], workers: [w1] });
        assert.deepEqual((await lab().engine.up(asProgram(withKubeconfig, {}))).changes, { same: 4 });
    });

    it("lists every node and no private key in the HTML report", async () => {
        const { code, stdout, stderr } = await pulumiMke(["inspect", file("k0sctl.yaml"), "--html"]);
        assert.equal(code, 0, stderr);
        for (const { address } of ALL) assert.ok(stdout.includes(address), `the report lacks ${address}`);
        assert.doesNotMatch(stdout, /PRIVATE KEY/);
    });

    it("exports a kubeconfig that can create a Deployment", async () => {
        await deployWith(await lab().kubeconfig(), c1);
        const path = file("kubeconfig");
        assert.equal((await pulumiMke(["kubeconfig", file("k0sctl.yaml"), "--to", path])).code, 0);
        assert.match(await readFile(path, "utf8"), /^ +server: https:/m);
    });
});

function k0sctlYaml(keyPath: string): string {
    const hosts = ALL.map(({ address }) => ({
        role: address === w1.address ? "worker" : "controller+worker",
        installFlags: address === w1.address ? WORKER_FLAGS : CONTROLLER_FLAGS,
        ssh: { address, user: "root", port: 22, keyPath },
    }));
    return JSON.stringify({ apiVersion: "k0sctl.k0sproject.io/v1beta1", kind: "Cluster", spec: { hosts } });
}

function k0sStartTimes(): Promise<string[]> {
    const show = (machine: Machine): string =>
        `systemctl show --property=ActiveEnterTimestampMonotonic k0s${machine === w1 ? "worker" : "controller"}`;
    return Promise.all(ALL.map((machine) => runOn(machine, show(machine))));
}
