import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, it } from "mocha";
import { blocksOf } from "../../docs/blocks";
import { publishWorkingTree } from "../support/git-repository";
import { skipWithout } from "../support/real-parts";
import { joinByHand } from "./by-hand";
import { assertCluster } from "./checks";
import { describeOnOwnLab } from "./lab";
import { c1, on, w1 } from "./machines";

const GUIDE = "docs/guides/adopting-a-cluster.md";

const block = (words: string): string =>
    blocksOf(GUIDE, /^console$/)
        .find((one) => one.includes(words))
        ?.replace(/^\$ /gm, "") ?? assert.fail(words);

const serviceStarts = (): Promise<string[]> =>
    Promise.all([c1, w1].map((machine) => on(machine, "systemctl show -p InvocationID k0scontroller k0sworker")));

describeOnOwnLab("the adoption guide, followed from an empty folder", { controllers: [c1] }, (lab) => {
    let folder: string;

    before(async () => {
        folder = await mkdtemp(join(tmpdir(), "pulumi-mke-readme-"));
    });
    after(() => rm(folder, { recursive: true, force: true }));

    it("adopts a cluster from hosts.yaml through a ProxyCommand", async function () {
        skipWithout(this, "pulumi-language-nodejs", "busybox");
        await lab().placeImage(w1);
        await joinByHand(w1, c1, { k0s: process.env["K0S_BINARY"] ?? "", isWorker: true });
        const starts = await serviceStarts();

        for (const name of ["bin", "project"]) await mkdir(join(folder, name));
        const sshConfig = [
            "User root",
            // Nothing listens here, so only the ProxyCommand can reach the hosts.
            "Port 2222",
            "ProxyCommand busybox nc %h 22",
            `IdentityFile ${folder}/key`,
            `UserKnownHostsFile ${folder}/known_hosts`,
        ];
        await writeFile(join(folder, "key"), lab().connection.privateKey, { mode: 0o600 });
        await writeFile(join(folder, "config"), `${sshConfig.join("\n")}\n`);
        // ssh ignores $HOME, and the test must not edit the user's ~/.ssh/config.
        await writeFile(join(folder, "bin/ssh"), `#!/bin/sh\nexec /usr/bin/ssh -F ${folder}/config "$@"\n`, {
            mode: 0o755,
        });
        await writeFile(join(folder, "project/hosts.yaml"), blocksOf(GUIDE, /^yaml$/)[0] ?? "");

        const { status, stdout } = await lab().engine.shell(
            [
                `set -e; exec 2>&1; cd ${folder}/project; unset PULUMI_STACK`,
                `export REPO=${await publishWorkingTree(folder)} PATH=${folder}/bin:$PATH PULUMI_SKIP_CONFIRMATIONS=true`,
                block("npm pack"),
                block("pulumi stack init"),
                "pulumi up --refresh --expect-no-changes",
                "pulumi stack export --show-secrets > ../state.json",
            ].join("\n"),
        );
        console.log(stdout);
        assert.equal(status, 0);
        const state = await readFile(join(folder, "state.json"), "utf8");
        assert.equal(state.match(/"origin": "adopted"/g)?.length, 2);
        assert.doesNotMatch(state, /PRIVATE KEY|busybox/);
        assert.deepEqual(await serviceStarts(), starts);
        await assertCluster({ controllers: [c1], workers: [w1] });
    });
});
