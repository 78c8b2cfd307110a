/**
 * Hosts that forbid port forwarding, accept only user certificates, present host certificates, and have `use_pty`,
 * umask 077 and a noexec /tmp. The last test compares the speed with that of the built-in client and port forwarding.
 */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, it } from "mocha";
import type { ConnectionArgs } from "pulumi-mke";
import { pulumiMke } from "../../cli/command";
import { assertCluster, eventually, waitForOutput } from "./checks";
import { Hardening } from "./hardening";
import { describeOnOwnLab, folderOfSuite, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, c3, c4, type Machine, runOn, w1, w2, w3 } from "./machines";
import { joinManually } from "./manual-join";
import { apply, readyPodsOf } from "./pods";

const ADOPTED = [c1, c2, c3, w1, w2];
const MACHINES = [...ADOPTED, c4, w3];
const VOLUME = "/srv/volumes/db";

const DATABASE = `
apiVersion: v1
kind: PersistentVolume
metadata: { name: db }
spec:
  capacity: { storage: 10Mi }
  accessModes: [ReadWriteOnce]
  local: { path: ${VOLUME} }
  nodeAffinity:
    required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [w1] }] }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db, namespace: default }
spec:
  serviceName: db
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db } }
    spec:
      automountServiceAccountToken: false
      containers:
        - { name: app, image: lab-app:1, imagePullPolicy: Never, volumeMounts: [{ name: data, mountPath: /data }] }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Mi } } }`;

/** The directory's mode would differ if the login's umask applied to the copy. */
const DESCRIBE_VOLUME = `cd ${VOLUME} && stat -c '%n %a' . data && sha256sum data`;

