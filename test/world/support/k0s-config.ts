/** Parts of a ClusterConfig's `spec`. */

export const helmChart = (name: string, version = "1.0.0") => ({
    name,
    chartname: `example/${name}`,
    namespace: name,
    version,
});
export const withCharts = (...charts: object[]) => ({ extensions: { helm: { charts } } });
export const patchCoreDns = (kind: string, content: string) => ({
    network: { coreDNS: { patches: [{ target: { kind, name: "coredns" }, patch: { content } }] } },
});
