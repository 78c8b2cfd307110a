/** Runs the shell steps of the CI workflows in examples/ec2-nodes. A local folder stands in for S3. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { parse } from "yaml";
import { AGE_HEADER } from "../../../provider/adapters/local/age";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import { allEnded, killProcess } from "../../world/support/engine-processes";
import { skipWithout } from "../../world/support/prerequisites";
import { root } from "../../world/support/root";
import { SHORT_LOCKS } from "../../world/support/short-locks";
import { installed, sharedInputs } from "../e2e/edits";
import { assertUnlocked, at, CUT_SHORT, pending, runs } from "../e2e/ends";
import { describeEngine } from "../e2e/scene";
import { textOf } from "../../world/support/example";

type Env = Readonly<Record<string, string>>;
type JobName = "preview" | "up";
/** Runs a script with `sh`, and returns its exit status. */
type Shell = (script: string) => Promise<{ readonly status: number | null }>;

interface Inputs {
    readonly unlock?: boolean;
    readonly remove_unreachable?: string;
    readonly accept_degraded?: string;
    readonly replace?: string;
}

interface GitHubJob {
    readonly concurrency: { readonly group: string; readonly "cancel-in-progress": boolean };
    readonly "runs-on": readonly string[];
    readonly "timeout-minutes"?: number;
    readonly steps: readonly {
        readonly run?: string;
        readonly if?: string;
        readonly env?: Env;
        readonly "timeout-minutes"?: number;
    }[];
}

interface GitLabJob {
    readonly resource_group: string;
    readonly interruptible: boolean;
    readonly tags: readonly string[];
    readonly timeout?: string;
    readonly variables?: Env;
    readonly script: readonly string[];
    readonly after_script?: readonly string[];
}

const { jobs: GITHUB, defaults } = parse(textOf("ec2-nodes", ".github/workflows/pulumi.yml")) as {
    readonly jobs: Record<JobName, GitHubJob>;
    readonly defaults?: { readonly run: { readonly shell?: string } };
};
const GITLAB = parse(textOf("ec2-nodes", ".gitlab-ci.yml")) as Record<JobName, GitLabJob> & {
    readonly variables: Readonly<Record<string, string | { readonly expand?: boolean }>>;
};

/** `aws s3 cp`, from standard input or with the one filter that the workflows use. */
const AWS = `to=$RUNNER/\${4#s3://}
[ "$1 $2" = "s3 cp" ] && [ -d "$RUNNER/bucket" ] || exit 1
mkdir -p "\${to%/*}"
[ "$3" = - ] && exec cat >"$to"
[ "$5 $6 $7 $8" = "--recursive --exclude * --include" ] && [ -d "$3" ] || exit 1
find "$3" -type f -name "$9" -exec cp {} "$to" ';'`;

const quote = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

class Runner {
    readonly folder = mkdtempSync(join(tmpdir(), "pulumi-mke-runner-"));
    private jobId = 0;

    constructor(private readonly shell: Shell) {
        for (const name of ["bin", "bucket"]) mkdirSync(this.file(name));
        this.install({ aws: AWS, npm: "", git: "" });
    }

    file(name: string): string {
        return join(this.folder, name);
    }

    read(name: string): string {
        return existsSync(this.file(name)) ? readFileSync(this.file(name), "utf8") : "";
    }

