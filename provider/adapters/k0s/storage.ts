import { objectOrEmpty, objectAt } from "../../model/raw-object";

/** Describes the storage in a k0s configuration, unless it is k0s's own etcd. */
export function describeUnsupportedStorage(nodeConfig: unknown): string | undefined {
    const { type = "etcd", etcd } = objectAt(nodeConfig, "spec", "storage");
    if (type !== "etcd") return `its cluster stores its data in ${typeof type === "string" ? type : "something else"}`;
    const external = objectOrEmpty(etcd)["externalCluster"];
    return external === undefined || external === null ? undefined : "its cluster uses an external etcd";
}
