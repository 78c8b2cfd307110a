/**
 * Where and when a changed k0s setting takes effect (safety.md 39), as of k0s 1.37.4. The preview, the live preview and
 * `up` all use this table.
 *
 * A setting's name is the path of a field (`spec.api.port`), a flag (`--debug`), an entry of either
 * (`spec.workerProfiles[gpu]`, `--disable-components[coredns]`), or `environment.NAME`.
 */

/**
 * - `node`: when that node restarts.
 * - `cluster`: on all nodes at once, when a changed controller becomes k0s's leader.
 * - `workers`: when each worker restarts after that.
 * - `registration`: only when a Node registers, so the update changes the Node too.
 * - `fixed`: it cannot change without breaking the cluster or abandoning data.
 * - `none`: never, or not on existing nodes.
 */
export type SettingEffect = "node" | "cluster" | "workers" | "registration" | "fixed" | "none";

export interface SettingRow {
    /** A row also covers everything below these names. */
    readonly names: readonly string[];
    readonly effect: SettingEffect;
    /** The row applies only if the setting is added, or only if it is removed. */
    readonly when?: "added" | "removed";
    /** The reason for a refusal, or else a warning. */
    readonly note?: string;
    /** Workers lose the API, or their kube-proxy does, until they have restarted. */
    readonly cutsOffWorkers?: true;
    /** A fixed range that may grow without permission, and so may shrink again when that change is undone. */
    readonly mayWiden?: true;
}

export const EXTERNAL_ADDRESS = "spec.api.externalAddress";
export const LOCAL_BALANCER = "spec.network.nodeLocalLoadBalancing";
export const LOCAL_BALANCER_ENABLED = `${LOCAL_BALANCER}.enabled`;
/** May be added but not removed, not even by a rollback, because objects may already be encrypted. */
export const ENCRYPTION = "spec.api.extraArgs.encryption-provider-config";
/** Workers load it only for their node-local load balancers. */
export const AGENT_PORT = "spec.konnectivity.agentPort";
/** These arguments override the ranges in `spec.network`. */
export const SERVICE_RANGE_ARGUMENT = "spec.api.extraArgs.service-cluster-ip-range";
export const POD_RANGE_ARGUMENT = "spec.controllerManager.extraArgs.cluster-cidr";
export const WORKER_PROFILES = "spec.workerProfiles";

/** An environment variable with the names of the `fixed` settings that one run may change. */
export const ALLOW_SETTINGS_ENV = "PULUMI_MKE_ALLOW_SETTING_CHANGE";

const below = (prefix: string, names: string): string[] => names.split(" ").map((name) => prefix + name);
const flags = (names: string): string[] => below("--", names);
const disabled = (names: string): string[] => names.split(" ").map((name) => `--disable-components[${name}]`);

/** The fixed settings that all controllers must share, so a new controller cannot differ in them either. */
export const SHARED_FIXED_SETTINGS = [
    ...below("spec.network.", "serviceCIDR podCIDR clusterDomain dualStack primaryAddressFamily provider"),
    "spec.api.extraArgs.etcd-prefix",
    SERVICE_RANGE_ARGUMENT,
    POD_RANGE_ARGUMENT,
    ENCRYPTION,
];

/** The settings from which k0s builds its DaemonSets. */
export const DAEMON_SET_SETTINGS = below(
    "spec.",
    "network.kubeProxy network.kuberouter network.calico konnectivity images",
);

