/**
 * Runs the diagnostic commands ("check") of every section of the runbook, in the state that the section describes.
 * The states follow each other on one cluster. A failed check does not stop the test, so that one run reports all
 * failures. As in the runbook, `host` is the affected node, `helper` is a different, healthy controller, and
 * `workstation` is the machine that runs Pulumi.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import { readEtcdFunctions } from "../support/runbook-functions";
import { messageOf } from "../../../provider/basics/errors";
import { shellQuote } from "../../../provider/basics/shell";
import { type Topic, TOPICS } from "../../../provider/basics/topics";
import { CONTROL_PLANE_LEASE } from "../../../provider/lock/leases";
import { PROJECT } from "../support/engine-backend";
import { skipWithout } from "../support/prerequisites";
import { root } from "../support/root";
import { eventually } from "./checks";
import { etcdctl, kubectl, memberIdOf, peerUrlOf, readClusterId, transferLeadership } from "./inspect";
import { describeOnOwnLab, type Lab } from "./lab";
import { c1, c2, c3, type Machine, machineAt, PREFLIGHT, readLabFile, runOn, w1 } from "./machines";
import { createMkeConfig, MKE_VERSION } from "./mkectl";
import { apply } from "./pods";
import { checkBlocksOf, type CheckOutput, runCheck } from "./runbook";

const FIRST_STEPS = "Before anything else";
type Section = Topic | typeof FIRST_STEPS;

/** Strings and patterns that an output must contain. */
type Evidence = readonly (string | RegExp)[];

/** The evidence that a check must print on `helper`, `host` and `workstation`, and how to run the check. */
interface Expectation extends Partial<Record<keyof CheckOutput, Evidence>> {
    /** The machine that acts as the helper. Default c1. */
    readonly helperMachine?: Machine;
    /** The machine that acts as the host. Default c3. */
    readonly node?: Machine;
    /** The index of the code block in the section's check. */
    readonly block?: number;
    /** How long the check is retried while the cluster reaches the expected state. */
    readonly seconds?: number;
    /** Makes additional assertions on the output. */
    readonly verify?: (output: CheckOutput) => void;
}

/** Runs the checks of the runbook, and records which of them ran and which failed. */
class Checks {
    readonly failures: string[] = [];
    readonly attempted = new Set<string>();

    constructor(readonly lab: Lab) {}

    /** Runs a section's check, and records a failure if the output differs. */
    async expect(section: Section, expected: Expectation): Promise<void> {
        const { helperMachine = c1, node = c3, block = 0, seconds = 0, verify } = expected;
        const target = { helper: helperMachine, node, lease: CONTROL_PLANE_LEASE, workstation: this.workstation };
        this.attempted.add(`${section} ${block}`);
        await this.record(`${section} ${block}`, () =>
            eventually(seconds, async () => {
                const output = await runCheck(checkBlocksOf(section)[block] ?? "", target);
                for (const location of ["helper", "host", "workstation"] as const) {
                    assert.doesNotMatch(output[location], /: command not found|Unauthorized/);
                    assertContains(output[location], expected[location] ?? []);
                }
                verify?.(output);
            }),
        );
    }

    /** Runs the command at the top of the runbook that calls this subcommand of the CLI. */
    async expectOfCli(subcommand: string, expected: Evidence): Promise<void> {
        const runbook = readFileSync(join(root, "docs", "runbook.md"), "utf8");
        const [, command] = new RegExp(`^\\$ (.* pulumi-mke ${subcommand} .*)`, "m").exec(runbook) ?? [];
        const npx = `npx() { shift 2; node ${shellQuote(join(root, "dist/cli/main.js"))} "$@"; }`;
        await this.record(subcommand, async () => {
            const { stdout } = await this.lab.engine.shell(`${npx}; ${command}`);
            console.log(stdout);
            assertContains(stdout, expected);
        });
    }

    /** Records a failure instead of throwing it. */
    async record(title: string, action: () => Promise<void>): Promise<void> {
        try {
            await action();
            console.log(`ok: ${title}`);
        } catch (error) {
            console.log(`FAILED: ${title}: ${messageOf(error)}`);
            this.failures.push(title);
        }
    }

    private readonly workstation = async (script: string): Promise<string> => {
        const { status, stdout } = await this.lab.engine.shell(script);
        assert.equal(status, 0, stdout);
        return stdout;
    };
}

