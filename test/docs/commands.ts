/** Where CI runs a command: in `.ci/run`, or in a test. `words` stand there. */
interface Place {
    readonly file: string;
    readonly words: string;
}

/** How a command that people are told to run is tried. What cannot run in CI says why, and what is run in its place. */
export type Trial = Place | { readonly cannot: string; readonly instead: Place | undefined };

const ci = (words: string): Place => ({ file: ".ci/run", words });
const e2e = (name: string, words: string): Place => ({ file: `test/scenes/${name}.e2e.test.ts`, words });
const example = (name: string, words: string): Place => ({ file: `test/scenes/examples/${name}.test.ts`, words });
const cannot = (reason: string, instead?: Place): Trial => ({ cannot: reason, instead });

const MACHINES = "it changes machines and a cloud of the reader's own; the test does it on simulated ones";
const MACHINE = "it is typed on a machine of the reader's own";
const REGISTRY =
    "the packages of a project come from the npm registry; the test has those of this repository take their place";
const ONE_FILE = "npx --no-install mocha dist/test/lock/lock.test.js";
const COPIED = "it is typed in a copy of the example";
const QUICK_START = e2e("examples/printed-programs", 'blocksOf("examples/README.md"');
const INSTALLED: Place = { file: "test/scenes/package/package.test.ts", words: "commandsOf(page)" };
const FROM_EMPTY_FOLDER = cannot("it needs lab machines", {
    file: "test/world/lab/readme.test.ts",
    words: "blocksOf(GUIDE",
});
const README_IN_LAB = cannot("it needs lab machines", {
    file: "test/world/lab/readme.test.ts",
    words: 'blocksOf("README.md"',
});
const DRIFT = e2e("examples/guides", "commandsOf(DRIFT)");
const SCHEDULED: Place = { file: "test/docs/scheduled-backups.test.ts", words: "commandsOf(PAGE)" };
const ADOPTING = e2e("examples/adopting-guide", "await engine.up(programOf(scene))");
const MKE_GUIDE = example("mke-guide", "commandsOf(GUIDE)");
const MKE_EXPORT = [
    "mkectl config get | sed -n '/^apiVersion:/,$p' > mke4.yaml",
    cannot("it needs real MKE; a stand-in prints the simulated MkeConfig", MKE_GUIDE),
] as const;
const ROTATING = e2e("lifecycle/life", "sim.rotateKey();");
const FROM_ENVIRONMENT = e2e("security/keys", "withEnvironment({ PULUMI_MKE_PRIVATE_KEY: sim.privateKey }");
const FROM_AGENT = e2e("security/keys", "withEnvironment({ SSH_AUTH_SOCK: agent.socket }");