/** The first matching row decides. */
const ROWS: readonly SettingRow[] = [
    {
        effect: "fixed",
        names: [...below("spec.network.", "serviceCIDR podCIDR dualStack primaryAddressFamily"), POD_RANGE_ARGUMENT],
        note: "existing Nodes, pods and Services keep their addresses",
    },
    {
        effect: "fixed",
        names: [SERVICE_RANGE_ARGUMENT],
        note: "existing Services keep their addresses",
        mayWiden: true,
    },
    { effect: "fixed", names: ["spec.network.clusterDomain"], note: "running pods keep searching the old domain" },
    { effect: "fixed", names: ["spec.network.provider"], note: "k0s does not remove the old CNI" },
    { effect: "fixed", names: ["spec.api.port"], note: "workers and load balancers keep using the old port" },
    { effect: "fixed", names: ["spec.storage.etcd.peerAddress"], note: "the other members keep using the old address" },
    {
        effect: "fixed",
        names: [
            ...below("spec.storage.", "type kine etcd.externalCluster"),
            ...below("spec.storage.etcd.extraArgs.", "data-dir wal-dir"),
            ...below("spec.api.extraArgs.", "etcd-prefix etcd-servers"),
            ...below("environment.ETCD_", "DATA_DIR WAL_DIR"),
        ],
        note: "the cluster's data is not moved, so the controller would start without it",
    },
    {
        effect: "fixed",
        names: [...flags("data-dir kubelet-root-dir cri-socket"), "--kubelet-extra-args[hostname-override]"],
        note: "the node's state, volumes or containers would be left behind; replace the node instead",
    },
    { effect: "fixed", names: flags("single init-only"), note: "the controller would no longer serve this cluster" },
    {
        effect: "fixed",
        names: [ENCRYPTION],
        when: "removed",
        note: "the API server could not read the objects that are still encrypted",
    },

    {
        effect: "none",
        names: ["spec.api.ca.expiresAfter", "spec.storage.etcd.ca.expiresAfter"],
        note: "the existing CA keeps its lifetime; only a new CA gets this one",
    },
    { effect: "none", names: ["spec.installConfig"], note: "k0s uses it only to create accounts when it is installed" },
    { effect: "none", names: ["spec.extensions.storage"], note: "k0s ignores it; install the storage as a Helm chart" },
    { effect: "none", names: ["--cidr-range", ...disabled("worker-config")], note: "k0s ignores it" },
    {
        effect: "none",
        names: [...below("spec.network.kuberouter.", "mtu hairpin hairpinMode ipMasq"), "--enable-cloud-provider"],
        note: "it applies in full only to new nodes, so replace the existing ones",
    },
    {
        effect: "none",
        names: disabled("coredns kube-proxy metrics-server network-provider konnectivity-server"),
        when: "added",
        note: "its pods keep running; k0s no longer updates them",
    },
    {
        effect: "none",
        names: ["spec.network.kubeProxy.disabled"],
        when: "added",
        note: "the DaemonSet may stay; remove it with `kubectl -n kube-system delete daemonset kube-proxy`",
    },
    {
        effect: "none",
        names: ["spec.network.calico.overlay"],
        note: "it applies only to a new IP pool; also set `ipipMode` or `vxlanMode` in Calico's IPPool objects",
    },

    { effect: "registration", names: flags("labels taints no-taints") },

    {
        effect: "workers",
        names: [
            EXTERNAL_ADDRESS,
            LOCAL_BALANCER_ENABLED,
            AGENT_PORT,
            ...below(`${LOCAL_BALANCER}.envoyProxy.`, "apiServerBindPort konnectivityServerBindPort"),
            ...below(`${LOCAL_BALANCER}.traefik.`, "apiServerBindPort konnectivityServerBindPort"),
        ],
        cutsOffWorkers: true,
    },
    {
        effect: "workers",
        names: [WORKER_PROFILES],
        when: "removed",
        note: "a node whose `--profile` names this profile cannot start once it is removed",
    },
    { effect: "workers", names: [WORKER_PROFILES, LOCAL_BALANCER, "spec.featureGates", "spec.images.pause"] },
    {
        effect: "workers",
        names: ["spec.images.repository"],
        note: "k0s's own pods change on all nodes at once, so the registry must already have their images",
    },

    {
        effect: "cluster",
        names: ["spec.network.calico.mode"],
        note: "existing IP pools keep their encapsulation, so traffic between nodes FAILS until `ipipMode` and `vxlanMode` in Calico's IPPool objects match",
    },
    {
        effect: "cluster",
        names: ["spec.extensions.helm.charts"],
        when: "removed",
        note: "k0s UNINSTALLS the Helm release, unless it is older than its chart; adding the chart again does not restore its data",
    },
    {
        effect: "cluster",
        names: disabled("control-api csr-approver applier-manager helm system-rbac node-role autopilot"),
        when: "added",
        note: "later joins, certificate renewals or upgrades may need this component",
    },
    {
        effect: "cluster",
        names: [
            ...below("spec.", "images extensions.helm metricsServer konnectivity.externalAddress"),
            ...below("spec.network.", "kubeProxy kuberouter calico coreDNS"),
            ...flags("disable-components enable-metrics-scraper enable-dynamic-config"),
        ],
    },

    {
        effect: "node",
        names: below("spec.api.extraArgs.", "service-account-issuer api-audiences"),
        note: "service account tokens that were issued for the old value fail until they are renewed",
    },
    {
        effect: "node",
        names: [
            ...below("spec.api.", "address onlyBindToAddress k0sApiPort sans extraArgs rawArgs ca"),
            ...below("spec.storage.etcd.", "extraArgs rawArgs ca"),
            ...below(
                "spec.",
                "controllerManager scheduler telemetry konnectivity.adminPort network.controlPlaneLoadBalancing",
            ),
            ...flags(
                "config token-file env enable-worker profile kubelet-extra-args kube-controller-manager-extra-args",
            ),
            ...flags("enable-k0s-cloud-provider k0s-cloud-provider-port k0s-cloud-provider-update-frequency"),
            ...flags("feature-gates api-server-stop-timeout iptables-mode ignore-pre-flight-checks status-socket"),
            ...flags("logging debug debugListenOn verbose"),
            "environment",
        ],
    },
];

