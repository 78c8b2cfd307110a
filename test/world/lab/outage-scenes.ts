/** The scenes of outages.test.ts. Each but the last leaves the cluster as it found it. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ApiWriter } from "./api-writer";
import { ADD_GHOST, BINARY, GHOST } from "./drift-changes";
import { etcdctl, jsonPath, k0sInvocationIds, memberIdOf } from "./inspect";
import type { Lab } from "./lab";
import { c1, c2, runOn } from "./machines";
import { declare, type Edit, editByHand, EVENT_TTL, K0S_YAML, MIB, QUOTA, run, up, WRITER } from "./outage-stack";

export interface OutageScene {
    readonly title: string;
    readonly controllers: 1 | 3;
    readonly play: (lab: Lab) => Promise<void>;
}

const MAX_OUTAGE_SECONDS = 180;
/** The variable bypasses the early check of the quota. */
const UP = `PULUMI_MKE_ALLOW_SETTING_CHANGE=${QUOTA} pulumi up`;
const API = "spec.api.extraArgs";
/** Nothing listens on this port of a lab machine. */
const CLOSED_URL = "https://127.0.0.1:1";
const WEBHOOK_PATH = "/etc/k0s/audit-webhook.json";
const POLICY_PATH = "/etc/k0s/audit-policy.json";
const asFile = (content: object) => ({ content: JSON.stringify(content), mode: "0644" });
const SMALL_QUOTA = { fields: { [QUOTA]: `${MIB}` } };
const BLOCKING_AUDIT: Edit = {
    fields: {
        [`${API}.audit-webhook-mode`]: "blocking-strict",
        [`${API}.audit-webhook-config-file`]: WEBHOOK_PATH,
        [`${API}.audit-policy-file`]: POLICY_PATH,
    },
    inputs: {
        files: {
            [POLICY_PATH]: asFile({ apiVersion: "audit.k8s.io/v1", kind: "Policy", rules: [{ level: "Metadata" }] }),
            [WEBHOOK_PATH]: asFile({
                apiVersion: "v1",
                kind: "Config",
                clusters: [{ name: "audit", cluster: { server: CLOSED_URL } }],
                contexts: [{ name: "audit", context: { cluster: "audit" } }],
                "current-context": "audit",
            }),
        },
    },
};

/** With `afterKill`, the run is killed once a controller has restarted, and that program runs next. */
function outage(name: string, controllers: 1 | 3, edit: Edit, afterKill?: "same" | "reverted"): OutageScene {
    const ending = afterKill === undefined ? "" : `, after a kill, by the ${afterKill} program`;
    const title = `rolls back ${name} on ${controllers === 1 ? "the only controller" : "one of three"}${ending}`;
    const play = async (lab: Lab): Promise<void> => {
        const started = await k0sInvocationIds(lab.controllers);
        const countRestarted = async (): Promise<number> =>
            (await k0sInvocationIds(lab.controllers)).filter((id) => !started.includes(id)).length;
        const options = { pauseMs: 1000, user: WRITER, paddingBytes: 10_000 };
        const writers = await Promise.all(
            lab.controllers.map((machine) => ApiWriter.start(c1, () => [machine], options)),
        );
        try {
            await declare(lab, edit);
            const start = lab.output.length;
            let running = run(lab, `${UP} --skip-preview`);
            if (afterKill !== undefined) {
                while (!/restarting k0s … done/.test(lab.output.slice(start)))
                    assert.equal(await Promise.race([running, sleep(100)]), undefined, "the run restarted nothing");
                lab.killRun();
                await running;
                await lab.engine.cancel();
                if (afterKill === "reverted") await declare(lab);
                running = run(lab, UP);
            }
            const { status, output } = await running;
            assert.match(output, /old settings were restored/);
            assert.equal(status === 0, afterKill === "reverted");
            if (status !== 0) assert.match(output, new RegExp(`The program changed [^:]*${name}`));
        } finally {
            await Promise.all(writers.map((writer) => writer.stop()));
        }
        const gaps = writers.map(({ stats }) => Math.round(stats.longestGap));
        console.log(`lab: ${title}: seconds without a write, by controller: ${gaps.join(", ")}`);
        assert.equal((await runOn(c1, etcdctl("alarm list"))).trim(), "");
        assert.equal(await countRestarted(), 1);
        await declare(lab);
        if (afterKill !== "reverted") await withoutRestart(lab, () => up(lab));
        assert.ok(Math.max(...gaps) < MAX_OUTAGE_SECONDS);
    };
    return { title, controllers, play };
}

