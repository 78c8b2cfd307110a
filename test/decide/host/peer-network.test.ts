import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { peerNetworkNotes } from "../../../provider/decide/host/peer-network";

const helper = { api: "10.0.1.11", peer: "10.0.1.11" };
const notes = (addresses: readonly string[], chosenAddress: string, peers: readonly string[], its = helper): string[] =>
    peerNetworkNotes({ addresses, chosenAddress, peers, helper: its });

describe("the network of a joining controller's etcd", () => {
    it("is reported if all members use another of the machine's networks", () => {
        const [note, ...more] = notes(["10.0.0.12", "10.0.1.12"], "10.0.0.12", ["10.0.1.11", "10.0.1.13"]);
        assert.match(
            note ?? "",
            /will be 10\.0\.0\.12, on a different network .*\n.*10\.0\.1\.11.*\n.*has 10\.0\.1\.12\nSet `privateAddress`/,
        );
        assert.deepEqual(more, []);
        assert.equal(notes(["fd00:a::12", "fd00:b::12"], "fd00:a::12", ["fd00:b:0:0:1::11"]).length, 1);
    });

    it("is not reported if the members use it, or if the machine shares no network with them", () => {
        assert.deepEqual(notes(["10.0.0.12", "10.0.1.12"], "10.0.1.12", ["10.0.1.11"]), []);
        assert.deepEqual(notes(["10.0.0.12", "172.17.0.1"], "10.0.0.12", ["10.0.7.11"]), []);
        assert.deepEqual(notes(["fd00:a::12"], "fd00:a::12", ["fd00:a::11"]), []);
    });

    it("is reported if the helper's API server and etcd use different networks", () => {
        const [note] = notes(["10.0.0.12"], "10.0.0.12", ["10.0.1.11"], { api: "10.0.0.11", peer: "10.0.1.11" });
        assert.match(note ?? "", /share the address 10\.0\.0\.12\n.*\(10\.0\.0\.11 and 10\.0\.1\.11\)/);
    });
});
