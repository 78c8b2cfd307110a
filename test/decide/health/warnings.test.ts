import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { unrenewedWarning } from "../../../provider/decide/health/certificates";
import { certificateAndEtcdDrift, certificateAndEtcdWarnings } from "../../../provider/decide/health/warnings";
import type { CertificateFacts, ControllerCertificates } from "../../../provider/model/machine/certificates";

describe("warnings about a node", () => {
    const now = Date.parse("2030-03-01T00:00:00Z");
    const lasting = (days: number, issuer = "kubernetes-ca"): CertificateFacts => ({
        subject: issuer,
        issuer,
        issuedAt: now - 86_400_000,
        expiresAt: now + days * 86_400_000,
    });
    const about = (certificates: ControllerCertificates, version = "v1.36.3+k0s.0"): string =>
        certificateAndEtcdWarnings({ certificates, binary: { path: "k0s", version } }, { alarms: [], now }).join();
    const inDays = (days: number): string => about({ server: lasting(days) });

    it("report either CA from 90 days before its expiry", () => {
        const server = lasting(365);
        assert.equal(about({ server, ca: lasting(91), etcdCa: lasting(91) }), "");
        assert.match(about({ server, ca: lasting(90) }), /^The Kubernetes CA expires on 2030-05-30/);
        assert.match(about({ server, etcdCa: lasting(-1) }), /^The etcd CA expired on 2030-02-28/);
    });

    it("advise restartTriggers only if this k0s renews the certificates", () => {
        const custom = { server: lasting(10, "Custom CA"), ca: lasting(365, "Custom CA") };
        assert.match(about(custom), /restartTriggers/);
        assert.doesNotMatch(about(custom, "v1.34.10+k0s.0"), /restartTriggers/);
        assert.doesNotMatch(about({ ...custom, server: lasting(10, "Another CA") }), /restartTriggers/);
    });

    it("report a restart that left the expiry unchanged, unless the certificates were just issued", () => {
        const before = { certificates: { server: lasting(10) } };
        const after = (server: CertificateFacts): string | undefined =>
            unrenewedWarning(before, { certificates: { server }, clock: now / 1000 });
        assert.match(after(lasting(10)) ?? "", /still expire on 2030-03-11/);
        assert.deepEqual([after(lasting(365)), after({ ...lasting(10), issuedAt: now })], [undefined, undefined]);
    });

    it("report certificates from 30 days before their expiry", () => {
        assert.equal(inDays(31), "");
        assert.match(inDays(30), /expire on 2030-03-31\n[^]*restart k0s/);
        assert.match(inDays(-1), /expired on 2030-02-28/);
    });

    it("report etcd's database from 80% of its quota, until the alarm replaces the warning", () => {
        const at = (size: number, alarms: string[] = []): string[] =>
            certificateAndEtcdWarnings({}, { alarms, etcdSpace: { size, quota: 1000 }, now });
        assert.deepEqual([at(799).length, at(800).length], [0, 1]);
        assert.match(at(1001, ["NOSPACE on 1"]).join("\n"), /^etcd has exceeded.*\nDefragment it.*$/);
    });

    it("become drift once a certificate has under a week and under a tenth of its lifetime left", () => {
        const isDrift = (name: keyof ControllerCertificates, days: number, lifetime: number): boolean => {
            const certificate = { ...lasting(days), issuedAt: now + (days - lifetime) * 86_400_000 };
            const certificates = { server: lasting(365), [name]: certificate };
            return certificateAndEtcdDrift("controller", { certificates }, { alarms: [], now }).length > 0;
        };
        for (const name of ["server", "ca", "etcdCa"] as const) {
            assert.deepEqual(
                [isDrift(name, 7, 365), isDrift(name, 6.9, 365), isDrift(name, -1, 365)],
                [false, true, true],
            );
            assert.deepEqual([isDrift(name, 3, 30), isDrift(name, 2.9, 30)], [false, true]);
        }
    });

    it("become drift of a controller at 95% of etcd's quota", () => {
        const at = (size: number, role: "controller" | "worker" = "controller"): number =>
            certificateAndEtcdDrift(role, {}, { alarms: [], etcdSpace: { size, quota: 1000 }, now }).length;
        assert.deepEqual([at(949), at(950), at(950, "worker")], [0, 1, 0]);
    });

    it("report a full etcd once, also for an unreachable host", () => {
        assert.equal(
            certificateAndEtcdWarnings(undefined, { alarms: ["NOSPACE on 1", "NOSPACE on 2"], now }).length,
            1,
        );
        assert.deepEqual(certificateAndEtcdWarnings({}, { alarms: ["CORRUPT on 1"], now }), []);
    });
});
