/** Tells the labels, annotations and taints that an administrator has set from those that software sets on every new Node. */
import type { NodeObject, NodeTaint } from "../../model/cluster";
import type { LocalSetting } from "../../model/machine/local-settings";
import { parseJsonObject } from "../../model/raw-object";
import { MKE_VERSION_LABEL } from "../host/component-versions";
import { BALANCER_EXCLUSION_ANNOTATION, BALANCER_EXCLUSION_LABEL, EVICT_TAINT_ANNOTATION } from "../host/names";
import { managedKeysOf } from "../host/node-metadata";
import { isControlPlaneTaint, taintId } from "../host/taints";

/** The kubelet, k0s and MKE set these labels whatever an administrator does. */
const GENERATED_LABELS = [
    new RegExp(`^${MKE_VERSION_LABEL}$`),
    /^(beta\.)?kubernetes\.io\/(hostname|os|arch)$/,
    /^node\.kubernetes\.io\/windows-build$/,
];
const CONTROLLER_LABELS = [/^node\.k0sproject\.io\/role$/, /^node-role\.kubernetes\.io\/(control-plane|master)$/];

/** Software usually sets these labels, but an administrator may do so too, as with the zones of bare metal. */
const SOFTWARE_LABELS = [
    // Cloud controllers and autoscalers
    /^(topology|failure-domain\.beta)\.kubernetes\.io\/|^(beta|node)\.kubernetes\.io\/instance-type$/,
    /^k8s\.io\/cloud-provider-/,
    /^([^/]+\.)?(amazonaws\.com|k8s\.aws|azure\.com|google\.com|gke\.io|hetzner\.cloud|karpenter\.sh|x-k8s\.io)\//,
    // CSI drivers
    /^topology\.[^/]+\/|^([^/]+\.)?csi\.[^/]+\/|^([^/]+\.)?(openebs\.io|linbit\.com)\//,
    // Feature discovery
    /^([^/]+\.)?((feature|profile)\.node\.kubernetes\.io|nvidia\.com)\//,
    // KubeVirt and Kata Containers
    /^([^/]+\.)?(kubevirt|katacontainers)\.io\/|^cpumanager$/,
    // Calico, MKE and its upgrades
    /^([^/]+\.)?projectcalico\.org\/|^mke\/|^plan\.upgrade\.cattle\.io\//,
];

/** kata-deploy runs kubectl, so that field manager is no sign of an administrator. */
const KUBECTL_SOFTWARE_LABELS = ["katacontainers.io/kata-runtime"];

/** node-feature-discovery lists its labels here, including those of custom rules. */
const FEATURE_LABELS_ANNOTATION = "nfd.node.kubernetes.io/feature-labels";
/** The keys of this JSON object are the Node's CSI drivers. */
const CSI_DRIVERS_ANNOTATION = "csi.volume.kubernetes.io/nodeid";

/** Annotations that describe one Node, or the state of an operation on it, even if kubectl has set them. */
const PER_NODE_ANNOTATIONS = [
    /^(pulumi-mke|kubectl\.kubernetes\.io|k0sctl\.k0sproject\.io|(node\.alpha|volumes|csi\.volume)\.kubernetes\.io)\//,
    // Addresses and pod networks, as in `kube-router.io/pod-cidrs` or `flannel.alpha.coreos.com/public-ip-overwrite`
    /(node|public|private|external|internal|host|wireguard)-ip|pod-cidr|local-address|router-?id$|force-(\w+-)?endpoint$/i,
    /^projectcalico\.org\/IPv[46]|^io\.cilium\.network\.|^network\.cilium\.io\//,
];

/** Taints that report a state of the Node, and that software removes when the state ends. */
const TEMPORARY_TAINTS = [
    /^node(\.cloudprovider)?\.kubernetes\.io\/|agent-not-ready$/,
    /^(pulumi-mke|k0sctl\.k0sproject\.io|aws-node-termination-handler|weave\.works|karpenter\.sh)\//,
    /ClusterAutoscaler$/,
];

/** `flagLabels`: the keys in the service's `--labels`, which prove that an administrator has chosen the label. */
export function listOwnLabels(node: NodeObject, flagLabels: readonly string[], isController: boolean): LocalSetting[] {
    const { labels, annotations, kubectlLabels = [] } = node;
    const drivers = Object.keys(parseJsonObject(annotations[CSI_DRIVERS_ANNOTATION]));
    const featureLabels = annotations[FEATURE_LABELS_ANNOTATION]?.split(",") ?? [];
    const isGenerated = (key: string): boolean =>
        matchesAny(key, isController ? [...GENERATED_LABELS, ...CONTROLLER_LABELS] : GENERATED_LABELS) ||
        key === `node-role.kubernetes.io/${labels["node.k0sproject.io/role"] ?? ""}` ||
        (key === BALANCER_EXCLUSION_LABEL && BALANCER_EXCLUSION_ANNOTATION in annotations);
    const isFromSoftware = (key: string): boolean =>
        matchesAny(key, SOFTWARE_LABELS) ||
        featureLabels.includes(key) ||
        drivers.some((driver) => dashed(key).startsWith(`${dashed(driver)}/`));
    const isChosen = (key: string): boolean =>
        flagLabels.includes(key) || (kubectlLabels.includes(key) && !KUBECTL_SOFTWARE_LABELS.includes(key));
    return Object.entries(labels)
        .filter(([key]) => !isGenerated(key) && (isChosen(key) || !isFromSoftware(key)))
        .map(([name, value]) => ({ kind: "label", name, value }));
}

/** Software sets countless annotations, so only those of kubectl and of the program count. */
export function listOwnAnnotations(node: NodeObject): LocalSetting[] {
    const { name: nodeName, addresses, podCidrs = [], providerId, annotations, kubectlAnnotations = [] } = node;
    const identifiers = [nodeName, providerId, ...addresses, ...podCidrs];
    const isPerNode = (key: string, value: string): boolean =>
        matchesAny(key, PER_NODE_ANNOTATIONS) ||
        identifiers.includes(value) ||
        // For example, `10.0.2.10/24` or `https://10.0.2.10:9100`.
        value
            .split(/[^\w.:]+/)
            .some((word) => addresses.includes(word) || addresses.includes(word.replace(/:\d+$/, "")));
    const managedKeys = managedKeysOf(node, "annotations");
    return Object.entries(annotations)
        .filter(
            ([key, value]) => managedKeys.includes(key) || (kubectlAnnotations.includes(key) && !isPerNode(key, value)),
        )
        .map(([name, value]) => ({ kind: "annotation", name, value }));
}

export function listOwnTaints(node: NodeObject, isController: boolean): LocalSetting[] {
    return lastingTaints(node)
        .filter((taint) => !(isController && isControlPlaneTaint(taint)))
        .map((taint) => ({ kind: "taint", name: taintId(taint), value: taint.value ?? "" }));
}

export function lastingTaints({ taints, annotations }: NodeObject): NodeTaint[] {
    return taints.filter(
        (taint) => !matchesAny(taint.key, TEMPORARY_TAINTS) && taintId(taint) !== annotations[EVICT_TAINT_ANNOTATION],
    );
}

/** A driver's name may have dashes for the dots of its labels' domain, as `directpv-min-io` has. */
function dashed(name: string): string {
    return name.replaceAll(".", "-");
}

function matchesAny(key: string, patterns: readonly RegExp[]): boolean {
    return patterns.some((pattern) => pattern.test(key));
}
