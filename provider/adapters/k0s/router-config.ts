/** kube-router's CNI configuration. */
import { isCidr } from "../../model/pod-network";
import { type Tree, treeOf } from "../tree";

export interface RouterConfig {
    /** The network's name. The `host-local` IPAM plugin keeps its allocations in a directory of this name. */
    readonly name: string;
    readonly ranges: readonly string[];
    /** Returns this configuration as JSON, without the `dropped` pod CIDRs and with the `added` ones. */
    readonly replacing: (dropped: readonly string[], added: readonly string[]) => string;
}

/**
 * Returns undefined unless the text configures the bridge plugin. That includes a file that is incomplete because
 * kube-router is still writing it.
 */
export function parseRouterConfig(text: string): RouterConfig | undefined {
    const config = parsed(text);
    const { name } = config;
    const plugins = listOf(config["plugins"]).map(treeOf);
    const bridge = plugins.find(({ type }) => type === "bridge");
    if (bridge === undefined || typeof name !== "string" || !/^\w[\w.-]*$/.test(name)) return undefined;
    // kube-router 1 wrote a single `subnet`.
    const { subnet, ...ipam } = treeOf(bridge["ipam"]);
    const sets = [...(subnet === undefined ? [] : [[{ subnet }]]), ...listOf(ipam["ranges"]).map(listOf)];
    return {
        name,
        ranges: sets.flat().map(subnetOf).filter(isCidr),
        replacing: (dropped, added) => {
            const kept = sets.map((set) => set.filter((range) => !dropped.includes(subnetOf(range))));
            const ranges = [...kept.filter((set) => set.length > 0), ...added.map((cidr) => [{ subnet: cidr }])];
            const changed = { ...bridge, ipam: { ...ipam, ranges } };
            return JSON.stringify({ ...config, plugins: plugins.map((one) => (one === bridge ? changed : one)) });
        },
    };
}

function parsed(text: string): Tree {
    try {
        return treeOf(JSON.parse(text));
    } catch {
        return {};
    }
}

function listOf(value: unknown): readonly unknown[] {
    return Array.isArray(value) ? value : [];
}

function subnetOf(range: unknown): string {
    const { subnet } = treeOf(range);
    return typeof subnet === "string" ? subnet : "";
}