async function withoutRestart(lab: Lab, action: () => Promise<string>): Promise<string> {
    const started = await k0sInvocationIds(lab.controllers);
    const output = await action();
    assert.deepEqual(await k0sInvocationIds(lab.controllers), started);
    return output;
}

export const OUTAGE_SCENES: readonly OutageScene[] = [
    outage("quota-backend-bytes", 1, SMALL_QUOTA),
    outage(
        "enable-admission-plugins",
        1,
        { fields: { [`${API}.enable-admission-plugins`]: "AlwaysDeny" } },
        "reverted",
    ),
    // etcd exits if a variable repeats one of its flags.
    outage("environment", 1, { inputs: { environment: { ETCD_NAME: "other" } } }),
    outage("quota-backend-bytes", 3, SMALL_QUOTA, "same"),
    outage("max-request-bytes", 3, { fields: { "spec.storage.etcd.extraArgs.max-request-bytes": "4096" } }),
    outage("authorization-mode", 3, { fields: { [`${API}.authorization-mode`]: "AlwaysDeny" } }),
    outage("audit", 3, BLOCKING_AUDIT),
    {
        title: "a refresh prints a dead fourth voter and another version of k0s on a disk",
        controllers: 3,
        async play(lab) {
            await runOn(c1, ADD_GHOST);
            await runOn(c2, `v=$(k0s version) && LC_ALL=C sed -i.old "s/$v/\${v%?}9/g" ${BINARY}`);
            const { status, output } = await run(lab, "pulumi refresh --expect-no-changes");
            await runOn(c2, `mv ${BINARY}.old ${BINARY}`);
            await runOn(c1, etcdctl(`member remove ${await memberIdOf({ name: "ghost", address: GHOST }, c1)}`));
            assert.match(output, new RegExp(`warning: .*${GHOST}`));
            assert.match(output, /warning: .*binary \S+ is v\S+9, but/);
            assert.notEqual(status, 0);
        },
    },
    {
        title: "a label is applied without a restart beside a manual edit",
        controllers: 3,
        async play(lab) {
            await editByHand(c1, { [EVENT_TTL]: "2h" });
            await declare(lab, { labels: { team: "a" } });
            const output = await withoutRestart(lab, () => up(lab, ""));
            await runOn(c1, `grep -q 'event-ttl: 2h' ${K0S_YAML}`);
            await editByHand(c1, { [EVENT_TTL]: "1h" });
            assert.match(output, /warning: .*(\n.*)?event-ttl/);
            assert.equal(await jsonPath(c1, "node c1", "{.metadata.labels.team}"), "a");
        },
    },
    {
        title: "a declared quota that the database has outgrown causes a warning and no restart",
        controllers: 3,
        async play(lab) {
            for (const machine of lab.controllers)
                await editByHand(machine, { [QUOTA]: `${256 * MIB}` }, { restarts: true });
            await runOn(c1, `for n in $(seq 64); do yes | head -c ${MIB} | ${etcdctl("put /filler/$n")}; done`);
            await declare(lab, { labels: { team: "b" } });
            for (const flags of ["", "--refresh --skip-preview"])
                assert.match(
                    await withoutRestart(lab, () => up(lab, flags)),
                    /warning: .*quota[^]*quota-backend-bytes/,
                );
            assert.equal(await jsonPath(c1, "node c1", "{.metadata.labels.team}"), "b");
        },
    },
];
