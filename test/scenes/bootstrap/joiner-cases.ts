/** What a bootstrap checks on the hosts that join after it (safety.md 27). */
import assert from "node:assert/strict";
import { parse } from "yaml";
import { readNodeLocalBalancer } from "../../../provider/adapters/k0s/network";
import { K0S_VERSION } from "../../world/sim";
import { upgradeTo } from "../../world/support/upgrade";
import { type BootstrapCase, ONE, TWO } from "./case";

export const JOINER_CASES: readonly BootstrapCase[] = [
    {
        title: "refuses cloned controllers before it issues a ticket",
        async play(site) {
            site.sim.addHost("c7", { address: "10.91.0.17", machineId: site.sim.getHost("c2").machineId });
            assert.match(await site.tryUp([...TWO, "c7"]), /0\.17: the host has the same machine ID as 10\.91\.0\.12/);
            assert.equal(site.changeCount, 0);
        },
    },
    {
        title: "reports every host that could not join before it creates the cluster, and creates it without them",
        async play(site) {
            const { sim } = site;
            sim.addHost("c7", { address: "10.91.0.17", hostName: "C2" });
            sim.addHost("c8", { address: "10.91.0.18", clockSkew: 3600 });
            sim.addHost("w3", { address: "10.91.0.23", machineId: sim.getHost("w1").machineId, arch: "arm64" });
            sim.addHost("w4", { address: "10.91.0.24", hostName: "w1", cgroup: 1 });
            sim.addHost("c9", { address: "10.91.0.19" }).addFirewallRule({ port: 2380 });
            sim.getHost("w2").files.write("/var/lib/k0s/thesis.txt", "draft");
            const { k0s } = upgradeTo(sim, K0S_VERSION);
            const options = { workers: ["w1", "w2", "w3", "w4"], k0s, pool: { k0s: { version: K0S_VERSION } } };
            const error = await site.tryUp([...TWO, "c7", "c8", "c9"], options);
            for (const expected of [
                /0\.17: its name would be taken: Node c2/,
                /0\.18: its clock is 3\d\d\d s ahead/,
                /0\.23: architecture mismatch/,
                /0\.19: 10\.91\.0\.11 → 10\.91\.0\.19:2380 is blocked/,
                /0\.22: .*thesis\.txt/,
                /0\.23: .*same machine ID as 10\.91\.0\.21/,
                /0\.24: cgroup v2 is required/,
                /0\.24: its name would be taken: Node w1/,
            ])
                assert.match(error, expected);
            assert.doesNotMatch(error, /^ *10\.91\.0\.(12|21): /m);
            assert.deepEqual([site.clustersCreated, sim.getHost("c1").files.exists("/usr/local/bin/k0s")], [0, false]);
            await site.up(ONE);
        },
    },
    {
        title: "accepts a worker whose hostname is taken if it has a nodeName, and does not wait for one that is down @long",
        async play(site) {
            site.sim.addHost("w3", { address: "10.91.0.23", hostName: "w1" });
            site.sim.getHost("w2").powerOff();
            const hosts = { a: "10.91.0.21", b: { host: "10.91.0.23", nodeName: "w3" }, c: "10.91.0.22" };
            const error = await site.tryUp(ONE, { pool: { hosts } });
            assert.match(error, /10\.91\.0\.22/);
            assert.doesNotMatch(error, /cannot bootstrap|10\.91\.0\.23/);
            assert.ok(site.markerOn("w3"));
        },
    },
    {
        title: "refuses an IPv6-only controller, first or not, before it creates a cluster with IPv4 Services",
        async play(site) {
            site.sim.addHost("c7", { address: "2001:db8::17", addresses: [] });
            const error = /would be 2001:db8::17, .* 10\.96\.0\.0\/12/;
            assert.match(await site.tryUp(["c7"]), error);
            assert.equal(site.changeCount, 0);
            assert.match(await site.tryUp(["c1", "c7"]), error);
            assert.equal(site.clustersCreated, 0);
            await site.up(ONE);
        },
    },
    {
        title: "accepts an IPv6-only controller if dual stack takes its primary family from that address",
        async play(site) {
            site.sim.addHost("c7", { address: "2001:db8::17", addresses: [] });
            const dualStack = { enabled: true, IPv6podCIDR: "fd00::/108", IPv6serviceCIDR: "fd01::/108" };
            await site.up(["c7"], { k0sConfig: { spec: { network: { dualStack } } } });
        },
    },
    {
        title: "selects Traefik as the load balancer if a worker is ARMv7",
        async play(site) {
            const { sim } = site;
            sim.addHost("w3", { address: "10.91.0.23", arch: "arm", k0s: "v1.36.3+k0s.2" });
            await site.up(ONE, { workers: ["w3"] });
            const config: unknown = parse(sim.getHost("c1").files.text("/etc/k0s/k0s.yaml") ?? "");
            assert.deepEqual(readNodeLocalBalancer(config), { enabled: true, type: "Traefik" });
        },
    },
];
