/** kube-router's CNI configuration. */
import { isCidr } from "../../model/checks/pod-network";
import { objectOrEmpty, asArray, parseJsonObject } from "../../model/raw-object";

export interface RouterConfig {
    /** The network's name. The `host-local` IPAM plugin keeps its allocations in a directory of this name. */
    readonly name: string;
    /** The pod CIDRs from which the node's pods get their addresses. */
    readonly ranges: readonly string[];
    /** Returns this configuration as JSON, with the given pod CIDRs removed and added. */
    readonly replaceRanges: (removedCidrs: readonly string[], addedCidrs: readonly string[]) => string;
}

/**
 * Returns undefined unless the text configures the bridge plugin. That includes a file that is incomplete because
 * kube-router is still writing it.
 */
export function parseRouterConfig(text: string): RouterConfig | undefined {
    const config = parseJsonObject(text);
    const { name } = config;
    const plugins = asArray(config["plugins"]).map(objectOrEmpty);
    const bridge = plugins.find(({ type }) => type === "bridge");
    if (bridge === undefined || typeof name !== "string" || !/^\w[\w.-]*$/.test(name)) return undefined;
    const { subnet, ...ipam } = objectOrEmpty(bridge["ipam"]);
    // `ranges` is a list of lists ("range sets"), such as `[[{ "subnet": "10.244.1.0/24" }]]`.
    const rangeSets = asArray(ipam["ranges"]).map(asArray);
    // kube-router 1 wrote a single `subnet`.
    if (subnet !== undefined) rangeSets.unshift([{ subnet }]);
    return {
        name,
        ranges: rangeSets.flat().map(subnetOf).filter(isCidr),
        replaceRanges: (removedCidrs, addedCidrs) => {
            const keptSets = rangeSets.map((set) => set.filter((range) => !removedCidrs.includes(subnetOf(range))));
            const ranges = [
                ...keptSets.filter((set) => set.length > 0),
                ...addedCidrs.map((cidr) => [{ subnet: cidr }]),
            ];
            const updatedBridge = { ...bridge, ipam: { ...ipam, ranges } };
            return JSON.stringify({
                ...config,
                plugins: plugins.map((plugin) => (plugin === bridge ? updatedBridge : plugin)),
            });
        },
    };
}

function subnetOf(range: unknown): string {
    const { subnet } = objectOrEmpty(range);
    return typeof subnet === "string" ? subnet : "";
}