    /** Puts these scripts first on the steps' PATH. */
    install(scripts: Env): void {
        for (const [name, text] of Object.entries(scripts))
            writeFileSync(this.file(`bin/${name}`), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    }

    /** Returns whether the job succeeded. */
    async github(job: JobName, inputs: Inputs = {}): Promise<boolean> {
        const expand = (text: string): string =>
            text.replace(/\$\{\{ inputs\.(\w+) }}/g, (_, name: keyof Inputs) => String(inputs[name] ?? ""));
        const RUNNER_TEMP = mkdtempSync(this.file("temp-"));
        const GITHUB_ENV = this.file("env");
        writeFileSync(GITHUB_ENV, "");
        let isOk = true;
        for (const { run, env = {}, if: condition = "success()" } of GITHUB[job].steps) {
            const conditions: Record<string, boolean> = {
                "success()": isOk,
                "always()": true,
                "inputs.unlock": isOk && inputs.unlock === true,
            };
            if (run === undefined || !(conditions[condition] ?? assert.fail(condition))) continue;
            const expanded = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, expand(value)]));
            const exported = [...this.read("env").matchAll(/^(\w+)=(.*)$/gm)].map(
                ([, name = "", value = ""]) => [name, value] as const,
            );
            const all = { RUNNER_TEMP, GITHUB_ENV, ...Object.fromEntries(exported), ...expanded };
            if (!(await this.step(expand(run), all, defaults?.run.shell === "bash"))) isOk = false;
        }
        rmSync(RUNNER_TEMP, { recursive: true });
        return isOk;
    }

    async gitlab(
        job: JobName,
        { unlock = false, remove_unreachable = "", accept_degraded = "", replace = "" }: Inputs = {},
    ): Promise<boolean> {
        const { PULUMI_HOME: home } = GITLAB.variables;
        this.jobId += 1;
        const env = {
            ...(typeof home === "string" && { PULUMI_HOME: this.file(home.replace("$CI_JOB_ID", `${this.jobId}`)) }),
            CI_PIPELINE_SOURCE: "web",
            UNLOCK: `${unlock}`,
            PULUMI_MKE_REMOVE_UNREACHABLE: remove_unreachable,
            PULUMI_MKE_ACCEPT_DEGRADED: accept_degraded,
            REPLACE_URNS: replace,
        };
        const { script, after_script = [] } = GITLAB[job];
        const isOk = await this.step(script.join("\n"), env);
        await this.step(after_script.join("\n"), { ...env, CI_JOB_STATUS: isOk ? "success" : "failed" });
        return isOk;
    }

    /** The file `pid` names the step's entry process, which alone receives the signal of a cancellation. */
    private async step(script: string, env: Env, hasPipefail = true): Promise<boolean> {
        writeFileSync(this.file("step"), script);
        const all = { RUNNER: this.folder, BACKUP_BUCKET: "bucket", GITHUB_STEP_SUMMARY: this.file("summary"), ...env };
        const { status } = await this.shell(
            `export ${Object.entries(all)
                .map(([name, value]) => `${name}=${quote(value)}`)
                .join(" ")}
            echo $$ >"$RUNNER/pid"; PATH=$RUNNER/bin:$PATH exec bash -e${hasPipefail ? "o pipefail" : ""} "$RUNNER/step" >&2`,
        );
        return status === 0;
    }
}

