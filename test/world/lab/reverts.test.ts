/** Kills three kinds of edit halfway and reverts each. One `pulumi up` without a refresh must restore service. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { withField } from "../../../provider/model/settings/config-fields";
import { balancerHooks } from "../support/example";
import { assertCluster, eventually } from "./checks";
import {
    addMachine,
    type DefaultCluster,
    defaultConfig,
    defaultProgram,
    releaseOf,
    timed,
    WITHOUT_PODS,
} from "./default-cluster";
import { describeOnDefaultCluster, upWithoutDrift } from "./default-suite";
import { cordonedNodes, jsonPath, kubectl } from "./inspect";
import { k0sUnderTest, type Lab } from "./lab";
import { claimsAndVolumes, startProvisioner } from "./local-path";
import {
    buildPostgresImages,
    c1,
    c2,
    c3,
    c4,
    c5,
    GATEWAY,
    type Machine,
    placeImage,
    readLabFile,
    runOn,
    w1,
    w2,
} from "./machines";
import { acceptsJoins, type NetworkBalancer, startNetworkBalancer } from "./network-balancer";
import { apply } from "./pods";
import { IMAGES } from "./postgres";

const TITLE = "killed edits that are reverted";
const CONTROLLERS = [c1, c2, c3] as const;
const WORKERS = [w1, w2];
const { LOCAL_PATH_BINARY: provisioner = "", LOCAL_PATH_MANIFEST: manifest = "" } = process.env;
/** The annotations and labels that stand for unfinished work. */
const OPEN_RECORD =
    /(pulumi-mke\/(cordoned|evict-taint|excluded-from-balancers|restarting|left-balancer|before-settings|pending-settings|move|workloads)|exclude-from-external-load-balancers)"/g;
const FLAG = "terminated-pod-gc-threshold";
/** The brackets keep the pattern from matching the shell that runs it. */
const FIND_FLAG = `pgrep -f '[-]-${FLAG}=777'`;

/** Asserts that the ledger is writing, and has every row that it has acknowledged on any worker. */
async function assertLedgerWorks(): Promise<void> {
    const since = Date.now() / 1000;
    const notes = await Promise.all(WORKERS.map((worker) => runOn(worker, "cat /srv/ledger/rows || true")));
    await eventually(120, async () => {
        const query = "exec ledger-0 -- sqlite3 -cmd '.timeout 60000' /data/db 'select t from rows'";
        const rows = (await kubectl(c1, query)).split("\n");
        assert.deepEqual(
            notes
                .join("")
                .split("\n")
                .filter((row) => !rows.includes(row)),
            [],
        );
        assert.ok(
            rows.some((row) => Number(row) > since),
            "the ledger is not writing",
        );
    });
}

function declareTests(lab: () => Lab): void {
    let balancer: NetworkBalancer;
    let cluster: DefaultCluster;
    let storage: string[];

    /** Applies the edit, and kills the run as soon as the command `until` has succeeded on all these machines. */
    async function killEdit(edit: Partial<DefaultCluster>, machines: readonly Machine[], until: string): Promise<void> {
        const { engine } = lab();
        const run = engine
            .up(defaultProgram({ ...cluster, ...edit }))
            .then(() => assert.fail("the run was not killed"));
        const moment = Promise.all(machines.map((machine) => runOn(machine, `until ${until}; do sleep 0.5; done`)));
        await timed("the killed run", () => Promise.race([moment, run]));
        lab().killRun();
        await assert.rejects(run, { name: "CommandError" });
        await engine.cancel();
    }

    async function revert(blank: readonly Machine[] = []): Promise<void> {
        await upWithoutDrift(lab(), "the revert", cluster);
        await assertCluster({ ...cluster, withoutKubelet: CONTROLLERS, blank });
        assert.deepEqual(await cordonedNodes(c1), []);
        assert.equal(await jsonPath(c1, "nodes", "{..taints}"), "");
        const objects = await kubectl(c1, "get nodes,namespaces,etcdmembers,controlnodes,leases -A -o json");
        assert.deepEqual(objects.match(OPEN_RECORD) ?? [], []);
        for (const machine of CONTROLLERS) assert.ok(await acceptsJoins(machine), `${machine.name} is still withdrawn`);
        await assertLedgerWorks();
        assert.deepEqual(await claimsAndVolumes(), storage);
    }

    before("starts the balancer", async () => {
        balancer = await startNetworkBalancer({ intervalSeconds: 2 });
    });
    after("stops the balancer", () => balancer.close());

    it("bootstraps a cluster with a local volume behind a load balancer", async () => {
        cluster = {
            controllers: CONTROLLERS,
            workers: WORKERS,
            release: await releaseOf(k0sUnderTest()),
            controlPlane: {
                ...WITHOUT_PODS,
                k0sConfig: await defaultConfig(GATEWAY),
                hooks: await balancerHooks(8),
            },
            pool: { drain: { rules: [{ volumes: "move" }] } },
        };
        await buildPostgresImages("", IMAGES, provisioner);
        await addMachine(w2);
        for (const worker of WORKERS) await placeImage(worker, IMAGES);
        balancer.group.register(...CONTROLLERS);
        await upWithoutDrift(lab(), "the bootstrap", cluster);
        await startProvisioner(manifest);
        await apply(c1, await readLabFile("ledger.yaml"));
        await kubectl(c1, "rollout status statefulset/ledger --timeout=300s");
        storage = await claimsAndVolumes();
    });

    it("reverts a shrink that was killed while its move had deleted the PersistentVolume", async () => {
        const source = await jsonPath(c1, "pod ledger-0", "{.spec.nodeName}");
        const isDeleted = "grep -m 1 DELETED <(k0s kubectl get pv --watch-only --output-watch-events 2>/dev/null)";
        await killEdit({ workers: WORKERS.filter(({ name }) => name !== source) }, [c1], isDeleted);
        assert.deepEqual(await cordonedNodes(c1), [source]);
        console.log(`lab: the killed run left\n${(await claimsAndVolumes()).join("")}`);
        await revert();
    });

    it("reverts a setting that was killed while the first controller ran with it", async () => {
        const path = ["spec", "controllerManager", "extraArgs", FLAG];
        const k0sConfig = withField({ ...(await defaultConfig(GATEWAY)) }, path, "777");
        await killEdit({ controlPlane: { ...cluster.controlPlane, k0sConfig } }, [c1], FIND_FLAG);
        await revert();
        for (const machine of CONTROLLERS) await runOn(machine, `! ${FIND_FLAG} && ! grep ${FLAG} /etc/k0s/k0s.yaml`);
    });

    it("reverts a replacement that was killed after two controllers had left the balancer", async () => {
        for (const machine of [c4, c5]) await addMachine(machine);
        balancer.group.register(c4, c5);
        await killEdit({ controllers: [c1, c4, c5] }, [c2, c3], "iptables -S INPUT | grep '9443.*REJECT'");
        await revert([c4, c5]);
    });
}

if (provisioner !== "" && manifest !== "") describeOnDefaultCluster(TITLE, CONTROLLERS, declareTests);
else console.log(`lab: skipped "${TITLE}", LOCAL_PATH_BINARY or LOCAL_PATH_MANIFEST is not set`);
