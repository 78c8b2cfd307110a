import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { virtualAddressesOf } from "../../../provider/adapters/k0s/network";
import { checkKonnectivity, warnOfStaleKubeProxy } from "../../../provider/stages/checks/load-balancing";
import type { HostOperation } from "../../../provider/stages/operation";
import { buildOperation } from "../../world/support/fake-operation";

const NODE_LOCAL = { network: { nodeLocalLoadBalancing: { enabled: true } } };
const EXTERNAL = { api: { externalAddress: "api.example.com:8443" } };

interface Setup {
    readonly spec?: object;
    readonly dynamic?: object;
    readonly args?: readonly string[];
    readonly k0sVersion?: string;
    readonly reach?: "open" | "refused" | "blocked";
}

async function warnings(check: (operation: HostOperation) => Promise<void>, setup: Setup): Promise<string> {
    const { spec = {}, dynamic, args = [], k0sVersion = "v1.32.3+k0s.0", reach = "open" } = setup;
    const { operation, lines } = buildOperation({ kube: { dynamicConfig: async () => ({ spec: dynamic }) } });
    const { cluster, clusterFacts, target } = operation;
    const helperControllerFacts = { ...cluster.helperControllerFacts, args, k0sVersion };
    const helperController = { ...cluster.helperController, probePort: async () => reach };
    await check({
        ...operation,
        target: { ...target, probePort: async () => reach },
        cluster: { ...cluster, config: { spec }, helperController, helperControllerFacts },
        clusterFacts: { ...clusterFacts, helperController: helperControllerFacts },
    });
    return lines.join("\n");
}

describe("konnectivity when a controller joins", () => {
    const check = (setup: Setup): Promise<string> => warnings(checkKonnectivity, setup);

    it("warns without a load balancer, also if the external address is a controller's own", async () => {
        for (const spec of [{}, { api: { externalAddress: "10.0.0.2" } }]) {
            assert.match(await check({ spec }), /^warning: .*no load balancer/);
        }
    });

    it("is silent with a load balancer, or if konnectivity is disabled", async () => {
        for (const spec of [NODE_LOCAL, EXTERNAL]) assert.equal(await check({ spec }), "");
        assert.equal(await check({ args: ["--disable-components=helm,konnectivity-server"], reach: "blocked" }), "");
    });

    it("warns that Envoy has no image for an ARMv7 host, unless the cluster has its own", async () => {
        const onArm = (operation: HostOperation): Promise<void> =>
            checkKonnectivity({ ...operation, hostFacts: { ...operation.hostFacts, arch: "arm" } });
        assert.match(await warnings(onArm, { spec: NODE_LOCAL }), /Envoy, which has no image for arm/);
        const own = { enabled: true, envoyProxy: { image: { image: "registry.test/envoy-armv7" } } };
        assert.equal(await warnings(onArm, { spec: { network: { nodeLocalLoadBalancing: own } } }), "");
    });

    it("prefers the dynamic configuration to the file", async () => {
        const args = ["--enable-dynamic-config"];
        assert.equal(await check({ args, dynamic: NODE_LOCAL }), "");
        assert.match(await check({ args, spec: NODE_LOCAL, dynamic: {} }), /no load balancer/);
    });

    it("probes the address and port that agents dial", async () => {
        const refused = (spec: object): Promise<string> => check({ spec, reach: "refused" });
        assert.match(await refused(EXTERNAL), /api\.example\.com:8132 is refused/);
        assert.match(await refused({ ...EXTERNAL, konnectivity: { agentPort: 9132 } }), /com:9132 is refused/);
        assert.match(await refused({ konnectivity: { externalAddress: "tunnel:443" } }), /tunnel:443 is refused/);
    });

    it("probes the new controller, which does not listen yet, with node-local load balancing", async () => {
        assert.match(await check({ spec: NODE_LOCAL, reach: "blocked" }), /→ 10\.0\.0\.3:8132 is blocked/);
        assert.doesNotMatch(await check({ spec: NODE_LOCAL, reach: "refused" }), /→ 10\.0\.0\.3/);
    });
});

describe("kube-proxy when a controller is removed", () => {
    const check = (setup: Setup): Promise<string> => warnings(warnOfStaleKubeProxy, setup);

    it("warns only on k0s versions that do not restart it", async () => {
        for (const k0sVersion of ["v1.32.13", "v1.33.10", "v1.34.6", "v1.35.3"]) {
            assert.match(await check({ k0sVersion }), /rollout restart daemonset kube-proxy/);
        }
        for (const k0sVersion of ["v1.33.11", "v1.34.7", "v1.35.4", "v1.36.0"])
            assert.equal(await check({ k0sVersion }), "");
    });

    it("is silent with a load balancer, or if kube-proxy is disabled", async () => {
        for (const spec of [NODE_LOCAL, EXTERNAL, { network: { kubeProxy: { disabled: true } } }])
            assert.equal(await check({ spec }), "");
    });
});

describe("virtual IPs of control plane load balancing", () => {
    it("count only while it is enabled", () => {
        const keepalived = { vrrpInstances: [{ virtualIPs: ["10.0.0.100/24", "fd00::100/64"] }] };
        const addresses = (enabled: boolean): string[] =>
            virtualAddressesOf({ spec: { network: { controlPlaneLoadBalancing: { enabled, keepalived } } } });
        assert.deepEqual(addresses(true), ["10.0.0.100", "fd00::100"]);
        assert.deepEqual(addresses(false), []);
    });
});