describe("the CI workflows of ec2-nodes", () => {
    it("never cancel a running up, and keep previews in another group", () => {
        assert.deepEqual([GITHUB.up.concurrency["cancel-in-progress"], GITLAB.up.interruptible], [false, false]);
        assert.notEqual(GITHUB.up.concurrency.group, GITHUB.preview.concurrency.group);
        assert.notEqual(GITLAB.up.resource_group, GITLAB.preview.resource_group);
    });

    it("keep pull requests off the runners of prod", () => {
        const shared = (one: readonly string[], other: readonly string[]) =>
            one.every((label) => other.includes(label)) || other.every((label) => one.includes(label));
        assert.equal(shared(GITHUB.up["runs-on"], GITHUB.preview["runs-on"]), false);
        assert.equal(shared(GITLAB.up.tags, GITLAB.preview.tags), false);
    });

    it("end the update early enough to upload its backups before the job's timeout", () => {
        const minutesOf = (duration = ""): number => {
            const [, hours = 0, minutes = 0] = /^(?=.)(?:(\d+)h)?(?:(\d+)m)?$/.exec(duration) ?? assert.fail(duration);
            return Number(hours) * 60 + Number(minutes);
        };
        const { timeout, variables = {} } = GITLAB.up;
        const scripts =
            minutesOf(variables["RUNNER_SCRIPT_TIMEOUT"]) + minutesOf(variables["RUNNER_AFTER_SCRIPT_TIMEOUT"]);
        assert.ok(scripts < minutesOf(timeout));
        const update = GITHUB.up.steps.find(({ run }) => run?.includes("pulumi up"));
        assert.ok((update?.["timeout-minutes"] ?? Infinity) + 15 <= (GITHUB.up["timeout-minutes"] ?? 0));
    });

    it("do not let GitLab expand a list of hosts or URNs", () => {
        for (const name of ["PULUMI_MKE_REMOVE_UNREACHABLE", "PULUMI_MKE_ACCEPT_DEGRADED", "REPLACE_URNS"])
            assert.equal(objectOrEmpty(GITLAB.variables[name])["expand"], false, name);
    });

    for (const service of ["github", "gitlab"] as const) {
        describe(`on ${service}, with a stand-in for Pulumi`, function () {
            this.timeout("1m");
            const [UP, CLEAR] = ["up --refresh", "refresh --clear-pending-creates"];
            let runner: Runner;
            const calls = (): string[] => runner.read("calls").split("\n").slice(0, -1);
            const stored = (): string[] => readdirSync(runner.file("bucket/prod")).sort();
            const installPulumi = (up: string): void =>
                runner.install({ pulumi: `echo "$1 $2" >>calls; [ "$1" != up ] || { ${up}; }` });
            const BACK_UP = "mkdir backups; touch backups/a.tar.gz.age backups/b.tar.gz backups/.c.partial";

            beforeEach(() => {
                const env = { PATH: process.env["PATH"], PULUMI_STACK: "prod" };
                runner = new Runner(async (script) => spawnSync("sh", ["-c", script], { cwd: runner.folder, env }));
            });
            afterEach(() => rmSync(runner.folder, { recursive: true }));

            it("upload only encrypted backups, and then clear pending creates", async () => {
                installPulumi(BACK_UP);
                assert.ok(await runner[service]("up"));
                assert.deepEqual(calls(), [UP, CLEAR]);
                assert.deepEqual(stored(), ["a.tar.gz.age", "last-run"]);
            });

            it("upload the backups of a failed up, and keep its pending creates", async () => {
                installPulumi(`${BACK_UP}; exit 1`);
                assert.equal(await runner[service]("up"), false);
                assert.deepEqual(calls(), [UP]);
                assert.deepEqual(stored(), ["a.tar.gz.age", "last-run"]);
            });

            it("fail without an up if the bucket is missing, and after it if the upload fails", async () => {
                installPulumi(`${BACK_UP}; rm -r bucket`);
                assert.deepEqual([await runner[service]("up"), await runner[service]("up")], [false, false]);
                assert.deepEqual(calls(), [UP]);
            });

            it("unlock the stack on request, and pass the dead hosts on as text", async () => {
                const hosts = `10.0.0.1, "$(echo a)" '\`echo b\`'; c`;
                installPulumi('printf %s "$PULUMI_MKE_REMOVE_UNREACHABLE" >hosts');
                assert.ok(await runner[service]("up", { unlock: true, remove_unreachable: hosts }));
                assert.deepEqual([calls(), runner.read("hosts")], [["cancel --yes", UP, CLEAR], hosts]);
            });

            it("pass the nodes to accept on as text", async () => {
                const nodes = `w1,"$(echo a)" '\`echo b\`'; c`;
                installPulumi('printf %s "$PULUMI_MKE_ACCEPT_DEGRADED" >nodes');
                assert.ok(await runner[service]("up", { accept_degraded: nodes }));
                assert.equal(runner.read("nodes"), nodes);
            });

            it("pass each URN to replace on as one argument, and none by default", async () => {
                const urn = "urn:pulumi:prod::k0s::mke:index:ControlPlane$aws:ec2/instance:Instance::c1";
                const text = `a  "$(echo b)" '\`echo c\`'; \\d & * --target e`;
                installPulumi(`shift 4; for word; do printf '%s\\n' "$word"; done >words`);
                for (const [replace, urns] of [
                    ["", []],
                    [urn, [urn]],
                    [`${urn}, ${text},*`, [urn, text, "*"]],
                ] as const) {
                    assert.ok(await runner[service]("up", { replace }));
                    assert.equal(runner.read("words"), urns.map((one) => `--replace=${one}\n`).join(""));
                }
            });

            it("leave no saved token on the runner, even if the job fails", async () => {
                for (const [job, status] of [
                    ["up", 0],
                    ["up", 1],
                    ["preview", 1],
                ] as const) {
                    const save =
                        'home=${PULUMI_HOME:-$RUNNER/.pulumi}; mkdir -p "$home"; touch "$home/credentials.json"';
                    runner.install({ pulumi: `${save} && echo "$home" >home; exit ${status}` });
                    assert.equal(await runner[service](job), status === 0);
                    assert.ok(runner.read("home").startsWith(runner.folder));
                    assert.equal(existsSync(runner.read("home").trim()), false, job);
                }
            });

            it("fail if the preview fails", async () => {
                runner.install({ pulumi: 'echo "$1 $2" >>calls; exit 1' });
                assert.deepEqual([await runner[service]("preview"), calls()], [false, ["preview --refresh"]]);
            });
        });
    }
});

