/** Derives the configuration of a simulated k0s process from its arguments and its k0s.yaml. */
import { isIP } from "node:net";
import { parseAllDocuments, stringify } from "yaml";
import { type Endpoint, endpointOf, httpsUrl, PORTS, canonicalAddress } from "../model/address";
import type { SimHost } from "../model/host";
import type { Unit } from "../model/units";
import { versionOfBinary } from "../model/k0s-binary";
import { memoized } from "../model/memoized";
import { clone } from "../model/clone";

/** This file exists while k0s runs. */
export const RUNTIME_CONFIG_PATH = "/run/k0s/k0s.yaml";

/** The parsed k0s.yaml. Any section may be null. */
export interface RawConfig {
    readonly metadata?: object;
    readonly spec?: {
        readonly api?: {
            readonly address?: string;
            readonly externalAddress?: string;
            readonly sans?: readonly string[] | null;
            readonly port?: number;
            readonly k0sApiPort?: number;
            readonly onlyBindToAddress?: boolean;
            readonly extraArgs?: Readonly<Record<string, string>> | null;
        } | null;
        readonly controllerManager?: { readonly extraArgs?: object | null } | null;
        readonly scheduler?: { readonly extraArgs?: object | null } | null;
        readonly storage?: { readonly type?: string; readonly etcd?: { readonly peerAddress?: string } | null } | null;
        readonly network?: {
            readonly podCIDR?: string;
            readonly nodeLocalLoadBalancing?: { readonly enabled?: boolean } | null;
            readonly controlPlaneLoadBalancing?: CplbConfig | null;
        } | null;
    } | null;
}

/** The settings of k0s's control plane load balancing (CPLB). */
interface CplbConfig {
    readonly enabled?: boolean;
    readonly keepalived?: {
        readonly configTemplateVRRP?: string;
        readonly configTemplateVS?: string;
        readonly vrrpInstances?: { unicastSourceIP?: string; unicastPeers?: string[] }[];
    };
}

export type NodeConfig = Readonly<ReturnType<typeof nodeConfigOf>>;

/** Returns the effective settings of the k0s process that the unit starts. */
export function nodeConfigOf(unit: Unit) {
    const { host, args } = unit;
    const configPath = unit.flag("config") ?? "/etc/k0s/k0s.yaml";
    const dataDir = unit.flag("data-dir") ?? "/var/lib/k0s";
    const raw = readConfig(host, configPath);
    const api = raw.spec?.api ?? {};
    const apiAddress = api.address ?? host.address;
    const apiPort = api.port ?? PORTS.api;
    const exclusiveAddress = api.onlyBindToAddress === true ? apiAddress : undefined;
    const bindAddress = api.extraArgs?.["bind-address"] ?? exclusiveAddress;
    const kubeletArgs = unit.flag("kubelet-extra-args") ?? "";
    const labelPairs = splitList(unit.flag("labels")).map((label) => label.split("=") as [string, string]);
    return {
        version: versionOfBinary(host.files.read(args[0] ?? "")) ?? "v0.0.0",
        dataDir,
        kubeletRootDir: unit.flag("kubelet-root-dir") ?? `${dataDir}/kubelet`,
        configPath,
        apiAddress,
        apiPort,
        /** The port of the join API for controllers. */
        joinPort: api.k0sApiPort ?? PORTS.join,
        /** The only address that the API servers listen on, or undefined for all addresses (api.go in k0s 1.36.3). */
        bindAddress: bindAddress === "0.0.0.0" || bindAddress === "::" ? undefined : bindAddress,
        /** The API URL that k0s itself uses and writes to admin.conf. */
        localApiUrl: httpsUrl({ host: exclusiveAddress ?? "localhost", port: apiPort }),
        externalAddress: api.externalAddress,
        peerAddress: raw.spec?.storage?.etcd?.peerAddress ?? host.address,
        nodeName: (/--hostname-override[= ](\S+)/.exec(kubeletArgs)?.[1] ?? host.hostName).trim().toLowerCase(),
        nodeAddress: /--node-ip[= ](\S+)/.exec(kubeletArgs)?.[1] ?? host.address,
        tokenFile: unit.flag("token-file"),
        enableWorker: unit.flag("enable-worker") === "true" || args[1] === "worker",
        noTaints: unit.flag("no-taints") === "true",
        labels: Object.fromEntries(labelPairs),
        taints: splitList(unit.flag("taints")),
        ignorePreflight: unit.flag("ignore-pre-flight-checks") === "true",
        raw,
        /** The command line that the process was started with. */
        args,
    };
}

