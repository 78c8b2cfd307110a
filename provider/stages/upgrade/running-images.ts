import { imagesInBundle } from "../../adapters/local/bundle-images";
import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { expectsKubeProxyImage, lacksKubeProxy, runningKubeProxy } from "../../decide/host/upgrade-images";
import type { VersionChange } from "../../decide/plans/plan-upgrade";
import { flagValue } from "../../model/flags";
import { bundlesOf, imagesDirectory, isBundle } from "../../model/image-bundles";
import { isSameKubernetes } from "../../model/k0s-version";
import { waitsForPods } from "../node/node-host";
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
        runsWorkloads({ inputs }) && flagValue(inputs.installFlags, "--cri-socket") === undefined,
    stage(
        STAGE,
        ({ timeouts }) => timeouts.files,
        async (operation: HostOperation, { from, to }: VersionChange, deadline: Deadline) => {
            const { cluster, inputs, target } = operation;
            if (!expectsKubeProxyImage(await readImageSettings(cluster))) return nothingToDo("no bundle is required");
            const running = runningKubeProxy(await cluster.kube.system.daemonSets()) ?? from;
            if (isSameKubernetes(running, to)) return nothingToDo("kube-proxy has the new version");
            const onHost = await target.material.list(imagesDirectory(inputs), deadline);
            if (onHost.some((path) => isBundle(path, inputs) && !(path in inputs.files)))
                return nothingToDo("the host has bundles of its own");
            const bundles = await Promise.all(Object.values(bundlesOf(inputs)).map(imagesInBundle));
            if (!lacksKubeProxy(bundles, running)) return;

            const what =
                `the cluster pulls no images, and this controller needs those of k0s ${from} until the leader is upgraded, ` +
                "but that version's kube-proxy was not found in its bundles";
            if (!waitsForPods(operation)) return withWarning(what);
            throw new RefusedError({
                stage: STAGE,
                host: target.address,
                what,
                advice: [
                    unchanged(operation.wasAlreadyChanged),
                    `List the bundles of both ${from} and ${to} in \`files\`, under different names in ${imagesDirectory(inputs)}.`,
                ],
                topic: "upgrade-refused",
            });
        },
    ),
);
