import { type WorkerConfig, workerConfigName } from "../../model/worker-config";
import type { Calls } from "./calls";
import { Fields } from "./fields";

export function readWorkerConfig(calls: Calls, profile: string, k0sVersion: string): Promise<WorkerConfig | undefined> {
    const name = encodeURIComponent(workerConfigName(profile, k0sVersion));
    return calls.find(async ({ get }) => parse(await get(`/api/v1/namespaces/kube-system/configmaps/${name}`)));
}

/** Each value in `data` is JSON; an address is `host:port` (k0s 1.36.3, pkg/component/worker/config). */
function parse(json: string): WorkerConfig {
    const data = Object.entries(Fields.of(JSON.parse(json)).map("data"));
    const values = Fields.of(Object.fromEntries(data.map(([key, value]) => [key, JSON.parse(value)])));
    const pause = values.inner("pauseImage");
    return {
        apiServers: values.texts("apiServerAddresses").map((address) => address.replace(/^\[|\]?:\d+$/g, "")),
        allowsCgroupV1: values.inner("kubeletConfiguration").flag("failCgroupV1") === false,
        ...(pause.has("image") && { pauseImage: `${pause.needed("image")}:${pause.needed("version")}` }),
    };
}
