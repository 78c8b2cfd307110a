/** Changes to what the program declares, and to the control plane. */
import { RESOURCES } from "../../sim";
import { helmChart } from "../../support/k0s-config";
import { editConfig, editFile, editUnit } from "./manual-edits";
import type { DriftRow } from "./row";
import { keyFileWith } from "../../support/key-file";

const KEYS = "/etc/k0s/keys.yaml";

export const VALUE_ROWS: readonly DriftRow[] = [
    {
        change: "A field of `k0sConfig` is edited",
        message: "<field> in k0s.yaml differs from the program",
        up: "Restores it, and restarts k0s",
        outcome: "restarted",
        roles: ["controller"],
        inputs: { k0sConfig: { spec: { api: { extraArgs: { "audit-log-maxage": "30" } } } } },
        make: (host) => editConfig(host, "spec.api.extraArgs.audit-log-maxage", "1"),
    },
    {
        change: "A fixed setting is edited",
        message: "(restoring it would change a fixed setting)",
        up: "Reports it",
        outcome: "reported",
        roles: ["controller"],
        inputs: { k0sConfig: { spec: { network: { clusterDomain: "cluster.local" } } } },
        make: (host) => editConfig(host, "spec.network.clusterDomain", "example.test"),
    },
    {
        change: "A chart that the program removes is added",
        message: "(restoring it would uninstall a Helm release)",
        up: "Reports it",
        outcome: "reported",
        roles: ["controller"],
        inputs: { k0sConfig: { spec: { extensions: { helm: { charts: [{ name: "db", $patch: "delete" }] } } } } },
        make: (host) => editConfig(host, "spec.extensions.helm.charts.db", helmChart("db")),
    },
    {
        change: "The encryption keys, or their path, are edited",
        message: "(restoring it would drop an encryption key)",
        up: "Reports it",
        outcome: "reported",
        roles: ["controller"],
        inputs: {
            files: { [KEYS]: { content: keyFileWith("old", "identity") } },
            k0sConfig: { spec: { api: { extraArgs: { "encryption-provider-config": KEYS } } } },
        },
        make: (host) => editFile(host, KEYS, () => keyFileWith("new", "old", "identity")),
    },
    {
        change: "A flag of `installFlags` is edited",
        message: "flag <name> of the k0s service differs from the program",
        up: "Restores it, and restarts k0s",
        outcome: "restarted",
        inputs: { installFlags: ["--debug"] },
        make: (host) => editUnit(host, (text) => text.replace(/^ExecStart=.*/m, "$& --debug=false")),
    },
    {
        change: "`environment` is edited",
        message: "of the k0s service differs from the program",
        up: "Restores it, and restarts k0s",
        outcome: "restarted",
        inputs: { environment: { GOGC: "50" } },
        make: (host) => editFile(host, "/etc/pulumi-mke/k0s.env", () => "GOGC=400\n"),
    },
    {
        change: "One of `files` is edited",
        message: "file <path> differs from the program",
        up: "Restores it, if pulumi-mke created it",
        outcome: "repaired",
        inputs: { files: { "/etc/motd": { content: "managed" } } },
        make: (host) => editFile(host, "/etc/motd", () => "edited by hand"),
    },
    {
        change: "A label or a taint is edited",
        message: "of Node <name>",
        up: "Restores it",
        outcome: "repaired",
        inputs: { labels: { tier: "a" }, taints: ["tier=a:PreferNoSchedule"] },
        make({ name }, { sim }) {
            sim.cluster.store.update(RESOURCES.nodes, name, (node) => {
                node.metadata.labels = { ...node.metadata.labels, tier: "b" };
                node.spec = { ...node.spec, taints: [] };
            });
        },
    },
    {
        change: "An etcd voter without a resource is dead",
        message: "no resource of this stack manages it",
        up: "Reports it; see [ghosts](../previews.md#ghosts)",
        outcome: "reported",
        roles: ["controller"],
        make: (_, { sim }) => {
            const { id } = sim.cluster.etcd.add("10.93.0.99", false);
            return () => sim.removeEtcdMember(id);
        },
    },
];
