import { formatMessage } from "../../basics/message";
import { listBundleImages } from "../../adapters/local/bundle-images";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, nothingChangedNote } from "../../basics/errors";
import { runsContainerd } from "../../decide/host/drop-ins";
import { expectsKubeProxyImage, lacksKubeProxy, deployedKubeProxyTag } from "../../decide/host/upgrade-images";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import { imageBundlesOf, imagesDirectory, isImageBundle } from "../../model/machine/image-bundles";
import { isSameKubernetesVersion } from "../../model/versions/k0s-version";
import { shouldWaitForPods } from "../node/node-host";
import { type HostOperation, runsWorkloads } from "../operation";
import { nothingToDo, onlyIf, stage, withWarning } from "../stage";
import { readImageSettings } from "./warnings";

const STAGE = "checking the image bundles";

/**
 * In a cluster that pulls no images, checks that a controller joining at a newer version also has the old version's
 * image bundle. Only k0s's leader applies manifests, so the new controller first runs the old system pods.
 */
export const checkRunningImages = onlyIf(
    ({ inputs }: HostOperation, _: VersionChange) =>
        runsWorkloads({ inputs }) && runsContainerd({ flags: inputs.installFlags }),
    stage(
        STAGE,
        ({ timeouts }) => timeouts.files,
        async (operation: HostOperation, { from, to }: VersionChange, deadline: Deadline) => {
            const { cluster, inputs, target } = operation;
            if (!expectsKubeProxyImage(await readImageSettings(cluster))) return nothingToDo("no bundle is required");
            const runningVersion = deployedKubeProxyTag(await cluster.kube.system.daemonSets()) ?? from;
            if (isSameKubernetesVersion(runningVersion, to)) return nothingToDo("kube-proxy has the new version");
            const hostImagePaths = await target.assets.listFiles(imagesDirectory(inputs), deadline);
            if (hostImagePaths.some((path) => isImageBundle(path, inputs) && !(path in inputs.files)))
                return nothingToDo("the host has bundles of its own");
            const bundles = await Promise.all(Object.values(imageBundlesOf(inputs)).map(listBundleImages));
            if (!lacksKubeProxy(bundles, runningVersion)) return;

            const problem = formatMessage({
                what: `the kube-proxy image of k0s ${from} was not found in this controller's bundles`,
                evidence: `the cluster pulls no images, and this controller needs those of k0s ${from} until the leader is upgraded`,
            });
            if (!shouldWaitForPods(operation)) return withWarning(problem);
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what: problem,
                advice: [
                    nothingChangedNote(operation.wasAlreadyChanged),
                    `List the bundles of both ${from} and ${to} in \`files\`, under different names in ${imagesDirectory(inputs)}.`,
                ],
                concern: "upgrade-refused",
            });
        },
    ),
);
