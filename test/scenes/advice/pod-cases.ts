import { addDaemonSet, syncSystemPods } from "../../world/sim/k0s/system-pods";
import type { AdviceCase } from "./operator";

export const POD_CASES: readonly AdviceCase[] = [
    {
        topic: "system-pods",
        title: "supplying the missing image",
        async play(operator, sim) {
            addDaemonSet(sim.cluster, "kube-proxy");
            const worker = operator.declare("w1", { timeouts: { ready: 60 } });
            worker.missingImages.add("kube-proxy");
            await operator.expectRefusal();
            worker.missingImages.delete(operator.quote(/pod (\S+)-w1: ErrImageNeverPull/));
            syncSystemPods(sim.cluster, worker, "w1");
        },
    },
    {
        topic: "workloads",
        title: "raising the timeout for a slow application",
        running: ["w1"],
        async play(operator, sim) {
            await operator.adopt("w1", { drain: { timeout: 30 } });
            sim.cluster.apps.add({ name: "web", on: ["w1"], startSeconds: 600 });
            operator.declare("w1", { maintenance: { id: "1", reboot: "always" } });
            await operator.expectRefusal();
            operator.declare("w1", { drain: { [operator.quote(/raise `drain\.(\w+)`/)]: 900 } });
        },
    },
];
