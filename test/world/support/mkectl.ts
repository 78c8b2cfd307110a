/**
 * The flags and files with which mkectl, MKE's own installer, installs nodes. The sources are k0sproject/k0sctl#986 and
 * the MKE 4 documentation.
 */

export const KUBELET_ROOT = "/var/lib/kubelet";
export const PROFILES = { controller: "mke-default-manager", worker: "mke-default-worker" } as const;
/**
 * The API server's audit log directory. Current MKE versions use /var/log/k0s/audit. Tests use a path inside k0s's
 * data directory, which is the harder case because a reset of the host must preserve the logs.
 */
export const AUDIT_DIR = "/var/lib/k0s/audit";
export const ENCRYPTION_CONFIG = "/var/lib/k0s/encryption.cfg";

/** `spec.api.extraArgs` of k0s.yaml, with auditing enabled. */
export const API_ARGS = {
    "authentication-config": "/var/lib/k0s/oidc-config.yaml",
    "encryption-provider-config": ENCRYPTION_CONFIG,
    "audit-policy-file": "/var/lib/k0s/mke4_audit_policy.yaml",
    "audit-log-path": `${AUDIT_DIR}/mke4_audit.log`,
    profiling: "false",
} as const;

/** Returns the flags of `k0s install`. The k0s components in `disabled` are added to those that mkectl disables. */
export function mkectlFlags(kind: keyof typeof PROFILES, version: string, disabled: readonly string[] = []): string[] {
    const common = [`--kubelet-root-dir=${KUBELET_ROOT}`, "--data-dir=/var/lib/k0s", `--profile=${PROFILES[kind]}`];
    if (kind === "worker") return common;
    const components = new Set(["konnectivity-server", "endpoint-reconciler", ...disabled]);
    return [
        ...common,
        "--enable-metrics-scraper=true",
        `--disable-components=${[...components].join(",")}`,
        `--labels=mke/version=${version}`,
    ];
}

/** Returns a controller's files by path. `secret` is the encryption key: 32 bytes in base64. */
export function mkectlFiles(secret: string): Record<string, string> {
    const providers = [{ aescbc: { keys: [{ name: "key1", secret }] } }, { identity: {} }];
    return {
        [ENCRYPTION_CONFIG]: JSON.stringify({
            apiVersion: "apiserver.config.k8s.io/v1",
            kind: "EncryptionConfiguration",
            resources: [{ resources: ["secrets"], providers }],
        }),
        [API_ARGS["authentication-config"]]: JSON.stringify({
            apiVersion: "apiserver.config.k8s.io/v1beta1",
            kind: "AuthenticationConfiguration",
            jwt: [],
        }),
        [API_ARGS["audit-policy-file"]]: JSON.stringify({
            apiVersion: "audit.k8s.io/v1",
            kind: "Policy",
            rules: [{ level: "Metadata", resources: [{ resources: ["secrets"] }] }],
        }),
        [API_ARGS["audit-log-path"]]: "",
    };
}
