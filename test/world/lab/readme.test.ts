/** Runs the commands of README.md and of the adoption guide against lab machines, as a new user would. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { it } from "mocha";
import type { K0sConfig } from "pulumi-mke";
import { minorsBehind } from "../../../provider/model/versions/k0s-version";
import { blocksOf } from "../../docs/blocks";
import { findPulumi } from "../support/find-pulumi";
import { publishWorkingTree } from "../support/git-repository";
import { skipWithout } from "../support/prerequisites";
import { assertCluster, assertK0sVersion, waitForStableNodes } from "./checks";
import { Clients } from "./client";
import { bundleOfAll, DEFAULT_FLAGS, defaultConfig, NODE_BALANCER, timed } from "./default-cluster";
import { describeOnDefaultCluster } from "./default-suite";
import { binariesIn, type K0sBinary } from "./from-blank";
import { jsonPath, k0sInvocationIds, kubectl } from "./inspect";
import { describeOnOwnLab, folderOfSuite, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import {
    c1,
    c2,
    c3,
    CONTROLLER_FLAGS,
    GATEWAY,
    hostKeyOf,
    labKey,
    placeImage,
    runOn,
    w1,
    WORKER_FLAGS,
} from "./machines";
import { joinManually } from "./manual-join";

const MACHINES = [c1, c2, c3, w1];

type Substitutions = Record<string, readonly [pattern: RegExp, replacement: string]>;

/** Returns the README's first program or commands that contain these words, without the shell prompts. */
function readmeBlock(words: string): string {
    const block = blocksOf("README.md", /^(console|ts)$/).find((code) => code.includes(words)) ?? assert.fail(words);
    return block.replace(/^\$ /gm, "");
}

/** Returns a command that saves the program with every substitution that the lab needs. Each must match. */
function saveProgram(program: string, specific: Substitutions): string {
    const substitutions: Substitutions = {
        "the machines' addresses": [/10\.77\.0\./g, GATEWAY.replace(/\d+$/, "")],
        ...specific,
    };
    for (const [name, [pattern, replacement]] of Object.entries(substitutions)) {
        assert.match(program, pattern, name);
        console.log(`lab: substituted ${name}`);
        program = program.replace(pattern, replacement);
    }
    return `cat > index.ts <<'EOF'\n${program}EOF\n`;
}

