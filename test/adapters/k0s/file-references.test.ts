import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findNestedFileReferences, isCreatedByK0s, referencesIn } from "../../../provider/adapters/k0s/file-references";

describe("the references of a k0s.yaml", () => {
    it("record the setting that names a path, and whether it is read or written", () => {
        const config = {
            spec: {
                api: {
                    extraArgs: { "audit-policy-file": "/etc/k0s/audit.yaml", "audit-log-path": "/var/log/audit.log" },
                    rawArgs: ["--tls-sni-cert-key=/etc/a.crt,/etc/a.key"],
                },
                scheduler: { extraArgs: { config: "/etc/k0s/../k0s/scheduler.yaml", profile: "/x/y", v: 2 } },
                extensions: { helm: { repositories: [{ caFile: "/etc/ssl/helm.pem" }] } },
            },
        };
        assert.deepEqual(
            referencesIn(config).map(({ path, from, use }) => `${path} ${from} ${use}`),
            [
                "/etc/a.crt spec.api.rawArgs.tls-sni-cert-key input",
                "/etc/a.key spec.api.rawArgs.tls-sni-cert-key input",
                "/etc/k0s/audit.yaml spec.api.extraArgs.audit-policy-file input",
                "/etc/k0s/scheduler.yaml spec.scheduler.extraArgs.config input",
                "/etc/ssl/helm.pem spec.extensions.helm.repositories[0].caFile input",
                "/var/log/audit.log spec.api.extraArgs.audit-log-path output",
                "/x/y spec.scheduler.extraArgs.profile unknown",
            ],
        );
    });

    it("are found in arguments of two words, and in kube-apiserver's pairs of certificates and keys", () => {
        const paths = (rawArgs: readonly string[]) =>
            referencesIn({ spec: { api: { rawArgs } } }).map(({ path, use }) => `${path} ${use}`);
        assert.deepEqual(paths(["--audit-policy-file", "/etc/k0s/audit.yaml", "--v", "2"]), [
            "/etc/k0s/audit.yaml input",
        ]);
        assert.deepEqual(paths(["--tls-sni-cert-key=/a.crt,/a.key:*.example.org,b.example.org;/b.crt,/b.key"]), [
            "/a.crt input",
            "/a.key input",
            "/b.crt input",
            "/b.key input",
        ]);
        assert.deepEqual(paths(["--client-ca-file=/etc/ca:1.crt"]), ["/etc/ca:1.crt input"]);
    });

    it("exclude etcd prefixes, URL paths and files that are read inside pods", () => {
        const config = {
            spec: {
                api: { extraArgs: { "etcd-prefix": "/lab/registry" } },
                scheduler: { extraArgs: { "authorization-always-allow-paths": "/healthz,/metrics" } },
                network: {
                    kubeProxy: { rawArgs: ["--config=/var/lib/kube-proxy/config.conf"] },
                    kuberouter: { extraArgs: { "peer-router-passwords-file": "/etc/kube-router/passwords" } },
                },
            },
        };
        assert.deepEqual(referencesIn(config), []);
    });

    it("include keepalived's templates", () => {
        const keepalived = { configTemplateVRRP: "/etc/k0s/vrrp.tmpl", configTemplateVS: "/etc/k0s/vs.tmpl" };
        const found = referencesIn({ spec: { network: { controlPlaneLoadBalancing: { keepalived } } } });
        assert.deepEqual(
            found.map(({ path, use }) => `${path} ${use}`),
            ["/etc/k0s/vrrp.tmpl input", "/etc/k0s/vs.tmpl input"],
        );
    });

    it("cover every input file flag of Kubernetes components and etcd", () => {
        const names = [
            ...["encryption-provider-config", "audit-policy-file", "admission-control-config-file", "client-ca-file"],
            ...["authentication-config", "authorization-config", "oidc-ca-file", "egress-selector-config-file"],
            ...["audit-webhook-config-file", "token-auth-file", "tracing-config-file", "kubelet-client-certificate"],
            ...["etcd-cafile", "etcd-certfile", "etcd-keyfile", "tls-private-key-file", "cloud-config", "kubeconfig"],
            ...["cluster-signing-key-file", "peer-trusted-ca-file", "kubelet-certificate-authority"],
        ];
        const extraArgs = Object.fromEntries(names.map((name) => [name, `/etc/${name}`]));
        const uses = referencesIn({ spec: { api: { extraArgs } } }).filter(({ use }) => use !== "input");
        assert.deepEqual(uses, []);
    });
});

