/** The files that only some releases of k0s write when they start. */
import { posix } from "node:path";
import { isOlder } from "../../../../provider/model/versions/k0s-version";
import type { K0sDaemon } from "./daemon";

/** Below the data directory. k0s 1.34 and 1.35 write it, 1.36 ignores it, and 1.37 deletes it. */
export const STRAY_CRD = "manifests/etcd/etcd-crd-etcd.k0sproject.io_etcdmembers.yaml";
const CRD = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: etcdmembers.etcd.k0sproject.io }
`;

export function writeReleaseFiles({ host: { files }, config, unit }: K0sDaemon): void {
    const isFrom = (minor: number): boolean => !isOlder(config.version, `v1.${minor}.0+k0s.0`);
    if (config.enableWorker && isFrom(37)) files.write(`${config.kubeletRootDir}/pods-api/pods-api.sock`, "");
    if (unit.name !== "k0scontroller") return;
    const path = `${config.dataDir}/${STRAY_CRD}`;
    if (isFrom(34) && !isFrom(36)) files.write(path, CRD);
    if (!isFrom(37)) return;
    files.remove(path);
    files.rmdirIfEmpty(posix.dirname(path));
}
