/** Tests controller replacements and restarts behind a load balancer with one address per zone. */
import assert from "node:assert/strict";
import { after, before, it } from "mocha";
import { type K0sConfig, MkeControlPlane, type MkeControlPlaneArgs } from "pulumi-mke";
import { balancerHooks } from "../support/example";
import { ApiWriter } from "./api-writer";
import { assertCluster, eventually } from "./checks";
import { timed } from "./default-cluster";
import { kubectl } from "./inspect";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import {
    addGatewayAddress,
    c1,
    c2,
    c3,
    c4,
    c5,
    c6,
    CONTROLLER_FLAGS,
    type Machine,
    machineAt,
    runOn,
} from "./machines";
import { acceptsJoins, type NetworkBalancer, servesReadyz, startNetworkBalancer } from "./network-balancer";

const API_HOST_NAME = "api.lab.test";
/** The balancer's addresses. Each serves the controllers at its own position in `OLD` and `NEW`. */
const ZONES = [machineAt("a", 2), machineAt("b", 3), machineAt("c", 4)];
const OLD = [c1, c2, c3] as const;
const NEW = [c4, c5, c6] as const;
const ALL = [...OLD, ...NEW] as const;

const CHECK_SECONDS = 2;
/** How long a stopping controller keeps serving after it starts to fail the balancer's health checks. */
const DELAY_SECONDS = 4 * CHECK_SECONDS;
const WRITER_OPTIONS = { pauseMs: 300, keepAlive: false };
/** These controllers run no kubelet, so they have no worker profile. */
const FLAGS = CONTROLLER_FLAGS.filter((flag) => !flag.startsWith("--profile"));

function configWith(api: object = {}): K0sConfig {
    return {
        spec: {
            api: { externalAddress: API_HOST_NAME, sans: ZONES.map(({ address }) => address), ...api },
            network: { provider: "custom", kubeProxy: { disabled: true } },
            telemetry: { enabled: false },
        },
    };
}

const AUTHENTICATION_FILE = "/etc/apiserver-authentication.yaml";
const ANONYMOUS_READYZ = {
    apiVersion: "apiserver.config.k8s.io/v1",
    kind: "AuthenticationConfiguration",
    anonymous: { enabled: true, conditions: [{ path: "/readyz" }] },
};
/**
 * By default, `up` uses the hooks of examples/ec2, which close the health check port and wait before k0s stops. These
 * inputs need no hooks: a stopping API server fails `/readyz`, but serves requests until the balancer reacts.
 */
const GRACEFUL: Partial<MkeControlPlaneArgs> = {
    hooks: {},
    files: { [AUTHENTICATION_FILE]: { content: JSON.stringify(ANONYMOUS_READYZ), mode: "0644" } },
    installFlags: [...FLAGS, `--api-server-stop-timeout=${DELAY_SECONDS + 12}s`],
    k0sConfig: configWith({
        extraArgs: {
            "authentication-config": AUTHENTICATION_FILE,
            "shutdown-delay-duration": `${DELAY_SECONDS}s`,
            // k0s would derive this period from the whole stop timeout, which includes the shutdown delay.
            "shutdown-watch-termination-grace-period": "5s",
        },
    }),
};

const OPTIONS = { controllers: ALL, install: false, balancer: false, podImage: false } as const;

