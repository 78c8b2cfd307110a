import { adviceText } from "../../basics/errors";
import { ETCD_QUOTA, lowersQuotaTooFar, sufficientQuotaFor } from "../../model/settings/etcd-quota";
import { isBelowAny } from "../../model/settings/table";
import type { SettingSources } from "../../model/settings/values";
import type { HostOperation } from "../operation";
import { settingsRefusal } from "../service/settings-refusal";
import { isSpaceAlarm } from "../../decide/etcd/plan-defrag";

/** `k0sConfig` is the controller's next k0s.yaml. */
export function requireRoomInEtcd(operation: HostOperation, before: SettingSources, k0sConfig: unknown): void {
    const { kind, clusterFacts, inputs, permittedSettings } = operation;
    const { size = 0 } = clusterFacts.etcdSpace ?? {};
    if (kind === "worker" || isBelowAny(ETCD_QUOTA, permittedSettings)) return;
    // A killed run may have raised the alarm with this quota. The preview must pass, so that `up` can roll that back.
    if (operation.isDryRun === true && clusterFacts.alarms.some(isSpaceAlarm)) return;
    if (!lowersQuotaTooFar(before, { k0sConfig, environment: inputs.environment }, size)) return;
    const what = `etcd's new quota leaves too little room for its database of ${Math.ceil(size / 2 ** 20)} MiB, and a full etcd rejects all writes`;
    throw settingsRefusal(operation, what, {
        advice: adviceText([
            `Set ${ETCD_QUOTA} in \`k0sConfig\` to "${sufficientQuotaFor(size)}" or more.`,
            "Or first shrink the database with `npx --no-install pulumi-mke defrag`.",
        ]),
    });
}
