import { after, before } from "mocha";
import { prepare, removeBundles } from "./default-cluster";
import { describeOnOwnLab, type Lab } from "./lab";
import { type Machine, w1 } from "./machines";

/** Scenes on blank machines: the controllers and w1. They require KUBE_ROUTER_BINARY. */
export function describeOnDefaultCluster(
    title: string,
    controllers: readonly Machine[],
    scenes: (lab: () => Lab) => void,
): void {
    if (process.env["KUBE_ROUTER_BINARY"] === undefined) {
        console.log(`lab: skipped "${title}", KUBE_ROUTER_BINARY is not set`);
        return;
    }
    describeOnOwnLab(title, { controllers, bootstrap: false, external: false, image: false }, (lab) => {
        before("prepares the machines", () => Promise.all([...controllers, w1].map(prepare)));
        after("deletes the image bundles", removeBundles);
        scenes(lab);
    });
}
