import { quote, type ReportProblem } from "./shape";
import { type RawObject, objectOrEmpty, isObject, isMissing, UNKNOWN } from "../model/raw-object";

const API_VERSION = "k0s.k0sproject.io/v1beta1";
const KIND = "ClusterConfig";
const TOP_LEVEL_FIELDS = new Set(["apiVersion", "kind", "metadata", "spec"]);

/**
 * Validates the `k0sConfig` input. Rejects a malformed ClusterConfig, storage that pulumi-mke cannot manage, and
 * per-host addresses, which belong in `privateAddress`.
 */
export function checkK0sConfigInput(config: unknown, report: ReportProblem): void {
    if (!isObject(config)) return;
    for (const name of Object.keys(config)) {
        if (!TOP_LEVEL_FIELDS.has(name)) report(`k0sConfig.${name}`, "belongs in k0sConfig.spec");
    }
    checkConstant("apiVersion", config, API_VERSION, report);
    checkConstant("kind", config, KIND, report);
    const { spec } = config;
    if (!isMissing(spec) && spec !== UNKNOWN && !isObject(spec)) report("k0sConfig.spec", "must be an object");
    checkStorage(objectOrEmpty(objectOrEmpty(spec)["storage"]), report);
    if (!isMissing(objectOrEmpty(objectOrEmpty(spec)["api"])["address"])) {
        report("k0sConfig.spec.api.address", "is not supported here; use privateAddress");
    }
}

function checkStorage(storage: RawObject, report: ReportProblem): void {
    const etcd = objectOrEmpty(storage["etcd"]);
    const { type } = storage;
    if (!isMissing(type) && type !== "etcd" && type !== UNKNOWN) {
        report("k0sConfig.spec.storage.type", "must be etcd: other storage has no members to add and remove");
    }
    if (!isMissing(etcd["externalCluster"])) {
        report(
            "k0sConfig.spec.storage.etcd.externalCluster",
            "is not supported: k0s does not manage the members of an external etcd",
        );
    }
    if (!isMissing(objectOrEmpty(etcd["extraArgs"])["data-dir"])) {
        const reason =
            "is not supported: k0s checks <dataDir>/etcd to determine whether it has joined. Mount the disk there";
        report("k0sConfig.spec.storage.etcd.extraArgs.data-dir", reason);
    }
    if (!isMissing(etcd["peerAddress"])) {
        report("k0sConfig.spec.storage.etcd.peerAddress", "is not supported here; use privateAddress");
    }
}

function checkConstant(name: "apiVersion" | "kind", config: RawObject, expected: string, report: ReportProblem): void {
    const value = config[name];
    if (isMissing(value) || value === expected || value === UNKNOWN) return;
    report(`k0sConfig.${name}`, `must be ${expected}, got ${quote(value)}`);
}
