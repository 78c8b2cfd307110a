/** A chart in `k0sConfig` takes over a release of `helm install`. Needs a statically linked `helm` on PATH. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { withField } from "../../../provider/model/settings/config-fields";
import { CHARTS_PATH } from "../../../provider/model/settings/helm";
import { findBinary } from "../support/server-process";
import { eventually } from "./checks";
import {
    type DefaultCluster,
    defaultConfig,
    defaultProgram,
    type Release,
    releaseOf,
    WITHOUT_PODS,
} from "./default-cluster";
import { describeOnDefaultCluster, timedUp, upWithoutDrift } from "./default-suite";
import { jsonPath, kubectl } from "./inspect";
import { k0sUnderTest } from "./lab";
import { c1, readLabFile, runOn, upload, w1, writeFileCommand } from "./machines";

const TITLE = "taking over a Helm release";
const HELM = findBinary("helm");
const CHART = "/opt/db";

const helm = (args: string) => runOn(c1, `/opt/helm --kubeconfig /var/lib/k0s/pki/admin.conf ${args}`);
const describeClaim = () => jsonPath(c1, "pvc db", "{.metadata.uid} {.status.phase} {.metadata.deletionTimestamp}");
const chartFields = (field: string) => jsonPath(c1, "-n kube-system charts", `{.items[*].${field}}`);

if (HELM === undefined) console.log(`lab: skipped "${TITLE}", there is no helm on PATH`);
else
    describeOnDefaultCluster(TITLE, [c1], (lab) => {
        let release: Release;
        let claim: string;

        async function cluster(
            chartname?: string,
            inputs: DefaultCluster["controlPlane"] = {},
        ): Promise<DefaultCluster> {
            // A forced upgrade replaces each object, which the API server refuses for a bound claim.
            const chart = { name: "db", namespace: "default", chartname, version: "1.0.0", forceUpgrade: false };
            const k0sConfig = withField({ ...(await defaultConfig()) }, CHARTS_PATH, chartname && [chart]);
            const controlPlane = { ...WITHOUT_PODS, k0sConfig, ...inputs } as const;
            return { controllers: [c1], workers: [w1], release, controlPlane };
        }

        async function assertIntact(revision: number): Promise<void> {
            assert.match(await helm("status db"), new RegExp(`STATUS: deployed\\s+REVISION: ${revision}\\b`));
            assert.equal(await describeClaim(), claim);
            await eventually(120, async () =>
                assert.equal(await kubectl(c1, "exec deployment/db -- busybox cat /data/row"), "precious\n"),
            );
        }

        it("installs a release with a claim through the helm CLI", async () => {
            release = await releaseOf(k0sUnderTest());
            await upWithoutDrift(lab(), "the bootstrap", await cluster());
            await upload(c1, HELM, "/opt/helm");
            await runOn(c1, `chmod +x /opt/helm && mkdir -p ${CHART}/templates`);
            await runOn(c1, writeFileCommand(`${CHART}/Chart.yaml`, "apiVersion: v2\nname: db\nversion: 1.0.0\n"));
            await runOn(c1, writeFileCommand(`${CHART}/templates/db.yaml`, await readLabFile("helm.yaml")));
            await helm(`install db ${CHART} --wait`);
            await eventually(120, () => kubectl(c1, "exec deployment/db -- sh -c 'echo precious > /data/row'"));
            claim = await describeClaim();
            await assertIntact(1);
        });

        it("announces the takeover in the live preview", async () => {
            const program = defaultProgram(await cluster("/opt/missing"));
            const output = await lab().outputDuring(() => lab().engine.preview(program));
            assert.match(output, /takes over the existing Helm release default\/db/);
            assert.equal(await chartFields("metadata.name"), "");
        });

        it("keeps the release when a wrong chart path is rolled back", async () => {
            await assert.rejects(
                timedUp(lab(), "the wrong path", await cluster("/opt/missing", { timeouts: { ready: 120 } })),
                /path not found[^]*the cluster works again.*\n.*default\/db stays installed/,
            );
            assert.deepEqual(
                [await chartFields("status.releaseName"), await chartFields("metadata.finalizers")],
                ["db", ""],
            );
            await assertIntact(1);
        });

        it("keeps the release when the edit is reverted", async () => {
            await upWithoutDrift(lab(), "the revert", await cluster());
            assert.equal(await chartFields("metadata.name"), "");
            await assertIntact(1);
        });

        it("upgrades the release in a correct takeover", async () => {
            await upWithoutDrift(lab(), "the takeover", await cluster(CHART));
            await assertIntact(2);
        });

        it("keeps the release when the program then drops the chart, and prints how to uninstall it", async () => {
            const reverted = await cluster();
            const output = await lab().outputDuring(() => upWithoutDrift(lab(), "the removal", reverted));
            assert.equal(await chartFields("metadata.name"), "");
            await assertIntact(2);
            await helm(/`helm (-n default uninstall db)`/.exec(output)?.[1] ?? assert.fail(output));
            assert.equal((await helm("list -q")).trim(), "");
        });
    });
