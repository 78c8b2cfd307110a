import type { V1Pod } from "@kubernetes/client-node";
import { PROBE_POD_NAME } from "../../model/checks/system-pods";

export const COMPONENT_LABEL = "app.kubernetes.io/component";

/** A pod that a killed run leaves behind stops after this many seconds. */
const LIFETIME_SECONDS = 900;

/**
 * A pause pod that tests whether a Node can give pods an IP address. It meets the "restricted" Pod Security Standard.
 * `nodeName` bypasses cordons and the scheduler. It has no priority and requests nothing, so it never displaces another
 * pod; the limits satisfy a ResourceQuota.
 */
export function buildProbePod(name: string, nodeName: string, image: string): V1Pod {
    return {
        metadata: { name, labels: { [COMPONENT_LABEL]: PROBE_POD_NAME, "app.kubernetes.io/managed-by": "pulumi-mke" } },
        spec: {
            nodeName,
            tolerations: [{ operator: "Exists" }],
            activeDeadlineSeconds: LIFETIME_SECONDS,
            terminationGracePeriodSeconds: 1,
            automountServiceAccountToken: false,
            enableServiceLinks: false,
            securityContext: { runAsNonRoot: true, runAsUser: 65535, seccompProfile: { type: "RuntimeDefault" } },
            containers: [
                {
                    name: "pause",
                    image,
                    // No pull is needed. Even if a custom runtime uses another pause image and lacks this one, the
                    // kubelet creates the pod's sandbox and reports its address.
                    imagePullPolicy: "Never",
                    resources: { requests: { cpu: "0", memory: "0" }, limits: { cpu: "1", memory: "64Mi" } },
                    securityContext: {
                        allowPrivilegeEscalation: false,
                        readOnlyRootFilesystem: true,
                        capabilities: { drop: ["ALL"] },
                    },
                },
            ],
        },
    };
}