export function findSettingRow(name: string, direction?: SettingRow["when"]): SettingRow | undefined {
    return ROWS.find(({ names, when = direction }) => when === direction && isBelowAny(name, names));
}

/** The rows' settings inside a section such as `spec.network`. */
export function listSettingsIn(section: string): string[] {
    return ROWS.flatMap(({ names }) => names).filter((name) => name !== section && isBelowAny(name, [section]));
}

export function isBelowAny(name: string, prefixes: readonly string[]): boolean {
    return prefixes.some((prefix) => name === prefix || name.startsWith(`${prefix}.`) || name.startsWith(`${prefix}[`));
}

/** With dynamic configuration, k0s still reads these fields from k0s.yaml, and ignores them in the ClusterConfig object. */
const FILE_ONLY_FIELDS = [
    ...below("spec.", "api storage installConfig"),
    ...below("spec.network.", "serviceCIDR clusterDomain primaryAddressFamily controlPlaneLoadBalancing"),
];

export function isClusterWideField(name: string): boolean {
    return name.startsWith("spec.") && !isBelowAny(name, FILE_ONLY_FIELDS);
}

/** Whether the setting needs a restart even with dynamic configuration. Konnectivity's ports and the feature gates are read from both places. */
export function isReadAtStart(name: string): boolean {
    return (
        !isClusterWideField(name) || isBelowAny(name, [AGENT_PORT, "spec.konnectivity.adminPort", "spec.featureGates"])
    );
}

/** k0s's defaults for the settings whose change is refused, has a warning or reaches the workers. Writing one out is no change. */
export const DEFAULT_VALUES: ReadonlyMap<string, unknown> = new Map(
    Object.entries({
        "spec.api.port": 6443,
        "spec.api.k0sApiPort": 9443,
        "spec.api.extraArgs.etcd-prefix": "/registry",
        "spec.storage.type": "etcd",
        "spec.network.serviceCIDR": "10.96.0.0/12",
        "spec.network.podCIDR": "10.244.0.0/16",
        "spec.network.clusterDomain": "cluster.local",
        "spec.network.provider": "kuberouter",
        "spec.network.dualStack.enabled": false,
        "spec.network.dualStack.IPv6podCIDR": "",
        "spec.network.dualStack.IPv6serviceCIDR": "",
        "spec.network.kubeProxy.disabled": false,
        "spec.network.calico.mode": "vxlan",
        "spec.network.calico.overlay": "Always",
        [AGENT_PORT]: 8132,
        [EXTERNAL_ADDRESS]: "",
        [LOCAL_BALANCER_ENABLED]: false,
        [`${LOCAL_BALANCER}.type`]: "EnvoyProxy",
        [`${LOCAL_BALANCER}.envoyProxy.apiServerBindPort`]: 7443,
        [`${LOCAL_BALANCER}.envoyProxy.konnectivityServerBindPort`]: 7132,
        [`${LOCAL_BALANCER}.traefik.apiServerBindPort`]: 7443,
        [`${LOCAL_BALANCER}.traefik.konnectivityServerBindPort`]: 7132,
        "--single": "false",
        "--init-only": "false",
    }),
);