/** Returns the content of `RUNTIME_CONFIG_PATH`. */
export function runtimeConfig(config: NodeConfig, invocationId: string): string {
    const apiVersion = "k0s.k0sproject.io/v1beta1";
    const { spec } = config.raw;
    const api = { ...spec?.api, address: config.apiAddress, port: config.apiPort, k0sApiPort: config.joinPort };
    const nodeConfig = {
        apiVersion,
        kind: "ClusterConfig",
        metadata: { name: "k0s", namespace: "kube-system" },
        spec: { ...spec, api, storage: storageOf(config) },
    };
    const k0sVars = {
        InvocationID: invocationId,
        DataDir: config.dataDir,
        KubeletRootDir: config.kubeletRootDir,
        StartupConfigPath: config.configPath,
        RuntimeConfigPath: RUNTIME_CONFIG_PATH,
        StatusSocketPath: "/run/k0s/status.sock",
    };
    return stringify({ apiVersion, kind: "RuntimeConfig", spec: { nodeConfig, k0sVars } });
}

function storageOf({ raw, peerAddress }: NodeConfig): object {
    const { type = "etcd", etcd, ...nonEtcdSettings } = raw.spec?.storage ?? {};
    return type === "etcd" ? { type, etcd: { ...etcd, peerAddress } } : { type, ...nonEtcdSettings };
}

/**
 * Returns the host and port that join tokens contain. A port in the external address applies to both roles (api.go in
 * k0s 1.36.3).
 */
export function joinEndpoint(config: NodeConfig, role: "controller" | "worker"): Endpoint {
    const { externalAddress } = config;
    const port = role === "worker" ? config.apiPort : config.joinPort;
    if (externalAddress === undefined) return { host: config.apiAddress, port };
    if (isIP(externalAddress) !== 0) return { host: externalAddress, port };
    const external = endpointOf(`https://${externalAddress}`);
    return external.port === 0 ? { host: external.host, port } : external;
}

/** Whether the API server's certificate, which k0s issues at each start, covers the name. */
export function certifies({ host, config }: { host: SimHost; config: NodeConfig }, name: string): boolean {
    const { api, network } = config.raw.spec ?? {};
    const names = [
        ...host.addresses,
        host.hostName,
        config.apiAddress,
        joinEndpoint(config, "worker").host,
        ...(api?.sans ?? []),
    ];
    const isVirtualIp = JSON.stringify(network?.controlPlaneLoadBalancing ?? {}).includes(`"${name}/`);
    return isVirtualIp || names.map(canonicalAddress).includes(canonicalAddress(name));
}

/** Parses the file's first document as YAML 1.1. Throws if the YAML is invalid. */
export function readConfig(host: SimHost, path: string): RawConfig {
    return clone(parseConfig(host.files.text(path) ?? ""));
}

const parseConfig = memoized((text: string): RawConfig => {
    const [document] = parseAllDocuments(text, { version: "1.1" });
    const [error] = document?.errors ?? [];
    if (error !== undefined) throw error;
    return (document?.toJS() as RawConfig | null | undefined) ?? {};
});

/** Returns the error with which k0s rejects the configuration, if any (network.go, cplb.go and cplb_linux.go in k0s 1.36.3). */
export function configProblem(host: SimHost, { raw: { spec }, args }: NodeConfig): string | undefined {
    const podCidr = spec?.network?.podCIDR ?? "";
    const allowsIpv6Only = args.some((arg) => /^--feature-gates=(.*,)?IPv6SingleStack=true(,|$)/.test(arg));
    if (podCidr.includes(":") && !allowsIpv6Only) {
        const reason = "feature gate IPv6SingleStack must be explicitly enabled to use IPv6 single stack";
        return `spec: network: podCIDR: Invalid value: "${podCidr}": ${reason}`;
    }
    const { enabled, keepalived } = spec?.network?.controlPlaneLoadBalancing ?? {};
    if (enabled !== true) return undefined;
    for (const { unicastSourceIP, unicastPeers = [] } of keepalived?.vrrpInstances ?? []) {
        if (unicastSourceIP !== undefined && unicastPeers.includes(unicastSourceIP)) {
            return `UnicastPeers must not contain the UnicastSourceIP. Got: ${unicastSourceIP}`;
        }
    }
    const templates = [keepalived?.configTemplateVRRP, keepalived?.configTemplateVS];
    const missing = templates.find((path) => path !== undefined && !host.files.isFile(path));
    return missing === undefined ? undefined : `failed to parse keepalived template: open ${missing}: no such file`;
}

function splitList(text: string | undefined): string[] {
    return (text ?? "").split(",").filter((part) => part !== "");
}
