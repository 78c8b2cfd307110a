import { isDeepStrictEqual } from "node:util";
import type { V1Container, V1Pod } from "@kubernetes/client-node";
import { omitUndefined } from "../../basics/omit-undefined";
import { PULL_LABEL, type PullPod } from "../../model/drains/pod-start";
import { JsonReader } from "./json-reader";

const MISSING = "PULUMI_MKE_NEVER_RUNS";

/**
 * The kubelet pulls a container's image before it resolves the container's environment. Each container needs a key of a
 * ConfigMap that does not exist, so none is ever created. Its command does not exist either. An init container would
 * block the pulls of the others.
 *
 * Like the probe pod, it meets the "restricted" Pod Security Standard, bypasses the scheduler and requests nothing.
 */
export function buildPullPod(pod: PullPod): V1Pod {
    const { name, namespace, nodeName, drainId, images, secrets, serviceAccount, runtimeClass, tolerations } = pod;
    const containers = images.map((image, index): V1Container => ({
        name: `image-${index}`,
        image: image.name,
        imagePullPolicy: image.policy,
        command: [`/${name}/never-runs`],
        env: [{ name: MISSING, valueFrom: { configMapKeyRef: { name, key: MISSING, optional: false } } }],
        resources: { requests: { cpu: "0", memory: "0" }, limits: { cpu: "100m", memory: "64Mi" } },
        securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: ["ALL"] },
        },
    }));
    return {
        apiVersion: "v1",
        kind: "Pod",
        metadata: { name, namespace, labels: { [PULL_LABEL]: drainId } },
        spec: {
            nodeName,
            containers,
            imagePullSecrets: secrets.map((secret) => ({ name: secret })),
            ...omitUndefined({ serviceAccountName: serviceAccount, runtimeClassName: runtimeClass }),
            tolerations: tolerations.map(({ key, value, effect }) => ({
                key,
                effect,
                ...(value === undefined ? { operator: "Exists" } : { operator: "Equal", value }),
            })),
            restartPolicy: "Never",
            activeDeadlineSeconds: pod.lifetimeSeconds,
            terminationGracePeriodSeconds: 0,
            automountServiceAccountToken: false,
            enableServiceLinks: false,
            securityContext: { runAsNonRoot: true, runAsUser: 65535, seccompProfile: { type: "RuntimeDefault" } },
        },
    };
}

/** False if admission has added a container, changed an image, or removed what keeps a container from running. */
export function isUnaltered({ name, images }: PullPod, admitted: unknown): boolean {
    const spec = JsonReader.of(admitted).object("spec");
    const isBlocked = (container: JsonReader): boolean =>
        container.list("env").some((variable) => {
            const reference = variable.object("valueFrom").object("configMapKeyRef");
            return reference.string("name") === name && reference.boolean("optional") !== true;
        });
    const containers = spec.list("containers");
    return (
        spec.list("initContainers").length === 0 &&
        containers.every(isBlocked) &&
        isDeepStrictEqual(
            containers.map((container) => container.string("image")),
            images.map((image) => image.name),
        )
    );
}
