import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { getCluster, getClusterOutput, getKubeconfig, getKubeconfigOutput } from "../../sdk";
import { resolveOutput } from "../world/support/mocks";

const cluster = { controllers: [{ host: "10.0.0.11" }] };
const ANSWERS: Readonly<Record<string, object>> = {
    "mke:index:getCluster": { id: "cluster-1", ghosts: [] },
    "mke:index:getKubeconfig": { kubeconfig: "apiVersion: v1" },
};

describe("the functions in a test with mocks", () => {
    let asked: { readonly token: string; readonly inputs: unknown }[];

    beforeEach(() => {
        asked = [];
        const call = ({ token, inputs }: pulumi.runtime.MockCallArgs): object => {
            asked.push({ token, inputs });
            return ANSWERS[token] ?? {};
        };
        void pulumi.runtime.setMocks(
            { call, newResource: () => ({ id: "", state: {} }) },
            "mke",
            "test",
            false,
            "acme",
        );
    });

    it("are answered by `call`, and contact nobody", async () => {
        assert.equal((await getCluster({ cluster })).id, "cluster-1");
        assert.equal(await resolveOutput(getClusterOutput({ cluster: pulumi.output(cluster) }).id), "cluster-1");
        assert.equal(await resolveOutput(getKubeconfigOutput({ cluster, user: "alice" })), "apiVersion: v1");
        assert.deepEqual(asked.at(-1), { token: "mke:index:getKubeconfig", inputs: { cluster, user: "alice" } });
    });

    it("give a kubeconfig as a secret, and of a cluster nothing that is one, though the logins are", async () => {
        const connection = { user: "root", privateKey: pulumi.secret("key") };
        assert.equal(await pulumi.isSecret(getKubeconfig({ cluster, connection })), true);
        assert.equal(await pulumi.isSecret(getClusterOutput({ cluster, connection })), false);
    });
});