describe("every example workflow", () => {
    const testedCli = /CLI (\d+\.\d+\.\d+)/.exec(readFileSync(join(root, "docs/getting-started.md"), "utf8"))?.[1];
    for (const [example, file] of [
        ["ec2-nodes", ".github/workflows/pulumi.yml"],
        ["ec2-nodes", ".gitlab-ci.yml"],
        ["drift-job", ".github/workflows/drift.yml"],
        ["drift-job", ".gitlab-ci.yml"],
        ["pull-request", ".github/workflows/preview.yml"],
    ] as const) {
        it(`pins the tested CLI, and gives it a home for one job: ${example}/${file}`, () => {
            const text = textOf(example, file);
            const installs = text.matchAll(
                /pulumi\/(?:actions@v\d+\s+with: { pulumi-version: |pulumi(?:-nodejs)?:)?([\d.]*)/g,
            );
            assert.deepEqual(new Set([...installs].map(([, version]) => version)), new Set([testedCli]));
            assert.match(text, /PULUMI_HOME[:=].*(RUNNER_TEMP|runner\.temp|CI_JOB_ID)/);
        });

        it(`does not bury the provider's diagnostics under --diff: ${example}/${file}`, () => {
            assert.doesNotMatch(textOf(example, file), /--diff/);
        });
    }
});

describeEngine(
    "the GitHub workflow of ec2-nodes",
    (start) => {
        let folder = "";
        afterEach(() => rmSync(folder, { recursive: true, force: true }));

        it("replaces a controller, and finishes a cancelled replacement in the job that unlocks the stack @long", async function () {
            skipWithout(this, "pulumi-language-nodejs", "bash");
            // GitHub kills a cancelled step 10 s after its signal, long before a real join ends.
            const show = (text: string): void => {
                if (text.includes("^C received")) engine.processes().forEach(killProcess);
            };
            const scene = await start(["c2", "c3", "c4"], {
                flapNewNodes: false,
                engine: { preload: [SHORT_LOCKS], show },
            });
            const { sim, engine } = scene;
            const runner = new Runner((script) => engine.shell(script));
            ({ folder } = runner);
            const shared = { ...sharedInputs(scene), timeouts: {} };
            const cluster = { controllers: [sim.getHost("c1").address], connection: shared.connection };
            const backup = { directory: "backups", passphrase: "correct horse battery staple" };
            /** Every job starts from a clean checkout. */
            const checkOut = async (name: string): Promise<void> => {
                const args = JSON.stringify({ ...shared, cluster, backup, host: sim.getHost(name).address });
                await engine.saveProgram(`new (require("pulumi-mke").MkeControllerNode)("controller", ${args});`);
                await engine.shell("rm -rf backups");
            };
            const backups = (): string[] =>
                readdirSync(runner.file("bucket/test")).filter((name) => name !== "last-run");
            sim.addJoinedNode("c2", "controller+worker");
            await checkOut("c2");
            assert.equal((await engine.shell("pulumi up --yes --skip-preview >&2")).status, 0);

            await checkOut("c3");
            assert.ok(await runner.github("preview"));
            assert.match(runner.read("summary"), /ERASED/);
            assert.ok(await runner.github("up"));
            assert.deepEqual([sim.memberNames(), backups().length], [["c1", "c3"], 3]);

            await checkOut("c4");
            at(sim, runs("c4", "install-service"), () => process.kill(Number(runner.read("pid")), "SIGINT"));
            assert.equal(await runner.github("up"), false);
            await allEnded(engine);
            assert.equal(backups().length, 4);

            await checkOut("c4");
            assert.equal(await runner.github("up"), false);
            assert.match(engine.output.join(""), /stack is currently locked/);
            assert.deepEqual(await pending(engine), ["creating controller"]);

            assert.ok(await runner.github("up", { unlock: true }));
            assert.deepEqual([sim.memberNames(), installed(scene)], Array(2).fill(["c1", "c4"]));
            assert.deepEqual(await pending(engine), []);
            assertUnlocked(sim);
            for (const name of backups()) assert.ok(runner.read(`bucket/test/${name}`).startsWith(AGE_HEADER), name);
        });
    },
    CUT_SHORT,
);