function saveNodesProgram(): string {
    const withFlags = (installFlags: readonly string[]) =>
        `$& ...${JSON.stringify({ installFlags, preflight: { cgroupV2: false } })},`;
    return saveProgram(readmeBlock("MkeControllerNode"), {
        "the controllers' disabled components and cgroup v1 settings": [
            /MkeControllerNode\(name, \{/,
            withFlags(CONTROLLER_FLAGS),
        ],
        "the worker's cgroup v1 settings": [/MkeWorkerNode\("w1", \{/, withFlags(WORKER_FLAGS)],
    });
}

function saveBootstrapProgram(k0s: K0sBinary, k0sConfig: K0sConfig): string {
    const shared = { preflight: { cgroupV2: false } };
    const controller = { ...shared, installFlags: DEFAULT_FLAGS, k0sConfig };
    const worker = { ...shared, installFlags: WORKER_FLAGS };
    return saveProgram(readmeBlock("bootstrap: true"), {
        "a local k0s binary instead of the release on GitHub": [/k0s: \{.*?\}/, `k0s: ${JSON.stringify(k0s)}`],
        // Lab machines lack two of the README's requirements: internet access and, on many hosts, cgroup v2.
        "the controllers' pull policy and cgroup v1 settings": [
            /MkeControlPlane\("controller", \{/,
            `$& ...${JSON.stringify(controller)},`,
        ],
        "the worker's cgroup v1 settings": [/MkeWorkerPool\("worker", \{/, `$& ...${JSON.stringify(worker)},`],
    });
}

/**
 * Runs a script in `folder` as a new user, and returns its output. A mount namespace gives it an empty `~/.pulumi`, and
 * a `~/.ssh` with the lab's key and host keys. Setting HOME would not do: `ssh` and `pulumi login --local` ignore it.
 */
async function runAsNewUser(folder: string, script: string): Promise<string> {
    for (const name of ["ssh", "pulumi", "cli"]) await mkdir(join(folder, name), { mode: 0o700, recursive: true });
    const knownHosts = await Promise.all(MACHINES.map(async (host) => `${host.address} ${await hostKeyOf(host)}\n`));
    await writeFile(join(folder, "ssh/known_hosts"), knownHosts.join(""));
    await writeFile(join(folder, "ssh/id_ed25519"), await labKey(), { mode: 0o600 });
    const setup = [
        "set -e; exec 2>&1; mkdir -p ~/.ssh ~/.pulumi",
        `mount --bind "${dirname(findPulumi() ?? "")}" cli; PATH=$PWD/cli:$PATH`,
        "mount --bind ssh ~/.ssh; mount --bind pulumi ~/.pulumi",
        "unset PULUMI_HOME PULUMI_BACKEND_URL PULUMI_ACCESS_TOKEN PULUMI_STACK",
    ];
    const env = {
        ...process.env,
        HOME: userInfo().homedir,
        ...(script.includes("$REPO") && { REPO: await publishWorkingTree(folder) }),
        PULUMI_SKIP_UPDATE_CHECK: "true",
        // These two respond to Pulumi's prompts.
        PULUMI_CONFIG_PASSPHRASE: "lab",
        PULUMI_SKIP_CONFIRMATIONS: "true",
    };
    const shell = spawn("unshare", ["--mount", "bash", "-c", [...setup, script].join("\n")], { cwd: folder, env });
    const [output] = await Promise.all([text(shell.stdout), once(shell, "close")]);
    console.log(output);
    assert.equal(shell.exitCode, 0);
    return output;
}

describeOnDefaultCluster("the README, followed from an empty folder", [c1, c2, c3], () => {
    const folder = folderOfSuite("pulumi-mke-readme");

    it("creates a cluster on blank machines, whose Nodes kubectl lists as Ready", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        if (NODE_BALANCER.image === "traefik") console.log("lab: substituted Traefik, because ENVOY_BINARY is not set");
        const bundle = await bundleOfAll([k0sUnderTest(), ...binariesIn("K0S_UPGRADE_BINARY")]);
        for (const machine of MACHINES) await placeImage(machine, bundle);
        const script = [
            readmeBlock("mkdir my-cluster"),
            saveBootstrapProgram(k0sUnderTest(), await defaultConfig()),
            readmeBlock("pulumi stack init"),
        ];

        const output = await runAsNewUser(folder, script.join(""));

        // A Node is NotReady for some seconds when it is about a minute old (observed.md 1).
        const nodes = [...output.matchAll(/^(\S+) +(?:Ready |NotReady +\S+ +[56]\ds )/gm)].map(([, name]) => name);
        assert.deepEqual(nodes, ["c1", "c2", "c3", "w1"]);
        await waitForStableNodes(c1);
        await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
    });

    it("upgrades every node by an edit of one line and one up, and evicts nothing for a patch", async function () {
        k0sUpgradeOrSkip(this);
        // The pods' images stay in containerd, as pulled ones would.
        for (const machine of MACHINES) await runOn(machine, "rm /var/lib/k0s/images/*.tar");
        let running = k0sUnderTest();
        for (const k0s of binariesIn("K0S_UPGRADE_BINARY")) {
            const edit = `sed -i 's|^  k0s: .*|  k0s: ${JSON.stringify(k0s)},|' index.ts`;
            const script = ["cd my-cluster", edit, "pulumi up", "pulumi preview --refresh --expect-no-changes"];
            const upgrade = () => timed(`the upgrade to ${k0s.version}`, () => runAsNewUser(folder, script.join("\n")));
            await (minorsBehind(running.version, k0s.version) > 0 ? upgrade() : withoutEviction(upgrade));
            await assertK0sVersion(MACHINES, k0s.version);
            await assertCluster({ controllers: [c1, c2, c3], workers: [w1] });
            running = k0s;
        }
    });
});

/** Runs the action under client traffic and a budget that permits no eviction. Every pod and container must stay. */
async function withoutEviction(action: () => Promise<unknown>): Promise<void> {
    const clients = await Clients.start(c1, [w1]);
    await kubectl(c1, `patch pdb web -p '{"spec":{"minAvailable":3}}'`);
    const containers = () => jsonPath(c1, "pods -l app=web", "{.items[*].status.containerStatuses[*].containerID}");
    const before = await containers();
    await action();
    assert.equal(await containers(), before);
    await clients.assertServed([c1]);
    await kubectl(c1, "delete deployment/web daemonset/client pdb/web --cascade=foreground");
}

describeOnOwnLab("the README's nodes, on an existing cluster", { controllers: [c1, c2, c3] }, (lab) => {
    const folder = folderOfSuite("pulumi-mke-readme");

    it("joins the hosts, rebuilds a wiped controller after a refresh, and removes a deleted one", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        await lab().placeImage(...MACHINES);
        const script = [
            readmeBlock("mkdir my-cluster"),
            saveNodesProgram(),
            // The commands after `pulumi up` use the other program's kubeconfig.
            /^[^]*?pulumi up.*/.exec(readmeBlock("pulumi stack init"))?.[0] ?? assert.fail("no `pulumi up`"),
            `ssh -n root@${c2.address} 'systemctl disable --now k0scontroller && k0s reset && rm -rf /etc/k0s /etc/pulumi-mke'`,
            "pulumi refresh",
            "pulumi up",
            `sed -i 's/, c3: "[^"]*"//' index.ts`,
            "pulumi up",
        ];

        assert.match(await runAsNewUser(folder, script.join("\n")), /c2: drift: /);

        await assertCluster({ controllers: [c1, c2], workers: [w1], blank: [c3] });
    });
});

const GUIDE = "docs/getting-started.md#adopting-a-cluster";

/** Returns the guide's first console block that contains these words, without the shell prompts. */
function guideCommands(words: string): string {
    const block = blocksOf(GUIDE, /^console$/).find((commands) => commands.includes(words)) ?? assert.fail(words);
    return block.replace(/^\$ /gm, "");
}

describeOnOwnLab("the adoption guide, followed from an empty folder", { controllers: [c1] }, (lab) => {
    const folder = folderOfSuite("pulumi-mke-readme");

    it("adopts a cluster from hosts.yaml through a ProxyCommand", async function () {
        skipWithout(this, "pulumi-language-nodejs", "busybox");
        await lab().placeImage(w1);
        await joinManually(w1, c1, { k0s: k0sUnderTest().localPath, isWorker: true });
        await waitForStableNodes(c1);
        const invocationIds = await k0sInvocationIds([c1, w1]);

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
        const sshWrapper = `#!/bin/sh\nexec /usr/bin/ssh -F ${folder}/config "$@"\n`;
        await writeFile(join(folder, "bin/ssh"), sshWrapper, { mode: 0o755 });
        await writeFile(join(folder, "project/hosts.yaml"), blocksOf(GUIDE, /^yaml$/)[0] ?? "");

        const { status, stdout } = await lab().engine.shell(
            [
                `set -e; exec 2>&1; cd ${folder}/project; unset PULUMI_STACK`,
                `export REPO=${await publishWorkingTree(folder)} PATH=${folder}/bin:$PATH PULUMI_SKIP_CONFIRMATIONS=true`,
                // The README's project, with the guide's tarball instead of the git URL.
                readmeBlock("mkdir").replace(/^(mkdir|npm) .*\n/gm, ""),
                guideCommands("npm pack"),
                guideCommands("pulumi stack init"),
                "pulumi up --refresh --expect-no-changes",
                "pulumi stack export --show-secrets > ../state.json",
            ].join("\n"),
        );
        console.log(stdout);
        assert.equal(status, 0);
        const state = await readFile(join(folder, "state.json"), "utf8");
        assert.equal(state.match(/"origin": "adopted"/g)?.length, 2);
        assert.doesNotMatch(state, /PRIVATE KEY|busybox/);
        assert.deepEqual(await k0sInvocationIds([c1, w1]), invocationIds);
        await assertCluster({ controllers: [c1], workers: [w1] });
    });
});