describeOnOwnLab("controllers behind a balancer with one address per zone", OPTIONS, (lab) => {
    const zones: NetworkBalancer[] = [];
    let healthCheck = acceptsJoins;

    /** Runs `pulumi up`. The controller `restarted` gets a restart trigger. */
    async function up(
        controllers: readonly Machine[],
        inputs: Partial<MkeControlPlaneArgs> = {},
        restarted?: Machine,
    ): Promise<void> {
        const hosts = controllers.map((machine) => ({
            host: machine.address,
            ...(machine === restarted && { restartTriggers: [1] }),
        }));
        await lab().engine.up(async () => {
            new MkeControlPlane("cp", {
                hosts: Object.fromEntries(hosts.map((host, index) => [`n${index + 1}`, host])),
                connection: lab().connection,
                role: "controller",
                bootstrap: true,
                k0s: k0sUnderTest(),
                k0sConfig: configWith(),
                installFlags: FLAGS,
                preflight: { cgroupV2: false, minDiskMiB: false },
                timeouts: { api: 45 },
                hooks: await balancerHooks(DELAY_SECONDS),
                ...inputs,
            });
        });
    }

    function registerByZone(controllers: readonly Machine[]): void {
        controllers.forEach((controller, index) => zones[index]?.group.register(controller));
    }

    function waitForHealthyTargets(targets: number): Promise<void> {
        return eventually(30, async () => {
            for (const { group } of zones) assert.equal(group.inState("healthy").length, targets);
        });
    }

    /**
     * Runs the action while one client per zone writes without keep-alive or retries. Returns the number of failed
     * writes.
     */
    async function failuresDuring(step: string, admin: Machine, action: () => Promise<void>): Promise<number> {
        const writers = await Promise.all(ZONES.map((zone) => ApiWriter.start(admin, () => [zone], WRITER_OPTIONS)));
        await timed(step, action).finally(() => Promise.all(writers.map((writer) => writer.stop())));
        for (const { stats, errors } of writers) {
            console.log(`lab: ${step}: ${JSON.stringify({ ...stats, errors })}`);
            assert.ok(stats.writes > 10);
        }
        return writers.reduce((sum, { stats }) => sum + stats.failures, 0);
    }

    before("starts the balancer", async () => {
        const isHealthy = (target: Machine): Promise<boolean> => healthCheck(target);
        for (const { address: host } of ZONES) {
            await addGatewayAddress(host);
            zones.push(await startNetworkBalancer({ host, isHealthy, intervalSeconds: CHECK_SECONDS }));
        }
        const records = ZONES.map(({ address }) => `echo '${address} ${API_HOST_NAME}' >> /etc/hosts`);
        for (const machine of ALL) await runOn(machine, [...records, "echo 'multi on' > /etc/host.conf"].join(" && "));
    });
    after("stops the balancer", () => Promise.all(zones.map((zone) => zone.close())));

    it("bootstraps one controller per zone", async () => {
        registerByZone(OLD);
        await timed("the bootstrap", () => up(OLD));
        // Every ApiWriter patches this ConfigMap. Create it now, or the writers would race to create it.
        await kubectl(c1, "create configmap written");
        await waitForHealthyTargets(1);
    });

    it("removes no controller while the successors are not registered", async () => {
        const refused = (): Promise<void> => assert.rejects(up(NEW), /leads only to controllers that this run removes/);
        const failures = await failuresDuring("the refused replacement", c1, refused);
        await assertCluster({ controllers: ALL, withoutKubelet: ALL });
        assert.equal(failures, 0);
    });

    it("completes the replacement without a failed connection once the successors are registered", async () => {
        registerByZone(NEW);
        const failures = await failuresDuring("the replacement", c4, () => up(NEW));
        await assertCluster({ controllers: NEW, withoutKubelet: NEW, blank: OLD });
        assert.equal(failures, 0);
    });

    it("restarts and removes a controller without hooks, if the balancer checks /readyz", async function () {
        if (!(await runOn(c4, "k0s controller --help")).includes("--api-server-stop-timeout")) this.skip();
        // A zone's address fails while its only controller is stopped, so register every controller in every zone.
        for (const { group } of zones) group.register(...NEW.filter((machine) => !group.targets.includes(machine)));
        await timed("the new settings", () => up(NEW, GRACEFUL));
        assert.deepEqual(await Promise.all(NEW.map(servesReadyz)), [true, true, true]);
        healthCheck = servesReadyz;
        await waitForHealthyTargets(3);

        const invocation = (): Promise<string> => runOn(c6, "systemctl show -p InvocationID k0scontroller");
        const invocationBefore = await invocation();
        const restart = await failuresDuring("the restart", c4, () => up(NEW, GRACEFUL, c6));
        assert.notEqual(await invocation(), invocationBefore);
        const removal = await failuresDuring("the removal", c4, () => up([c4, c5], GRACEFUL));
        assert.deepEqual({ restart, removal }, { restart: 0, removal: 0 });
    });
});