describeOnOwnLab("hardened hosts", { controllers: [c1, c2, c3] }, (lab) => {
    const folder = folderOfSuite("lab-hardened");
    let hardening: Hardening;
    let hardened: ConnectionArgs;
    let third = c3;
    let workers = [w1, w2];

    /** Returns the seconds that the command took. */
    async function pulumi(command: string): Promise<number> {
        const start = performance.now();
        assert.equal(await lab().pulumi(command), 0);
        return (performance.now() - start) / 1000;
    }

    async function up(connection: ConnectionArgs, flags = ""): Promise<number> {
        const controllers = [c1, c2, third];
        lab().controllers.splice(0, Infinity, ...controllers);
        const cluster = { controllers: controllers.map(({ address }) => address) };
        const inputs = { connection, cluster, drain: { rules: [{ volumes: "move" as const }] } };
        await lab().placeImage(third);
        await lab().saveProgram({ controllers, workers, controllerInputs: inputs, workerInputs: inputs });
        return pulumi(`up ${flags}`);
    }

    async function replaceThirdController(connection: ConnectionArgs, flags = ""): Promise<number> {
        const old = third;
        third = old === c3 ? c4 : c3;
        const seconds = await up(connection, flags);
        await assertCluster({ controllers: [c1, c2, third], workers, blank: [old] });
        return seconds;
    }

    async function inspect(connection: object): Promise<{ code: number; output: string }> {
        const file = join(folder, "hosts.yaml");
        const [controllers, workerHosts] = [[c1, c2, third], workers].map((list) => list.map(({ address }) => address));
        await writeFile(file, JSON.stringify({ connection, controllers, workers: workerHosts }));
        const { code, stdout, stderr } = await pulumiMke(["inspect", file]);
        console.log(stdout + stderr);
        return { code, output: stdout + stderr };
    }

    before("joins the nodes manually, and hardens all machines", async () => {
        for (const machine of [c4, w2, w3]) await bootMachine(machine);
        await lab().placeImage(...MACHINES);
        const k0s = k0sUnderTest().localPath;
        for (const machine of [c2, c3]) await joinManually(machine, c1, { k0s });
        await Promise.all(workers.map((machine) => joinManually(machine, c1, { k0s, isWorker: true })));
        hardening = new Hardening(folder);
        for (const machine of MACHINES) await hardening.apply(machine);
        hardened = { openSsh: { configFile: hardening.configFile, client: true }, tunnel: "command" };
    });

    it("are inspected after following the errors to both inputs", async () => {
        const { configFile } = hardening;
        assert.match((await inspect({ openSsh: { configFile } })).output, /client: true/);
        assert.match((await inspect({ openSsh: { configFile, client: true } })).output, /connection\.tunnel/);
        assert.doesNotMatch((await inspect(hardened)).output, /client: true|connection\.tunnel|unreachable/);
    });

    it("are adopted without a restart", async () => {
        const starts = await k0sStartTimes(ADOPTED);
        await up(hardened);
        assert.deepEqual(await k0sStartTimes(ADOPTED), starts);
        await assertCluster({ controllers: [c1, c2, c3], workers });
    });

    it("replace a controller", async () => {
        await replaceThirdController(hardened);
    });

    it("show no change after both certificates were renewed", async () => {
        hardening.renewUserCertificate();
        for (const machine of MACHINES) await hardening.renewHostCertificate(machine);
        await pulumi("refresh --expect-no-changes --skip-preview");
        await up(hardened, "--expect-no-changes --skip-preview");
    });

    it("replace a worker, whose volume moves", async () => {
        await runOn(w1, `mkdir -p ${VOLUME} && head -c 3000000 /dev/urandom >${VOLUME}/data`);
        const content = await runOn(w1, DESCRIBE_VOLUME);
        await apply(c1, DATABASE);
        await eventually(120, async () => assert.equal((await readyPodsOf(c1, "db"))[0]?.node, "w1"));
        workers = [w2, w3];
        await up(hardened);
        await assertCluster({ controllers: [c1, c2, third], workers, blank: [w1] });
        const [pod] = await readyPodsOf(c1, "db");
        const target = workers.find(({ name }) => name === pod?.node) ?? assert.fail("the database does not run");
        assert.equal(await runOn(target, DESCRIBE_VOLUME), content);
    });

    it("have no drift, and no relay that stays behind", async () => {
        await pulumi("refresh --skip-preview");
        for (const { name } of [c1, c2, third, ...workers])
            assert.deepEqual((await lab().engine.outputsOf(name))["drift"], [], name);
        for (const machine of MACHINES) await waitForOutput(10, machine, "pgrep -a -u lab 'bash|cat' || true", "");
    });

    it("switch to the built-in client and back without a restart, which is timed", async () => {
        const builtIn = { connection: { ...lab().connection, user: "plain" }, ...emptyTimes() };
        const bothInputs = { connection: hardened, ...emptyTimes() };
        // This order cancels a steady change in the machine's load.
        for (const { connection, refreshes, replacements } of [builtIn, bothInputs, bothInputs, builtIn]) {
            const nodes = [c1, c2, third, ...workers];
            const starts = await k0sStartTimes(nodes);
            await up(connection, "--skip-preview");
            assert.deepEqual(await k0sStartTimes(nodes), starts);
            for (let round = 0; round < 3; round += 1) refreshes.push(await pulumi("refresh --skip-preview"));
            replacements.push(await replaceThirdController(connection, "--skip-preview"));
        }
        for (const step of ["refreshes", "replacements"] as const) {
            const [base, times] = [builtIn[step], bothInputs[step]];
            const ratio = (median(times) / median(base)).toFixed(2);
            console.log(`lab: ${step}: built-in ${format(base)}; both inputs ${format(times)}; ratio ${ratio}`);
        }
    });
});

function k0sStartTimes(machines: readonly Machine[]): Promise<string[]> {
    const show = "systemctl show --property=ActiveEnterTimestampMonotonic k0scontroller k0sworker";
    return Promise.all(machines.map((machine) => runOn(machine, show)));
}

function emptyTimes(): Record<"refreshes" | "replacements", number[]> {
    return { refreshes: [], replacements: [] };
}

/** For an even number of samples. */
function median(samples: readonly number[]): number {
    const [lower = NaN, upper = NaN] = samples.toSorted((a, b) => a - b).slice(samples.length / 2 - 1);
    return (lower + upper) / 2;
}

function format(seconds: readonly number[]): string {
    return `${seconds.map((value) => value.toFixed(1)).join(", ")} s`;
}
