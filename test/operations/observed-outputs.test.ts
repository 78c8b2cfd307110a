import assert from "node:assert/strict";
import { otherDrift } from "../../provider/model/drift";
import { describe, it } from "mocha";
import { ConnectionError } from "../../provider/basics/errors";
import { Run } from "../../provider/run/run";
import {
    outputsOfPartialJoin,
    pickObservedOutputs,
    readReadyOutputs,
} from "../../provider/operations/observed-outputs";
import { inputsFromOutputs, buildNodeOutputs } from "../../provider/state/outputs";
import { address, BINARY, CA, cluster, CLUSTER_ID, controllerHost, node, TOKEN, workerHost } from "../decide/build";
import { buildOperation } from "../world/support/fake-operation";
import { OBSERVED_OUTPUTS, storedOutputs } from "../world/support/node-builders";

const common = {
    directories: undefined,
    ...{ drift: [], token: TOKEN, installedBinary: false, clusterId: CLUSTER_ID, caFingerprint: CA },
    origin: undefined,
};

describe("the outputs of a node that is ready", () => {
    it("say of a controller which member etcd has at its address", async () => {
        const { operation } = buildOperation({ hostFacts: controllerHost("c3") });
        assert.deepEqual(await readReadyOutputs(operation, new Run()), {
            ...common,
            nodeName: "c3",
            status: "ready",
            state: "ready",
            memberId: "f03",
            peerAddress: address("c3"),
            machineId: "machine-c3",
            hostKey: undefined,
            k0sVersion: "v1.36.3+k0s.2",
            apiServer: undefined,
        });
    });

    it("keep the reported drift if the host cannot be checked", async () => {
        const { operation } = buildOperation({ hostFacts: controllerHost("c3") });
        operation.target.probe = () => Promise.reject(new ConnectionError({ stage: "probing", what: "no response" }));
        const inputs = { ...operation.inputs, timeouts: { ...operation.inputs.timeouts, connect: 1 } };
        const { reported } = await readReadyOutputs({ ...operation, inputs }, new Run(), [
            otherDrift("the binary does not run"),
        ]);
        assert.deepEqual(reported, [otherDrift("the binary does not run")]);
    });

    it("say of a worker through which API server it joined", async () => {
        const hostFacts = workerHost("w1", { apiServer: "https://10.0.0.1:6443" });
        const found = await readReadyOutputs(buildOperation({ name: "w1", hostFacts }).operation, new Run());
        assert.deepEqual([found.memberId, found.apiServer], [undefined, "https://10.0.0.1:6443"]);
    });

    it("have a worker's address from its Node, whatever it was taken for before there was one", async () => {
        const hostFacts = { ...workerHost("w1"), addresses: ["172.17.0.1", address("w1")] };
        const facts = cluster();
        const options = { name: "w1", hostFacts, cluster: { ...facts, nodes: [...facts.nodes, node("w1")] } };
        const { operation } = buildOperation(options);
        const found = await readReadyOutputs({ ...operation, peerAddress: "172.17.0.1" }, new Run());
        assert.equal(found.peerAddress, address("w1"));
    });

    it("keep a controller's address, which etcd knows it by, whatever its Node's is", async () => {
        const hostFacts = { ...controllerHost("c3"), addresses: [address("c3"), "10.9.0.3"] };
        const nodes = [node("c3", { addresses: ["10.9.0.3"] })];
        const found = await readReadyOutputs(
            buildOperation({ hostFacts, cluster: { ...cluster(), nodes } }).operation,
            new Run(),
        );
        assert.equal(found.peerAddress, address("c3"));
    });

    it("have the version of the program where k0s does not answer", async () => {
        const silent = controllerHost("c3", {
            status: { state: "unresponsive", reason: "no socket" },
            binary: { ...BINARY, version: "v1.35.4+k0s.0" },
        });
        const { operation } = buildOperation({ hostFacts: silent });
        assert.equal((await readReadyOutputs(operation, new Run())).k0sVersion, "v1.35.4+k0s.0");
    });

    it("remember that the k0s program is ours", async () => {
        const { operation } = buildOperation();
        operation.progress.installedBinary = true;
        assert.equal((await readReadyOutputs(operation, new Run())).installedBinary, true);
    });
});

describe("the outputs of a node that is half made", () => {
    it("are enough to find it again, and are made without asking anybody", () => {
        const { operation, calls } = buildOperation();
        assert.deepEqual(outputsOfPartialJoin(operation), {
            ...common,
            nodeName: "c3",
            status: "joining",
            state: "joining: the add did not reach its end",
            helperHost: address("c1"),
            peerAddress: address("c3"),
            machineId: "machine-c3",
            hostKey: undefined,
        });
        operation.progress.memberId = 0xf03n;
        assert.equal(outputsOfPartialJoin(operation).memberId, "f03");
        assert.deepEqual(calls, []);
    });
});

describe("what an earlier run found", () => {
    it("is taken out of the outputs whole, and without the inputs", () => {
        const helperHost = "10.0.0.11";
        const outs = { ...storedOutputs(), helperHost } as unknown as Parameters<typeof pickObservedOutputs>[0];
        const found = {
            ...OBSERVED_OUTPUTS,
            helperHost,
            apiServer: undefined,
            directories: undefined,
            origin: undefined,
        };
        assert.deepEqual(pickObservedOutputs(outs), found);
        assert.deepEqual(
            buildNodeOutputs(inputsFromOutputs(outs), pickObservedOutputs(outs)).status,
            OBSERVED_OUTPUTS.status,
        );
    });
});