describeOnOwnLab("the runbook's checks on a real cluster", { controllers: [c1, c2, c3], balancer: false }, (lab) => {
    it("prints the evidence that each runbook section describes", async function () {
        skipWithout(this, "pulumi-language-nodejs");
        const checks = new Checks(lab());
        const states = [
            duringJoins,
            withHealthyNodes,
            withRefusedEdits,
            withUnfinishedMkeUpgrade,
            withPendingWork,
            withBrokenWorker,
            withWrongObjects,
            withUnhealthyEtcd,
            withoutQuorum,
            withRemovedController,
            withForeignController,
            downToOneController,
        ];
        for (const state of states) await checks.record(state.name, () => state(checks));
        const blocks = [FIRST_STEPS, ...TOPICS].flatMap((section) =>
            checkBlocksOf(section).map((_, index) => `${section} ${index}`),
        );
        const notRun = blocks.filter((block) => !checks.attempted.has(block)).sort();
        assert.deepEqual({ failures: checks.failures, notRun }, { failures: [], notRun: [] });
    });
});

/** While a controller joins, the provider holds a Kubernetes Lease that locks the control plane. */
async function duringJoins(checks: Checks): Promise<void> {
    const holder = new RegExp(`^${CONTROL_PLANE_LEASE} +\\S*lab/c[23]\\S* +\\d{4}-\\d\\d-\\d\\dT`, "m");
    await Promise.all([
        checks.lab.up({ controllers: [c2, c3], workers: [w1] }),
        checks.expect("lock-held", { seconds: 240, helper: [holder, /^\{"pulumi-mke\//m] }),
    ]);
}

/** These sections describe a working node that the provider refuses, so their checks need no broken cluster. */
async function withHealthyNodes(checks: Checks): Promise<void> {
    const member = await memberLine(c3);
    const machineId = (await runOn(c3, "cat /etc/machine-id")).trim();
    const keyInfo = await runOn(c3, "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub");
    const [, hostKey = assert.fail(keyInfo)] = keyInfo.split(" ");
    const owner = `${PROJECT}/lab/c3`;
    await checks.expect(FIRST_STEPS, {
        helper: [member, BACKUP_CREATED, /^etcdmember\S+\/c3 /m, /^controlnode\S+\/c3 /m, /^node\/w1 /m],
    });
    await checks.expect("living-node", {
        seconds: 30,
        helper: [machineId, /^\d{4}-\d\d-\d\dT/m],
        host: [machineId, hostKey],
    });
    await checks.expect("other-machine", {
        workstation: [`${c3.address} `, hostKey],
        host: [machineId, owner],
        helper: [machineId, c3.address],
    });
    await checks.expect("other-owner", { host: [owner], helper: [owner] });
    await checks.expect("wrong-role", {
        host: ["Role: controller", /^ExecStart=\S+ controller/m, /^snap$/m],
        helper: [member],
    });
    await checks.expect("wrong-role", { node: w1, host: ["Role: worker", /^ExecStart=\S+ worker/m] });
    await checks.expect("name-taken", {
        helper: [new RegExp(`^node/c3 +\\w*Ready .*${c3.address}`, "m"), /^c3 .* True/m],
    });
    await checks.expect("bootstrap-spent", { helper: ["Role: controller"], host: ["Role: controller"] });
    const server = /https:\/\/[\d.]+:6443/.exec(await runOn(w1, "cat /var/lib/k0s/kubelet.conf"))?.[0];
    await checks.expect("stranded-workers", {
        node: w1,
        host: [`server: ${server}`],
        helper: [new RegExp(`^w1 +${server}$`, "m")],
    });
    await runOn(w1, "touch /var/lib/k0s/customers.db");
    const directories = ['"DataDir": "/var/lib/k0s"', '"KubeletRootDir": "/var/lib/k0s/kubelet"'];
    await checks.expect("directories", { node: w1, host: [...directories, "ExecStart=", "customers.db"] });
    await checks.expect("foreign-cluster", { node: w1, verify: (output) => assertFingerprints(output, 1) });
    await checks.expect("second-cluster", { host: [member], verify: ({ helper, host }) => assert.equal(host, helper) });
    await checks.expect("storage", {
        helper: ['"SingleNode": false', "type: etcd"],
        verify: ({ helper }) => assert.doesNotMatch(helper, /externalCluster/),
    });

    await runOn(c1, "echo old > /etc/k0s/audit-policy.yaml && cp -p /etc/k0s/k0s.yaml /root/k0s.yaml");
    await runOn(
        c1,
        "sed -i 's#^  api:#&\\n    extraArgs: { audit-policy-file: /etc/k0s/audit-policy.yaml }#' /etc/k0s/k0s.yaml",
    );
    await checks.expect("configuration-files", {
        helper: [/^-rw.* root root /m, /^[0-9a-f]{64} /m, /^\d+:.*audit-policy-file/m],
        host: ["No such file"],
    });
    await runOn(c1, "mv /root/k0s.yaml /etc/k0s/k0s.yaml");
}

/** The worker's resource is renamed without an alias. Then it is replaced by a successor that lacks disk space. */
async function withRefusedEdits(checks: Checks): Promise<void> {
    const { lab } = checks;
    const assertRefused = async (topic: Topic): Promise<void> => {
        const { stdout } = await lab.engine.shell("pulumi up --yes --skip-preview --continue-on-error 2>&1");
        assertContains(stdout, [topic]);
    };
    await lab.saveProgram({ controllers: [c2, c3], workers: [{ ...w1, name: "renamed" }] });
    await assertRefused("still-declared");
    await checks.expect("still-declared", { workstation: [/ renamed +create/, / w1 +delete/, /URN: \S+::w1$/m] });

    const workerInputs = { dataDir: "/srv/k0s", preflight: { ...PREFLIGHT, minDiskMiB: 10 ** 9 } };
    await lab.saveProgram({ controllers: [c2, c3], workers: [w1], workerInputs });
    await assertRefused("replacement-refused");
    await checks.expect("replacement-refused", { workstation: [/WorkerNode: \(replace\)/, /[+~] dataDir/] });
}

/** MKE itself does not run in the lab, so this creates its MkeConfig, and labels one Node with an older version. */
async function withUnfinishedMkeUpgrade(checks: Checks): Promise<void> {
    await createMkeConfig([c1, c2, c3], [w1]);
    await kubectl(c1, "label node c3 mke/version=v4.0.1");
    await checks.expect("version-mismatch", { block: 1, helper: [MKE_VERSION, /^c3 .* v4\.0\.1$/m] });
    await kubectl(c1, "label node c3 mke/version-");
    await kubectl(c1, "delete crd mkeconfigs.mke.mirantis.com mkereleases.mke.mirantis.com");
}

/** A pod whose image is missing, a database whose volume cannot be mounted, and an unfinished autopilot plan. */
async function withPendingWork(checks: Checks): Promise<void> {
    await apply(
        c1,
        `{ apiVersion: v1, kind: Pod, metadata: { name: kube-proxy-x7k2p, namespace: kube-system },
           spec: { nodeName: w1, containers: [{ name: proxy, image: "missing:1", imagePullPolicy: Never }] } }`,
    );
    await apply(c1, await readLabFile("volumes.yaml"));
    await apply(
        c1,
        `{ apiVersion: autopilot.k0sproject.io/v1beta2, kind: Plan, metadata: { name: autopilot },
           spec: { id: lab, timestamp: now, commands: [{ k0supdate: { version: v1.99.0+k0s.0,
             platforms: { linux-amd64: { url: "http://${c1.address}:1/k0s" } },
             targets: { controllers: { discovery: { static: { nodes: [absent] } } } } } }] } }`,
    );
    await checks.expect("system-pods", {
        node: w1,
        seconds: 60,
        helper: [/^kube-proxy-x7k2p +0\/1 .* w1 /m, /Warning .*"missing:1" is not present/, "is waiting to start"],
    });
    await checks.expect("workloads", {
        seconds: 30,
        helper: [/ db-0 +0\/1 /, /persistentvolume\/db /, /poddisruptionbudget\.policy\/db +1 +N\/A +0 /],
    });
    const version = await versionPattern(c1);
    const versions = [new RegExp(`^c3 +${version}$`, "m"), new RegExp(`^${version}$`, "m")];
    await checks.expect("version-mismatch", { seconds: 30, helper: [...versions, /^autopilot +IncompleteTargets/m] });
    await kubectl(c1, "delete plan autopilot");
}

/** A worker with an invalid flag, then with an outdated containerd setting, and then with a new host name. */
async function withBrokenWorker(checks: Checks): Promise<void> {
    const version = await versionPattern(w1);
    const unit = "/etc/systemd/system/k0sworker.service";
    const onWorker = { node: w1, seconds: 20 };
    await kubectl(c1, "cordon w1");
    await runOn(w1, `sed -i 's/^ExecStart=.*/& --wrong-flag=value/' ${unit} && systemctl daemon-reload`);
    await runOn(w1, "systemctl restart k0sworker");
    const cause = "unknown flag: --wrong-flag";
    await checks.expect("k0s-settings", { ...onWorker, host: [/^ExecStart=.*--wrong-flag/m, cause] });
    await checks.expect("maintenance-failed", { ...onWorker, host: [cause] });
    await checks.expect("upgrade-failed", {
        helper: [new RegExp(`^c3 +${version}$`, "m"), /^w1 .*SchedulingDisabled/m, /^default +db /m],
    });
    await checks.expect("upgrade-failed", { ...onWorker, block: 1, host: [new RegExp(`^${version}$`, "m"), cause] });

    const dropIn = "/etc/k0s/containerd.d/runtime.toml";
    await runOn(w1, `mkdir -p /etc/k0s/containerd.d && echo 'version = 2' > ${dropIn}`);
    await checks.expect("upgrade-refused", {
        ...onWorker,
        host: [new RegExp(version), /^(cgroup2fs|tmpfs)$/m, dropIn],
    });

    await runOn(w1, `rm ${dropIn} && sed -i 's/ --wrong-flag=value//' ${unit} && systemctl daemon-reload`);
    await runOn(w1, "hostname renamed && systemctl reset-failed k0sworker && systemctl restart k0sworker");
    await checks.expect("renamed-machine", {
        node: w1,
        seconds: 90,
        host: [/^renamed$/m, "Role: worker"],
        helper: [/^w1 +NotReady/m],
    });
}

/** c3's EtcdMember object is missing, then has no status, then has a stale member ID. */
async function withWrongObjects(checks: Checks): Promise<void> {
    const member = await memberLine(c3);
    const id = await memberIdOf(c3, c1);
    const setStatus = (status: object) =>
        kubectl(c1, `patch etcdmember c3 --subresource status --type merge -p '${JSON.stringify({ status })}'`);
    await kubectl(c1, "delete etcdmember c3");
    await checks.expect("member-without-cr", { host: [/^active$/m, /k0s\[\d+\]: /], helper: [member] });

    await apply(c1, "{ apiVersion: etcd.k0sproject.io/v1beta1, kind: EtcdMember, metadata: { name: c3 } }");
    await checks.expect("cr-status-never-written", {
        helper: ["kind: EtcdMember", member],
        verify: ({ helper }) => assert.doesNotMatch(helper, /memberID/),
    });

    await setStatus({ peerAddress: c3.address, memberID: "dead" });
    await checks.expect("cr-status-stale", { helper: [/^dead /m, member] });

    await kubectl(c1, "annotate etcdmember c3 pulumi-mke/leave-member-id=dead");
    await checks.expect("interrupted-removal", { helper: ['"pulumi-mke/leave-member-id":"dead"', member] });
    await kubectl(c1, "annotate etcdmember c3 pulumi-mke/leave-member-id-");
    await setStatus({ memberID: id });
}

/** etcd has a learner that never starts, then also a suspended member and an alarm. */
async function withUnhealthyEtcd(checks: Checks): Promise<void> {
    // A ghost is an etcd member without a controller. It has no name, because it never starts.
    const ghost = machineAt("ghost", 99);
    await eventually(30, () => runOn(c1, etcdctl(`member add ghost --learner --peer-urls=${peerUrlOf(ghost)}`)));
    const id = await memberIdOf(ghost, c1);
    const ghostLine = new RegExp(`^${id} "ID":"${BigInt(`0x${id}`)}", ?"peerURLs":.*"isLearner":true`, "m");
    await checks.expect("ghost-member", {
        node: ghost,
        helper: [ghostLine, /^node\/c3 /m],
        verify: ({ helper }) => assert.doesNotMatch(helper, /^open$|Connection refused/m),
    });
    await checks.expect("ghost-member", { helper: [/^open$/m] });
    await checks.expect("ghost-member", { node: w1, helper: ["Connection refused"] });
    await checks.expect("unknown-state", {
        helper: [ghostLine],
        host: ["active (running)", "ca.crt", /^[0-9a-f]{32}$/m],
    });
    await checks.record("the files of unknown-state", async () => {
        assertContains(await runOn(c1, "grep '^  kind:' /root/objects.yaml"), ["EtcdMember", "ControlNode", ": Node"]);
        assertContains(await runOn(c3, "tail /root/k0s.log"), [/k0s\[\d+\]: /]);
    });

    const alarm = (action: "ACTIVATE" | "DEACTIVATE") => {
        const request = `"action": "${action}", "alarm": "NOSPACE", "memberID": "1"`;
        return runOn(c1, `${readEtcdFunctions()}etcd_api maintenance/alarm '${request}'`);
    };
    const member = await memberLine(c3);
    await transferLeadership([c1, c2, c3], c1);
    await signalEtcd(c3, "STOP");
    try {
        await checks.expect("broken-installation", {
            host: ["active (running)", "snap/db", /^its etcd does not respond$/m],
            helper: [member],
        });
        await alarm("ACTIVATE");
        await checks.expect("unhealthy-bystander", {
            helper: [ghostLine, `${c1.address} ok`, `${c3.address} Error`, '"alarm":"NOSPACE"', /^w1 +NotReady/m],
        });
    } finally {
        await signalEtcd(c3, "CONT");
        await alarm("DEACTIVATE");
        await eventually(30, () => runOn(c1, etcdctl(`member remove ${id}`)));
    }
}

/** c3 is stopped without its data, then c2 is stopped too. Both are running again afterwards. */
async function withoutQuorum(checks: Checks): Promise<void> {
    const member = await memberLine(c3);
    await runOn(
        c3,
        "systemctl stop k0scontroller && mkdir /root/disk && mv /var/lib/k0s/etcd /var/lib/k0s/pki /root/disk",
    );
    await checks.expect("member-on-wiped-host", {
        seconds: 20,
        helper: [member, `${c1.address} ok`, `${c2.address} ok`, new RegExp(`^${c3.address} .*refused`, "m")],
        verify: assertQuorum,
    });
    await runOn(c3, "mv /root/disk/* /var/lib/k0s");

    await runOn(c2, "systemctl stop k0scontroller");
    const refused = [c2, c3].map(({ address }) => new RegExp(`^${address} .*refused`, "m"));
    await checks.expect("quorum", {
        seconds: 20,
        helper: [/^NO QUORUM/m, member, `${c1.address} Error from server`, ...refused],
    });
    await runOn(c1, "rm /root/k0s_backup_*");
    await checks.expect(FIRST_STEPS, { helper: [/^NO QUORUM/m, member, BACKUP_CREATED] });
    await checks.expectOfCli("inspect", [
        /^cluster: k0s is stopped on /,
        /Run `systemctl start k0scontroller` on /,
        `${c1.address}: its etcd has no leader`,
        /^c3 .* k0s stopped$/m,
        /^w1 .* k0s started$/m,
    ]);
    await checks.expectOfCli("explain", [
        "etcd_members() (",
        `for address in ${c1.address} ${c2.address} ${c3.address};`,
    ]);

    await Promise.all([c2, c3].map((machine) => runOn(machine, "systemctl start k0scontroller")));
    const ready = [c1, c2, c3].map(({ address }) => `${address} ok`);
    await checks.expect("quorum", { seconds: 120, helper: ready, verify: assertQuorum });
}

/** c3 is removed from etcd manually, and then forms a second cluster. */
async function withRemovedController(checks: Checks): Promise<void> {
    const id = await memberIdOf(c3, c1);
    const [lineOfC1, clusterUid] = [await memberLine(c1), await readClusterId(c1)];
    await eventually(60, () => runOn(c1, `k0s etcd leave --peer-address ${c3.address}`));
    await checks.expect("removed-out-of-band", {
        seconds: 20,
        helper: [new RegExp(`^c3 +${c3.address} +${id} `, "m"), lineOfC1],
        verify: ({ helper }) => assert.doesNotMatch(helper, new RegExp(`^${id} |//${c3.address}:`, "m")),
    });

    // Without its database and its join token, the controller creates a cluster with the same CA.
    await runOn(c3, "systemctl stop k0scontroller");
    await runOn(
        c3,
        "rm -r /var/lib/k0s/etcd && sed -i 's/ --token-file=[^ ]*//' /etc/systemd/system/k0scontroller.service",
    );
    await runOn(c3, "systemctl daemon-reload && systemctl start k0scontroller");
    const etcdClusterId = (text: string) => /^"cluster_id":"\d+"$/m.exec(text)?.[0] ?? assert.fail(text);
    await checks.expect("second-cluster", {
        seconds: 90,
        helper: [clusterUid, lineOfC1],
        host: [ANY_UID, /"name":"c3"/],
        verify: ({ helper, host }) => {
            assert.ok(!host.includes(clusterUid) && !lineOfC1.test(host), host);
            assert.notEqual(etcdClusterId(helper), etcdClusterId(host));
        },
    });
}

/** Turns c3 into a separate cluster, with a new CA and an external etcd. */
async function withForeignController(checks: Checks): Promise<void> {
    const clusterUid = await readClusterId(c1);
    await runOn(c3, "systemctl stop k0scontroller");
    await checks.expect("bootstrap-refused", {
        host: [/Active: (inactive|failed)/, /^pki$/m, `${PROJECT}/lab/c3`, clusterUid],
    });

    const storage = `{ type: etcd, etcd: { externalCluster: { endpoints: ["http://127.0.0.1:2379"], etcdPrefix: k0s } } }`;
    await runOn(
        c3,
        `set -e; cd /var/lib/k0s; rm -rf etcd pki kubelet.conf kubelet/pki
        sed -i '/^  storage:/,/^ \\{0,2\\}[a-z]/{/^  storage:/d;/^   /d}' /etc/k0s/k0s.yaml
        sed -i 's#^spec:#&\\n  storage: ${storage}#' /etc/k0s/k0s.yaml
        systemd-run -q /usr/local/bin/etcd --data-dir /root/external-etcd
        systemctl start k0scontroller`,
    );
    await checks.expect("other-cluster", {
        seconds: 90,
        helper: [clusterUid],
        host: [ANY_UID],
        verify: ({ host }) => assert.notEqual(host.trim(), clusterUid),
    });
    await checks.expect("foreign-cluster", { seconds: 60, verify: (output) => assertFingerprints(output, 2) });
    await checks.expect("storage", {
        helperMachine: c3,
        seconds: 30,
        helper: ['"SingleNode": false', "externalCluster:"],
    });
    await runOn(c3, "systemctl stop k0scontroller");
}

/** c2 leaves etcd, and then the last controller is stopped. */
async function downToOneController(checks: Checks): Promise<void> {
    await kubectl(c1, `patch etcdmember c2 --type merge -p '{"spec": {"leave": true}}'`);
    await checks.expect("leave-in-progress", { seconds: 20, helper: [/^c2 +true /m, /^c1 +\S+ +True$/m] });
    await checks.expect("leave-in-progress", {
        seconds: 120,
        helper: [/^c2 +true +False$/m, /"name":"c1"/],
        verify: ({ helper }) => assert.doesNotMatch(helper, /"name":"c2"/),
    });
    await runOn(c1, "systemctl stop k0scontroller");
    await checks.expect("lone-controller", {
        node: c1,
        host: [/Active: (inactive|failed)/, "Stopped k0scontroller", /^\/var\/lib\/k0s\/etcd\/member\/snap\/db$/m],
    });
}

const BACKUP_CREATED = /^-rw------- .* \d{6,} .* \/root\/k0s_backup_\S+\.tar\.gz$/m;
const ANY_UID = /^[0-9a-f]{8}-[0-9a-f-]{27}$/m;

function assertContains(output: string, expected: Evidence): void {
    const missing = expected.filter((item) => (typeof item === "string" ? !output.includes(item) : !item.test(output)));
    assert.ok(missing.length === 0, `${missing.join(", ")} not found in:\n${output}`);
}

function assertQuorum({ helper }: CheckOutput): void {
    assert.doesNotMatch(helper, /NO QUORUM/);
}

/** Asserts that each machine printed one fingerprint, and that it is not the hash of empty input (e3b0c442…). */
function assertFingerprints({ helper, host }: CheckOutput, distinctCount: number): void {
    const fingerprints = (host + helper).match(/^(?!e3b0c442)[0-9a-f]{64}/gm) ?? [];
    assert.deepEqual([fingerprints.length, new Set(fingerprints).size], [2, distinctCount], host + helper);
}

/** Returns a pattern for the line that the runbook's shell function `etcd_members` must print for a voter. */
async function memberLine(machine: Machine): Promise<RegExp> {
    const id = await memberIdOf(machine, c1);
    const fields = `"ID":"${BigInt(`0x${id}`)}", ?"name":"${machine.name}", ?"peerURLs":..https://${machine.address}:2380`;
    return new RegExp(`^${id} ${fields}(?!.*isLearner)`, "m");
}

/** Returns the k0s version, escaped for a regular expression. */
async function versionPattern(machine: Machine): Promise<string> {
    return (await runOn(machine, "k0s version")).trim().replace(/[.+]/g, "\\$&");
}

/** Signals the etcd process that k0s supervises. */
async function signalEtcd(machine: Machine, signal: "STOP" | "CONT"): Promise<void> {
    await runOn(machine, `kill -${signal} "$(cat /run/k0s/etcd.pid)"`);
}
