import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Kube } from "../../../provider/adapters/kube";
import { restartToRegisterNode, waitForService } from "../../../provider/stages/service/wait-for-service";
import { address, cluster, controllerHost, stopped, workerHost } from "../../decide/build";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { withTimeouts } from "../../world/support/stage-outcome";

const sick = { isReady: async (): Promise<boolean> => false };
const wait = (options: OperationFixtureOptions): Promise<unknown> =>
    waitForService(withTimeouts(buildOperation(options).operation, 0));

describe("waiting for k0s after a start", () => {
    it("completes once k0s responds and the controller's member is healthy", async () => {
        await wait({ hostFacts: controllerHost("c3") });
    });

    it("keeps waiting while k0s does not respond, whatever its Node's status", async () => {
        const silent = wait({ hostFacts: stopped(controllerHost("c3")) });
        await assert.rejects(silent, /last seen: k0s is not responding: no socket/);
    });

    it("keeps waiting while the member is unhealthy or missing", async () => {
        const hostFacts = controllerHost("c3");
        await assert.rejects(wait({ hostFacts, others: sick }), /its etcd member is not healthy/);
        await assert.rejects(wait({ hostFacts, cluster: cluster({}, ["c1", "c2"]) }), /its etcd member is not healthy/);
    });

    it("does not query etcd for a worker", async () => {
        await wait({ name: "w1", hostFacts: workerHost("w1"), others: sick });
    });
});

describe("the quorum while a controller restarts", () => {
    const require_ = ({ operation }: OperationFixture): Promise<unknown> => restartToRegisterNode(operation);
    const five = cluster({}, ["c1", "c2", "c3", "c4", "c5"]);

    it("must hold without that controller", async () => {
        await require_(buildOperation());
        await require_(buildOperation({ cluster: five }));
        await assert.rejects(require_(buildOperation({ cluster: five, others: sick })), {
            name: "RefusedError",
            topic: "quorum",
        });
        await assert.rejects(require_(buildOperation({ others: sick })), /etcd would lose its quorum/);
    });

    it("does not count the restarting controller, even while it is healthy", async () => {
        const without = (...dead: readonly string[]): Promise<unknown> => {
            const { operation } = buildOperation({ cluster: five });
            const servers = operation.cluster;
            const asked = (at: string): Kube =>
                dead.some((name) => address(name) === at)
                    ? { ...servers.kubeAt(at, 0), isReady: async () => false }
                    : servers.kubeAt(at, 0);
            const world = { ...operation, cluster: { ...servers, kubeAt: asked } };
            return restartToRegisterNode(world);
        };
        // Of five three must be left: c3 itself is one of those that run.
        await without("c4");
        await assert.rejects(without("c4", "c5"), /etcd would lose its quorum/);
        // One that is not healthy itself takes nothing away.
        await without("c3", "c4");
    });

    it("is not required with two voters if the restart is the repair", async () => {
        await require_(buildOperation({ cluster: cluster({}, ["c1", "c3"]), others: sick }));
    });
});