describe("the files that k0s creates", () => {
    it("include its own PKI and runtime files, but not an administrator's additions", () => {
        const made = ["ca.crt", "ca.key", "sa.key", "sa.pub", "server.key", "etcd/ca.key", "apiserver-etcd-client.crt"];
        for (const name of made) assert.ok(isCreatedByK0s(`/var/lib/k0s/pki/${name}`, "/var/lib/k0s"), name);
        assert.ok(isCreatedByK0s("/run/k0s/konnectivity-server.sock", "/var/lib/k0s"));
        for (const path of [
            "/var/lib/k0s/pki/oidc-ca.crt",
            "/var/lib/k0s/encryption.cfg",
            "/etc/pki/ca.crt",
            "/data/pki/ca.crt",
        ]) {
            assert.ok(!isCreatedByK0s(path, "/var/lib/k0s"), path);
        }
    });
});

describe("the files that a configuration file names", () => {
    const named = (content: string): string[] =>
        findNestedFileReferences("/etc/k0s/x.yaml", content).map(({ path }) => path);

    it("are the plugins of an AdmissionConfiguration, also relative to it, and what their configuration names", () => {
        const text = `
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: EventRateLimit
    path: eventratelimit.yaml
  - name: ImagePolicyWebhook
    configuration: { imagePolicy: { kubeConfigFile: /etc/k0s/hook.conf } }
  - name: PodSecurity
    configuration: { kind: PodSecurityConfiguration }
`;
        assert.deepEqual(named(text), ["/etc/k0s/eventratelimit.yaml", "/etc/k0s/hook.conf"]);
    });

    it("are the certificates of a kubeconfig, and the kubeconfig of an authorizer", () => {
        const kubeconfig = `
kind: Config
clusters: [{ name: a, cluster: { server: "https://x", certificate-authority: ca.pem } }]
users: [{ name: u, user: { client-certificate: /etc/u.crt, client-key: /etc/u.key, tokenFile: /etc/token } }]
`;
        assert.deepEqual(named(kubeconfig), ["/etc/k0s/ca.pem", "/etc/u.crt", "/etc/u.key", "/etc/token"]);
        const authorizer = `
kind: AuthorizationConfiguration
authorizers: [{ type: Webhook, webhook: { connectionInfo: { type: KubeConfigFile, kubeConfigFile: /etc/w.conf } } }]
`;
        assert.deepEqual(named(authorizer), ["/etc/w.conf"]);
    });

    it("are empty for embedded certificates and for invalid YAML", () => {
        assert.deepEqual(
            named("kind: AuthenticationConfiguration\njwt: [{ issuer: { certificateAuthority: a } }]"),
            [],
        );
        assert.deepEqual(named("kind: Config\ncaBundle: |\n  -----BEGIN CERTIFICATE-----\n  AAAA\n"), []);
        assert.deepEqual(named("-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"), []);
        assert.deepEqual(named('{ "a": [ : }'), []);
        assert.deepEqual(named("\0\x01binary"), []);
    });
});

describe("references of Helm repositories and worker profiles", () => {
    it("include the key file in the spelling of k0s's CRD", () => {
        const config = { spec: { extensions: { helm: { repositories: [{ keyfile: "/etc/helm/key" }] } } } };
        assert.deepEqual(
            referencesIn(config).map(({ path, use }) => [path, use]),
            [["/etc/helm/key", "input"]],
        );
    });

    it("list a file for each profile that names it, and separately for the API server", () => {
        const values = { authentication: { x509: { clientCAFile: "/etc/ca.crt" } } };
        const workerProfiles = ["a", "b"].map((name) => ({ name, values }));
        const config = { spec: { workerProfiles, api: { extraArgs: { "client-ca-file": "/etc/ca.crt" } } } };
        const uses = referencesIn(config).map(({ use, profile = "" }) => `${use} ${profile}`);
        assert.deepEqual(uses.sort(), ["input ", "kubelet a", "kubelet b"]);
    });
});