/** Every command of README, CONTRIBUTING and the guides, in their order. */
export const COMMANDS: Readonly<Record<string, readonly (readonly [command: string, trial: Trial])[]>> = {
    "README.md": [
        ["mkdir my-cluster && cd my-cluster", README_IN_LAB],
        ["printf 'name: my-cluster\\nruntime: nodejs\\n' > Pulumi.yaml", README_IN_LAB],
        [`echo '{ "private": true, "main": "index.ts" }' > package.json`, README_IN_LAB],
        ['npm install "git+$REPO" @pulumi/pulumi typescript@6', INSTALLED],
        ["npm ci && npm run demo", ci("npm run demo")],
        ["npm test", ci("tests npm test")],
        ["npm run test:fast", ci("one npm run test:fast")],
        [ONE_FILE, ci(ONE_FILE)],
        ["pulumi login --local", README_IN_LAB],
        ["pulumi stack init prod", README_IN_LAB],
        ["pulumi up", cannot(MACHINES, INSTALLED)],
        ["(umask 077 && pulumi stack output kubeconfig --show-secrets > kubeconfig)", README_IN_LAB],
        ["kubectl --kubeconfig kubeconfig get nodes", README_IN_LAB],
    ],
    ".github/CONTRIBUTING.md": [
        ["npm run test:fast", ci("one npm run test:fast")],
        ["npm test", ci("tests npm test")],
        ["npm run test:integration", ci("one npm run test:integration")],
        ["npm run test:long", ci("one npm run test:long")],
        [ONE_FILE, ci(ONE_FILE)],
        ["npm run -s matrix", ci("npm run -s matrix")],
        ["npm run bench", ci("npm run bench")],
        ["npm run test:package", ci("npm run test:package")],
        [
            "K0S_BINARY=/path/to/k0s npm run test:lab",
            cannot("it needs a k0s program, and machines of its own on one host"),
        ],
        ["npm run check", ci("npm run check")],
        ["npm run docs", ci("one npm run docs")],
    ],
    "docs/getting-started.md": [
        ['npm pack "git+$REPO"', INSTALLED],
        ["npm install ./pulumi-mke-*.tgz @pulumi/pulumi typescript@6", INSTALLED],
        ["npx --no-install pulumi-mke inspect hosts.yaml", FROM_EMPTY_FOLDER],
        ["npx --no-install pulumi-mke convert hosts.yaml > index.ts", FROM_EMPTY_FOLDER],
        ["pulumi stack init prod", FROM_EMPTY_FOLDER],
        ["pulumi up", FROM_EMPTY_FOLDER],
        [`k0s kubectl get namespace kube-system -o jsonpath='{.metadata.uid}{"\\n"}'`, cannot(MACHINE)],
        ["k0s kubectl get nodes -o wide", cannot(MACHINE)],
        ["pulumi up", cannot(MACHINES, ADOPTING)],
        [
            "pulumi up",
            cannot(
                MACHINES,
                e2e("examples/adopting-guide", "(await engine.up(programOf(scene))).changes, { same: 6 }"),
            ),
        ],
        ["pulumi refresh", cannot(MACHINES, e2e("examples/adopting-guide", "await engine.refresh(), { same: 6 }"))],
    ],
    "docs/changing-nodes.md": [
        ["pulumi config set ami ami-0new", cannot(MACHINES, e2e("replacement/fixed-addresses", '"mke:ami": image'))],
        ["pulumi preview", cannot(MACHINES, e2e("lifecycle/life", "a preview in which nothing is known yet"))],
        ["pulumi up", cannot(MACHINES, e2e("smoke/replacement", "cloud: cloud.url, image"))],
        ["kubectl drain NODE --ignore-daemonsets --delete-emptydir-data", cannot(MACHINE)],
        ["pulumi config set workerType-a m6i.4xlarge", cannot(MACHINES, example("slow/clouds", '"mke:workerType-a"'))],
        ["pulumi up", cannot(MACHINES, example("slow/clouds", "cloud.disrupted"))],
        ["kubectl wait --for=condition=Ready node/NODE --timeout=10m && kubectl uncordon NODE", cannot(MACHINE)],
        ["pulumi up --refresh", cannot(MACHINES, e2e("dead-nodes/dead-machines", "{ refresh: true }"))],
        ["pulumi up --replace URN", cannot(MACHINES, e2e("lifecycle/components", "{ replace: [instance] }"))],
        [
            "PULUMI_MKE_REMOVE_UNREACHABLE=10.0.1.12,10.0.2.7 pulumi up",
            cannot(MACHINES, e2e("dead-nodes/dead-machines", "await asAdvised(")),
        ],
        [
            `pulumi stack export | jq '.deployment.resources[] | select(.outputs.status == "joining") | {urn, initErrors}'`,
            e2e("examples/guides", 'commandsOf("docs/changing-nodes.md#after-a-failed-join")'),
        ],
        ["ssh root@10.0.1.12 journalctl -u k0scontroller -n 100 --no-pager", cannot(MACHINE)],
        ["pulumi cancel --yes", e2e("interrupted/killed", "await engine.cancel()")],
        ["pulumi up", cannot(MACHINES, e2e("interrupted/killed", "await engine.up("))],
        [
            "pulumi refresh --yes --clear-pending-creates",
            cannot(MACHINES, e2e("interrupted/killed", "engine.refresh({ clearPendingCreates: true })")),
        ],
        ["npm ci", ci("npm ci")],
        [
            "pulumi destroy --target 'urn:pulumi:prod::infra::pulumi-nodejs:dynamic/mke:WorkerNode::w1'",
            e2e("examples/guides", 'commandsOf("docs/changing-nodes.md#destroying")'),
        ],
        ["pulumi up", cannot(MACHINES, e2e("lifecycle/life", 'onLastController: "reset"'))],
        ["pulumi destroy", cannot(MACHINES, e2e("lifecycle/life", "engine.destroy()"))],
    ],
    "docs/previews.md": [
        ["PULUMI_MKE_PREVIEW=offline pulumi preview", e2e("preview/live-preview", 'PULUMI_MKE_PREVIEW: "offline"')],
        ["npm ci", ci("npm ci")],
        ["pulumi refresh --preview-only --non-interactive --expect-no-changes", DRIFT],
        [
            `pulumi stack export | jq -e '[.deployment.resources[]
    | select((.outputs.state // "") | startswith("rebuild: "))] == []'`,
            DRIFT,
        ],
    ],
    "docs/clusters.md": [
        ["mkectl init > mke4.yaml", cannot("mkectl is not public")],
        ["mkectl apply -f mke4.yaml", cannot("mkectl is not public")],
        [
            "k0s install controller --enable-worker --config /etc/k0s/k0s.yaml",
            cannot(MACHINE, { file: "test/world/lab/first-controller.sh", words: "k0s" }),
        ],
        ["k0s start", cannot(MACHINE)],
        ["k0s status", cannot(MACHINE)],
        [
            "pulumi preview",
            cannot(
                MACHINES,
                e2e("lifecycle/components", "await engine.preview(moved), { create: 2, same: 1, update: 3 }"),
            ),
        ],
        ["pulumi up", cannot(MACHINES, e2e("lifecycle/components", "await engine.up(moved)"))],
        ...Object.entries({
            'npm install "git+$REPO"': "npm install",
            "pulumi install": "pulumi install",
            "pulumi config set --secret privateKey < ~/.ssh/id_ed25519": "pulumi config set --secret privateKey",
            [`pulumi config set controllers '["10.0.1.10", "10.0.1.11", "10.0.1.12"]'`]:
                "pulumi config set controllers",
            "pulumi up": "pulumi up",
        }).map(
            ([command, words]) =>
                [
                    command,
                    cannot("it needs Pulumi's host for Python", { file: "test/scenes/package/python.test.ts", words }),
                ] as const,
        ),
    ],
    "docs/upgrades.md": [
        ["mkectl upgrade --upgrade-version 4.2.2 --config-out mke4.yaml", cannot("mkectl is not public")],
    ],
    "docs/security.md": [
        [
            "ssh-keygen -t ed25519 -N '' -f new-key",
            { file: "test/world/support/sshd.ts", words: 'execFileSync("ssh-keygen", ["-q", "-t", type, "-N"' },
        ],
        [
            "for host in 10.0.1.10 10.0.1.11 10.0.2.10; do ssh-copy-id -i new-key.pub root@$host; done",
            cannot(MACHINE, ROTATING),
        ],
        ["pulumi config set --secret privateKey < new-key", cannot(MACHINES, ROTATING)],
        ["pulumi up", cannot(MACHINES, ROTATING)],
        ["pulumi refresh", cannot(MACHINES, ROTATING)],
        [`export PULUMI_MKE_PRIVATE_KEY="$(cat new-key)"`, cannot(MACHINES, FROM_ENVIRONMENT)],
        [
            "read -rs PULUMI_MKE_PRIVATE_KEY_PASSWORD && export PULUMI_MKE_PRIVATE_KEY_PASSWORD",
            cannot(MACHINES, {
                file: "test/adapters/ssh/connection.test.ts",
                words: 'PULUMI_MKE_PRIVATE_KEY_PASSWORD: "open sesame"',
            }),
        ],
        ["pulumi refresh", cannot(MACHINES, FROM_ENVIRONMENT)],
        ["pulumi destroy", cannot(MACHINES, FROM_ENVIRONMENT)],
        [`eval "$(ssh-agent)" && ssh-add new-key`, cannot(MACHINES, FROM_AGENT)],
        ["pulumi destroy", cannot(MACHINES, FROM_AGENT)],
    ],
    "docs/backups.md": [
        ["(umask 077 && set -C && head -c 32 /dev/urandom | base64 > passphrase)", SCHEDULED],
        ["./backup.sh", SCHEDULED],
        ["find archives -name '*-backup.tar.gz.age' -mmin -420 | grep -q .", SCHEDULED],
    ],
    "docs/mke.md": [
        MKE_EXPORT,
        ["npx --no-install pulumi-mke inspect mke4.yaml --steps", MKE_GUIDE],
        ["npx --no-install pulumi-mke convert mke4.yaml > index.ts", MKE_GUIDE],
        ["pulumi stack init prod", README_IN_LAB],
        ["pulumi up", cannot(MACHINES, MKE_GUIDE)],
        ["pulumi up", cannot(MACHINES, MKE_GUIDE)],
        ["pulumi preview", cannot(MACHINES, MKE_GUIDE)],
        ["pulumi up", cannot(MACHINES, MKE_GUIDE)],
        MKE_EXPORT,
        ["mkectl apply -f mke4.yaml", cannot("it needs real MKE")],
        ["pulumi refresh", cannot(MACHINES, MKE_GUIDE)],
    ],
    "examples/README.md": [
        ["cp -r examples/ec2 my-cluster && cd my-cluster", cannot(COPIED)],
        ['npm install "git+$REPO"', INSTALLED],
        ["pulumi stack init prod", QUICK_START],
        ["pulumi config set --secret privateKey < ~/.ssh/id_ed25519", QUICK_START],
        ["pulumi up", cannot(MACHINES, example("slow/clouds", "await engine.up(program)"))],
        ["npm ci", ci("npm ci")],
        ["pulumi stack init dev", QUICK_START],
        ["pulumi config set mke:controller 10.77.0.11", QUICK_START],
        ["pulumi config set mke:user root", QUICK_START],
        ["pulumi config set --secret mke:privateKey < ~/.ssh/id_ed25519", QUICK_START],
        ["pulumi config set --path 'mke:workers[0]' 10.77.0.21", QUICK_START],
        ["pulumi up", cannot(MACHINES, e2e("examples/printed-programs", "examples/quickstart/index.ts"))],
    ],
    "examples/ec2/README.md": [["pulumi up", cannot(MACHINES, example("slow/clouds", "await engine.up(program)"))]],
    "examples/esc-keys/README.md": [
        [
            "pulumi env init mke/prod --file environment.yaml",
            cannot("it needs Pulumi Cloud", example("slow/machines", 'textOf("esc-keys", "environment.yaml")')),
        ],
        ["pulumi up", cannot(MACHINES, example("slow/machines", 'exampleProgram(sim, "esc-keys")'))],
    ],
    "examples/from-nothing/README.md": [
        ["pulumi up", cannot(MACHINES, example("slow/machines", 'exampleProgram(sim, "from-nothing"'))],
    ],
    "examples/unit-test/README.md": [
        ["npm test", cannot(REGISTRY, { file: "test/docs/unit-test.test.ts", words: '["--test", "index.test.js"]' })],
    ],
};
